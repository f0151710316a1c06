// Runs the policy against a model of a job under random faults. The oracle knows what has really
// happened to each process, while the policy sees only what a supervisor would.
#include "hemiola/launcher/job_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <functional>
#include <ranges>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/sim/random_faults_for_test.h"

namespace hemiola {
namespace {

constexpr Duration kHangLimit = seconds(60);

// What happens to the job after a period in which single nodes fail.
enum class Fate {
  finishes,
  is_stopped,
  fails_after_job,
  fails_after_training,
  is_lost_after_training,
  is_stopped_after_training,
  has_too_few_nodes,
  reports_error,
  all_crash,
  leader_crashes,  // in work that has no name, and so slowly that replacements arrive in time
  deadly_item,
  preempted,
  count
};

// The negative controls falsify what the policy sees or decides.
struct Tampering {
  std::function<void(ProcessState&)> sight = [](ProcessState&) {};
  std::function<void(JobPolicy::Actions&)> actions = [](JobPolicy::Actions&) {};
  Duration patience = seconds(600), hang_limit = kHangLimit;
};

class ModelJob {
 public:
  ModelJob(uint64_t seed, Tampering tampering) : random_(seed), tampering_(std::move(tampering)) {}

  // Returns the first violation, or "".
  std::string run() {
    JobPolicy::Result result;
    int attempts = 0;
    do {
      result = run_attempt();
      ++attempts;
    } while (flaw_.empty() && result.outlook == JobPolicy::Result::Outlook::good && attempts < 3);
    constexpr int kCodes[] = {0, 130, 7, 7, 75, 130, 75, 1, 7, 7, 1, 75};
    require(result.exit_code == kCodes[static_cast<int>(fate_)], "wrong exit code");
    require(attempts == 1 || fate_ >= Fate::all_crash, "needless restart");
    const bool is_named =
        !result.failures.empty() && result.failures[0].text.contains("the deadly item");
    require(is_named == (fate_ == Fate::deadly_item), "item not named");
    return flaw_;
  }

 private:
  static constexpr Duration kTick = milliseconds(250);
  static constexpr uint64_t kLastLoopEnd = 9;

  struct Process : ProcessState {
    bool is_member = false;
    Instant started_at;
    bool was_seen_as_member = false;
    std::optional<Instant> exits_at = {};
    int final_code = 0;
    std::optional<Instant> kill_due = {};  // it will neither take part nor exit
  };
  struct Retry {
    Duration interval = kTick;  // between two starts
    int errors = 0;
    std::optional<Instant> due;
  };

  void require(bool holds, const char* flaw) {
    if (!holds && flaw_.empty()) flaw_ = flaw;
  }

  JobPolicy::Result run_attempt() {
    policy_.emplace(JobPolicy::Options{nodes_, true, tampering_.patience, tampering_.hang_limit},
                    history_);
    retries_.clear();
    require(std::exchange(common_crashes_, 0) < 2, "needless restart");
    is_over_ = false;
    for (uint32_t n = 0; n < nodes_; ++n) start(n, false);
    store_membership();
    fate_at_ = now_ + seconds(random_.uniform(5, 400));
    while (flaw_.empty() && !(processes_.empty() && policy_->is_ending())) {
      now_ = now_ + kTick;
      supervise();
      if (!is_over_) admit_and_remove();
      if (!is_over_) now_ < fate_at_ ? train() : meet_fate();
      for (auto& [node, p] : processes_) {
        if (p.running && p.exits_at && now_ >= *p.exits_at) exit(p, p.final_code);
        require(now_ >= fate_at_ || !p.running || !p.kill_due || now_ < *p.kill_due, "lingers");
        if (is_over_ && !p.is_member && is_working(p) && random_.chance(0.2)) exit(p, 3);
      }
      require(now_ < fate_at_ + seconds(5000), "endless");
    }
    require(now_ >= fate_at_, "one node has ended the job");
    return policy_->result();
  }

  void supervise() {
    std::vector<ProcessState> seen;
    for (auto& [node, p] : processes_) {
      tampering_.sight(seen.emplace_back(p));
      if (p.report.advanced || membership_.has(NodeId{node}, p.instance))
        p.was_seen_as_member = true;
      if (!p.running) expect_restart(p);
    }
    JobPolicy::Actions actions = policy_->update(seen, membership_, now_);
    tampering_.actions(actions);
    std::erase_if(processes_, [](const auto& entry) { return !entry.second.running; });
    if (actions.stop_job && !members().empty()) end_job(kStoppedEarlyStatus);
    for (const uint32_t node : actions.kill) {
      Process& p = processes_.at(node);
      const bool has_nothing_to_save = !p.is_member && !(p.report.outcome && p.report.prepared);
      require(p.kill_due || p.ending() == Ending::threw || has_nothing_to_save,
              "killed while saving");
      p.killed_by_supervisor = true;
      exit(p, 128 + SIGKILL);
    }
    for (const uint32_t node : actions.start) {
      const auto due = std::exchange(retries_[node].due, std::nullopt);
      require(!processes_.contains(node) && !is_over_, "needless start");
      require(now_ >= fate_at_ || (due && now_ >= *due), "early start");
      start(node, true);
    }
    for (const auto& [node, problem] : actions.set_aside) {
      require(retries_[node].errors >= 3, "set aside too soon");
      retries_[node] = {};
      policy_->on_added(node);  // on another machine
      start(node, true);
    }
    for (const auto& [node, retry] : retries_) {
      require(now_ >= fate_at_ || retry.errors <= 3, "never set aside");
      require(now_ >= fate_at_ || !retry.due || now_ < *retry.due + seconds(5), "late start");
    }
  }

  void start(uint32_t node, bool later) {
    processes_[node] = {{.node = node,
                         .instance = ++counter_,
                         .host = node % 2 ? "host" : "",
                         .user_program = true,
                         .joins_later = later,
                         .precedes_job = !later,
                         .report = {.joined = !later, .prepared = !later},
                         .running = true},
                        !later,
                        now_};
  }

  void exit(Process& p, int code) {
    p.running = false;
    p.exit_code = code;
    if (code == 7 && p.report.advanced) ++common_crashes_;
  }

  void expect_restart(const Process& p) {
    Retry& retry = retries_[p.node];
    if (p.was_seen_as_member) {
      retry = {};
    } else {
      retry.interval = std::min(retry.interval + retry.interval, seconds(60));
      retry.errors +=
          p.is_fault() || p.ending() == Ending::failed || p.ending() == Ending::never_joined;
    }
    retry.due = std::max(now_, p.started_at + retry.interval);
  }

  // The process then saves for a while.
  void report(Process& p, int status, int code) {
    p.report.outcome = {.status = status};
    p.report.joined = p.report.finishing = true;
    p.exits_at = now_ + seconds(random_.chance(0.5) ? 0 : random_.uniform(0, 30));
    p.final_code = code;
  }

  static bool is_working(const Process& p) { return p.running && !p.report.outcome && !p.kill_due; }

  std::vector<Process*> members() {  // by seniority
    std::vector<Process*> all;
    for (auto& [node, p] : processes_) {
      if (p.is_member && is_working(p)) all.push_back(&p);
    }
    std::ranges::sort(all, {}, [](const Process* p) { return p->instance; });
    return all;
  }

  void store_membership() {
    membership_.members.clear();
    for (const Process* p : members())
      membership_.members.push_back({.node = NodeId{p->node}, .instance = p->instance});
  }

  void admit_and_remove() {
    if (members().empty() || (now_ < fate_at_ && random_.chance(0.2))) return;
    for (auto& [node, p] : processes_) {
      const bool is_repaired = now_ >= fate_at_ && fate_ < Fate::reports_error;
      if (is_working(p) && (node != broken_node_ || is_repaired) && random_.chance(0.1))
        p.is_member = p.report.joined = p.report.prepared = true;
    }
    store_membership();
  }

  void fail_somehow(Process& p) {
    p.report.last_work.loop_end = kLastLoopEnd - 1;
    if (p.is_member && random_.chance(0.8))
      p.report.last_work.items = {{std::to_string(++counter_), ""}};
    constexpr int kCodes[] = {0, 1, 75, 127, 130, 134, 137, 139, 143, 255};
    constexpr int kStatuses[] = {kFailedStatus, kRetryStatus, kFencedStatus,
                                 kNodeOnlyFailureStatus};
    if (now_ + kHangLimit + seconds(5) < fate_at_ && random_.chance(0.05)) {  // its host goes dark
      p.suspended = true;
      p.kill_due = now_ + kHangLimit + seconds(5);
      return;
    }
    if (random_.chance(0.6)) return exit(p, kCodes[random_.below(std::size(kCodes))]);
    report(p, kStatuses[random_.below(std::size(kStatuses))], 1);
    if (p.ending() == Ending::threw) p.kill_due = now_ + JobPolicy::kExitTime + seconds(5);
  }

  void train() {
    for (auto& [node, p] : processes_) {
      if (!is_working(p)) continue;
      if (p.is_member) p.report.advanced = true;
      const bool is_dispensable = std::ranges::any_of(
          members(), [self = &p](const Process* m) { return m != self && m->report.advanced; });
      if (is_dispensable && random_.chance(p.is_member ? 0.01 : 0.05)) fail_somehow(p);
    }
  }

  void end_job(int status) {
    store_membership();
    for (Process* p : members()) {
      p->report.last_work = {.loop_end = kLastLoopEnd, .in_collective = true};
      report(*p, status, status);
    }
    is_over_ = true;
  }

  // The leader ends with `code` once another member can outlive it. Returns whether it has.
  bool end_leader(const LastWork& work, int code) {
    const std::vector<Process*> all = members();
    for (Process* p : all) p->report.advanced = true;
    if (has_ended_leader_ || all.size() < 2) return has_ended_leader_;
    all.front()->report.last_work = work;
    exit(*all.front(), code);
    return has_ended_leader_ = true;
  }

  void finish_without_leader(int code, bool in_collective = false) {
    if (!end_leader({.loop_end = kLastLoopEnd, .in_collective = in_collective}, code)) return;
    if (random_.chance(0.9)) return;  // a replacement may arrive in time
    if (fate_ == Fate::is_stopped_after_training) policy_->on_signal(SIGTERM, now_);
    end_job(kDoneStatus);
  }

  void meet_fate() {
    const std::vector<Process*> all = members();
    if (all.empty()) return;
    Process& leader = *all.front();
    switch (fate_) {
      case Fate::is_stopped:
        policy_->on_signal(SIGTERM, now_);
        if (all.size() > 1) fail_somehow(leader);
        return end_job(kStoppedEarlyStatus);
      case Fate::fails_after_training:
        return finish_without_leader(7);
      case Fate::is_lost_after_training:
      case Fate::is_stopped_after_training:
        return finish_without_leader(128 + SIGKILL);
      case Fate::has_too_few_nodes:
        if (all.size() < nodes_) return;
        if (std::ranges::any_of(all, [](auto* p) { return !p->report.advanced; })) return train();
        end_leader({{{"a harmless item", ""}}}, 128 + deadly_signal_);
        return end_job(kRetryStatus);
      case Fate::fails_after_job:
        end_job(kDoneStatus);
        leader.final_code = 7;
        return;
      case Fate::reports_error:
        return end_job(kFailedStatus);
      case Fate::all_crash:
        for (Process* p : all) exit(*p, 7);
        return;
      case Fate::leader_crashes:
        if (now_.ns % seconds(100).ns == 0) exit(leader, 7);
        return;
      case Fate::deadly_item:
        for (Process* p : all) p->report.advanced = true;  // with other items
        if (now_.ns % item_time_.ns != 0) return;
        for (Process* p : all) {
          if (p->node == spared_node_) continue;
          p->report.last_work.items = {{"the deadly item", ""}};
          return exit(*p, 128 + deadly_signal_);
        }
        return;
      case Fate::preempted:
        ++counter_;
        for (Process* p : all) {
          p->report.last_work.items = {{std::to_string(counter_), ""}};
          exit(*p, 128 + SIGKILL);
        }
        return;
      default:
        return finish_without_leader(7, true);
    }
  }

  Random random_;
  const Tampering tampering_;
  const Fate fate_ = static_cast<Fate>(random_.below(static_cast<uint64_t>(Fate::count)));
  const uint32_t nodes_ = 2 + static_cast<uint32_t>(random_.below(5));
  const uint64_t broken_node_ = random_.below(2 * nodes_);  // its replacements never join
  const Duration item_time_ = random_.chance(0.5) ? kTick : seconds(100);
  const int deadly_signal_ = random_.chance(0.5) ? SIGKILL : SIGSEGV;
  const uint64_t spared_node_ = 3 + random_.below(3);  // it is never given the deadly item
  FailureHistory history_;
  std::optional<JobPolicy> policy_;
  std::map<uint32_t, Process> processes_;
  std::map<uint32_t, Retry> retries_;
  Membership membership_;
  Instant now_, fate_at_;
  uint64_t counter_ = 0;
  int common_crashes_ = 0;  // in this attempt; a single one may be an accident
  bool is_over_ = false, has_ended_leader_ = false;
  std::string flaw_;
};

TEST(JobPolicy, Under_random_faults_a_job_ends_only_and_exactly_as_it_should) {
  for (uint64_t n = 0; n < (test::all_seeds() ? 3000 : 150); ++n) {
    const uint64_t seed = test::first_seed() + n;
    ASSERT_EQ(ModelJob(seed, {}).run(), "") << "HEMIOLA_FIRST_SEED=" << seed;
  }
}

TEST(JobPolicy, The_oracle_notices_each_kind_of_wrong_decision) {
  const auto finds = [](const std::string& flaw, const Tampering& tampering) {
    return std::ranges::any_of(std::views::iota(0u, 300u), [&](uint64_t seed) {
      return ModelJob(seed, tampering).run() == flaw;
    });
  };
  EXPECT_TRUE(finds("killed while saving", {.patience = seconds(1)}));
  EXPECT_TRUE(finds("lingers", {.hang_limit = seconds(1000)}));
  EXPECT_TRUE(finds("wrong exit code",
                    {.sight = [](auto& p) { p.report.last_work.in_collective = false; }}));
  EXPECT_TRUE(finds("late start", {.actions = [](auto& a) { a.start.clear(); }}));
  EXPECT_TRUE(finds("early start", {.sight = [](auto& p) { p.report.advanced = true; }}));
  EXPECT_TRUE(finds("endless", {.sight = [](auto& p) { p.report.advanced |= p.running; }}));
  EXPECT_TRUE(finds("endless", {.sight = [](auto& p) { p.report.last_work = {}; }}));
  EXPECT_TRUE(finds("wrong exit code", {.sight = [](auto& p) { p.report.last_work = {}; }}));
}

TEST(JobPolicy, A_member_that_does_not_exit_is_killed_after_the_patience_or_a_second_signal) {
  const ProcessState p{.precedes_job = true,
                       .report = {.advanced = true, .finishing = true, .outcome = NodeOutcome{}},
                       .running = true};
  for (const bool signalled : {false, true}) {
    FailureHistory history;
    JobPolicy policy({1, true, seconds(100), kHangLimit}, history);
    const auto kills_at = [&](double time) {
      return !policy.update({&p, 1}, {}, Instant{} + seconds(time)).kill.empty();
    };
    EXPECT_FALSE(kills_at(0) || kills_at(99));
    if (signalled) policy.on_second_signal();
    EXPECT_TRUE(kills_at(signalled ? 99 : 102));
  }
}

TEST(JobPolicy, A_node_that_has_left_but_does_not_exit_is_killed_soon_after_the_job) {
  FailureHistory history;
  JobPolicy policy({2, true, seconds(600), kHangLimit}, history);
  const ProcessState leaver{.node = 1, .report = {.advanced = true}, .running = true};
  ProcessState member{.report = {.advanced = true}, .running = false};
  member.report.outcome.emplace().status = kStoppedEarlyStatus;
  const Membership last{.members = {{NodeId{0}}}, .leaving = {{NodeId{1}}}};
  EXPECT_TRUE(policy.update(std::array{member, leaver}, last, Instant{}).kill.empty());
  EXPECT_EQ(policy.update({&leaver, 1}, last, Instant{} + seconds(10)).kill, std::vector{1u});
}

TEST(JobPolicy, A_replacement_that_does_not_join_is_killed_and_the_next_one_gets_more_time) {
  FailureHistory history;
  JobPolicy policy({2, true, seconds(600), kHangLimit}, history);
  ProcessState processes[] = {{.report = {.advanced = true}, .running = true},
                              {.node = 1, .joins_later = true, .running = true}};
  const auto at = [&](double time) {
    return policy.update(processes, {}, Instant{} + seconds(time));
  };
  EXPECT_TRUE(at(0).kill.empty() && at(59).kill.empty());
  EXPECT_EQ(at(60).kill, std::vector{1u});
  processes[1] = {.node = 1, .joins_later = true, .killed_by_supervisor = true};
  EXPECT_EQ(at(60).start, std::vector{1u});
  processes[1] = {.node = 1, .joins_later = true, .running = true};
  EXPECT_TRUE(at(60).kill.empty() && at(239).kill.empty());
  EXPECT_EQ(at(240).kill, std::vector{1u});
}

TEST(JobPolicy, A_process_that_hangs_in_its_warm_up_does_not_outlive_the_job) {
  FailureHistory history;
  JobPolicy policy({2, true, seconds(600), kHangLimit}, history);
  ProcessState member{.user_program = true, .report = {.advanced = true}, .running = true};
  member.report.outcome.emplace().status = kDoneStatus;
  ProcessState late{.node = 1, .user_program = true, .joins_later = true, .running = true};
  late.report.finishing = true;
  late.report.outcome.emplace().status = kLeftStatus;
  const auto killed_at = [&](double time) {
    return policy.update(std::array{member, late}, {}, Instant{} + seconds(time)).kill;
  };
  EXPECT_TRUE(killed_at(0).empty());
  EXPECT_EQ(killed_at(10), std::vector{1u});
}

TEST(JobPolicy, A_crash_at_the_start_is_tried_again_only_in_a_fleet) {
  using enum JobPolicy::Result::Outlook;
  for (const std::string host : {"", "rented"}) {
    FailureHistory history;
    JobPolicy policy({.nodes = 1}, history);
    ProcessState p;
    p.host = host, p.user_program = true, p.running = false;
    p.signal = SIGSEGV, p.exit_code = 128 + SIGSEGV;
    policy.update({&p, 1}, {}, Instant{});
    EXPECT_EQ(policy.result().outlook, host.empty() ? none : good);
  }
}

// Each call lets the policy see the processes of three machines one second later.
class StartingJob : public testing::Test {
 protected:
  JobPolicy::Actions update() {
    const auto actions = policy_->update(processes_, {}, now_ = now_ + seconds(1));
    std::erase_if(processes_, [](const ProcessState& p) { return !p.running; });
    for (const uint32_t node : actions.start) start(node);
    return actions;
  }
  void begin(JobPolicy::Options options) {
    options.nodes = 3, options.hang_limit = kHangLimit;
    policy_.emplace(options, history_);
    for (uint32_t node = 0; node < 3; ++node) start(node);
    update();
  }
  ProcessState& process(uint32_t node) {
    return *std::ranges::find(processes_, node, &ProcessState::node);
  }
  JobPolicy::Actions end(uint32_t node, int exit_code) {
    process(node).running = false, process(node).exit_code = exit_code;
    return update();
  }
  void start(uint32_t node) {
    processes_.push_back({.node = node,
                          .host = "machine " + std::to_string(node),
                          .user_program = true,
                          .precedes_job = true,
                          .running = true});
  }

  FailureHistory history_;
  std::optional<JobPolicy> policy_;
  std::vector<ProcessState> processes_;
  Instant now_;
};

TEST_F(StartingJob, Losses_and_errors_on_some_machines_restart_nobody_else) {
  begin({});
  policy_->on_removed(0);
  EXPECT_TRUE(end(0, 128 + SIGKILL).start.empty());
  EXPECT_TRUE(end(1, 1).start.empty());
  process(2).report = {.joined = true, .prepared = true};
  EXPECT_EQ(update().start, std::vector{1u});
  update();
  EXPECT_EQ(end(1, 1).start, std::vector{1u});
  EXPECT_TRUE(end(1, 1).set_aside.contains(1));
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE(update().kill.empty());
  EXPECT_FALSE(policy_->is_ending());
}

TEST_F(StartingJob, An_error_on_all_machines_is_that_of_the_job) {
  begin({});
  for (uint32_t node = 0; node < 3; ++node) EXPECT_TRUE(end(node, 7).start.empty());
  EXPECT_TRUE(policy_->is_ending());
  EXPECT_EQ(policy_->result().exit_code, 7);
}

TEST_F(StartingJob, Processes_that_are_killed_in_turn_do_not_keep_it_alive_for_ever) {
  begin({});
  for (int i = 0; i < 30 && !policy_->is_ending(); ++i) {
    ASSERT_FALSE(processes_.empty());
    processes_.front().signal = SIGKILL;
    end(processes_.front().node, 128 + SIGKILL);
    update(), update();
  }
  EXPECT_TRUE(policy_->is_ending());
  EXPECT_FALSE(policy_->result().failures.empty());
}

TEST_F(StartingJob, A_stop_does_not_wait_for_a_process_that_hangs_while_it_loads) {
  begin({});
  process(0).report = {.joined = true, .outcome = NodeOutcome{kStoppedEarlyStatus}};
  policy_->on_signal(SIGINT, now_);
  for (int i = 0; i < 4; ++i) ASSERT_EQ(std::ranges::count(update().kill, 0u), 0);
  EXPECT_EQ(std::ranges::count(update().kill, 0u), 1);
}

TEST_F(StartingJob, It_ends_when_too_few_nodes_are_left_and_no_machine_can_come) {
  begin({.min_nodes = 3});
  policy_->on_removed(1);
  end(1, 128 + SIGKILL);
  EXPECT_TRUE(policy_->is_ending());
}

TEST_F(StartingJob, A_process_that_hangs_while_it_loads_is_killed_only_if_another_has_got_ready) {
  begin({});
  for (ProcessState& p : processes_) p.report.joined = true;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(update().kill.empty());
  process(0).report.prepared = process(1).report.prepared = true;
  for (int i = 0; i < 155; ++i) ASSERT_TRUE(update().kill.empty());
  for (int i = 0; i < 10; ++i) update();
  EXPECT_EQ(update().kill, std::vector{2u});
}

TEST(JobPolicy, A_latecomer_that_is_killed_as_it_learns_of_the_end_does_not_fail_the_job) {
  FailureHistory history;
  JobPolicy policy({.nodes = 1}, history);
  ProcessState member;
  member.user_program = true, member.running = false;
  member.report.outcome.emplace().status = kDoneStatus;
  ProcessState late = member;
  member.report.advanced = true;
  late.node = 1, late.killed_by_supervisor = true, late.signal = SIGKILL, late.exit_code = 137;
  policy.update(std::array{member, late}, {}, Instant{});
  EXPECT_EQ(policy.result().exit_code, 0);
}

TEST(JobPolicy, Exceptions_in_all_nodes_prevent_a_restart_although_the_first_to_throw_exits_last) {
  FailureHistory history;
  JobPolicy policy({2, true, seconds(600), kHangLimit}, history);
  const NodeReport threw{.advanced = true, .outcome = NodeOutcome{kNodeOnlyFailureStatus}};
  ProcessState processes[] = {{.report = threw, .running = true},
                              {.node = 1, .report = {.advanced = true}, .running = true}};
  policy.update(processes, {}, Instant{});
  processes[1] = {.node = 1, .report = threw};
  policy.update(processes, {}, Instant{} + seconds(1));
  processes[0].running = false;
  policy.update({processes, 1}, {}, Instant{} + seconds(2));
  EXPECT_EQ(policy.result().outlook, JobPolicy::Result::Outlook::none);
}

// A job that has advanced on all its nodes. Each call lets the policy see it one second later.
class StoppedJob {
 public:
  explicit StoppedJob(uint32_t nodes)
      : policy_({nodes, true, seconds(600), kHangLimit, true}, history_) {
    for (uint32_t n = 0; n < nodes; ++n) {
      add(n).report = {.joined = true, .advanced = true};
      membership_.members.push_back({.node = NodeId{n}, .instance = instances_});
    }
    update();
  }

  void crash(uint32_t node) { end(node, 128 + SIGSEGV); }
  void report(uint32_t node, NodeOutcome outcome) {
    processes_.at(node).report.outcome = std::move(outcome);
    update();
  }
  void end(uint32_t node, int exit_code = 1) {
    processes_.at(node).running = false;
    processes_.at(node).exit_code = exit_code;
    update();
  }
  void remove_member(uint32_t node) {
    std::erase_if(membership_.members, [=](const Member& m) { return m.node.value == node; });
    update();
  }
  void suspend(uint32_t node) { processes_.at(node).suspended = true; }
  void stop() {
    policy_.on_signal(SIGINT, now_ + milliseconds(1));
    for (auto& [node, p] : processes_) p.got_signal = !p.report.joined || p.report.outcome;
    update();
  }

  // Processes that have reported an outcome exit, and the policy has to end the others.
  int exit_code() {
    for (auto& [node, p] : processes_) p.running = !p.report.outcome;
    for (int i = 0; i < 1000 && !processes_.empty(); ++i) update();
    EXPECT_TRUE(processes_.empty());
    EXPECT_EQ(policy_.result().outlook, JobPolicy::Result::Outlook::none);
    return policy_.result().exit_code;
  }

 private:
  ProcessState& add(uint32_t node) {
    return processes_[node] = {
               .node = node, .instance = ++instances_, .user_program = true, .running = true};
  }

  void update() {
    std::vector<ProcessState> seen;
    for (const auto& [node, p] : processes_) seen.push_back(p);
    const JobPolicy::Actions actions = policy_.update(seen, membership_, now_ = now_ + seconds(1));
    std::erase_if(processes_, [](const auto& entry) { return !entry.second.running; });
    for (const uint32_t node : actions.start) add(node).joins_later = true;
    for (const uint32_t node : actions.kill) {
      processes_.at(node).running = false;
      processes_.at(node).killed_by_supervisor = true;
    }
  }

  FailureHistory history_;
  JobPolicy policy_;
  std::map<uint32_t, ProcessState> processes_;
  Membership membership_;
  uint64_t instances_ = 0;
  Instant now_;
};

TEST(JobPolicy, Crashes_before_a_stop_do_not_change_its_exit_code) {
  const NodeOutcome outcomes[] = {{kStoppedEarlyStatus},
                                  {kRetryStatus, ErrorCode::cut_off},
                                  {kRetryStatus, ErrorCode::unavailable},
                                  {kRetryStatus, ErrorCode::disk_full},
                                  {kFailedStatus, ErrorCode::job_failed}};
  for (const NodeOutcome& outcome : outcomes) {
    for (const bool is_paused : {false, true}) {  // then the crashed nodes remain members
      StoppedJob job(3);
      for (const uint32_t node : {1u, 2u}) {
        job.crash(node);
        if (!is_paused) job.remove_member(node);
      }
      job.stop();
      job.report(0, outcome);
      EXPECT_EQ(job.exit_code(), outcome.status) << to_string(outcome.code) << ", " << is_paused;
    }
  }
}

TEST(JobPolicy, A_stop_that_no_node_could_save_asks_for_a_retry_whatever_has_failed_before) {
  for (const bool throws : {false, true}) {
    StoppedJob job(2);
    job.suspend(0);
    throws ? job.report(1, {kNodeOnlyFailureStatus}) : job.crash(1);
    job.stop();
    EXPECT_EQ(job.exit_code(), kRetryStatus) << throws;
  }
}

TEST(JobPolicy, A_stop_in_place_of_a_restart_asks_for_a_retry) {
  StoppedJob job(1);
  job.crash(0);
  job.stop();
  EXPECT_EQ(job.exit_code(), kRetryStatus);
}

TEST(JobPolicy, A_stop_hides_neither_crashes_that_have_ended_the_job_nor_those_while_it_saves) {
  for (const bool stops_first : {false, true}) {
    StoppedJob job(2);
    if (stops_first) job.stop();
    job.crash(0), job.crash(1);
    if (!stops_first) job.stop();
    EXPECT_EQ(job.exit_code(), 128 + SIGSEGV) << stops_first;
  }
}

}  // namespace
}  // namespace hemiola
