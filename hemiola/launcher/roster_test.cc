// Runs the roster and the JobPolicy, as the supervisor does, against models of agents and nodes
// under random faults. The oracle knows what really runs on each machine.
#include "hemiola/launcher/roster.h"

#include <gtest/gtest.h>

#include <csignal>
#include <list>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/launcher/job_policy.h"

namespace hemiola::fleet {
namespace {

constexpr Duration kSilenceLimit = seconds(30), kPatience = seconds(40);

class ModelFleet {
 public:
  enum class Sabotage : uint8_t {
    none,
    membership_not_saved,
    unlisted_survive,
    forged_probes,
    hidden_outages,
    hidden_uploads,
    no_added_nodes,
    immortal_nodes,
    no_deferral,
    hidden_stops
  };

  ModelFleet(uint64_t seed, Sabotage sabotage) : random_(seed), sabotage_(sabotage) {
    for (uint64_t n = 2 + random_.below(2); n > 0; --n) add_machine();
    if (machines_fail_ && random_.chance(0.3)) {
      add_machine();
      agents_.back().is_broken = true;
    }
  }

  // Returns the first flaw, or an empty string.
  std::string run() {
    for (; flaw_.empty() && !is_done_; now_ = now_ + milliseconds(500)) {
      if (now_ < kFaultsEnd) inject_faults();
      if (!roster_ && now_ >= outage_ends_) roster_.emplace(saved_, kSilenceLimit, now_);
      for (Agent& agent : agents_) serve(agent);
      if (roster_) supervise();
      require(now_ < kRecovered + seconds(200), "no progress");
    }
    return flaw_;
  }

 private:
  static constexpr uint32_t kMaxNodes = 5;
  static constexpr Instant kFaultsEnd = Instant{} + seconds(200),
                           kRecovered = kFaultsEnd + seconds(200);

  struct Child {
    ProcessState state;
    uint64_t attempt = 0;
    Instant gives_up_at;  // unless it has become a member
    std::optional<Instant> finishes_at;
    int status = kDoneStatus;  // with which it then ends
    Instant frozen_until = {};
  };
  struct Agent {
    Status status;
    uint64_t channel = 0;
    std::string last_status;
    Instant cut_until, relay_works_at, last_contact;
    bool has_crashed = false;  // one of its nodes; more might get it set aside
    std::vector<Member> started = {};
    Orders orders;
    std::map<uint64_t, Child> children;
    std::set<uint64_t> uploads;  // instances
    bool is_broken = false;      // its program crashes before it joins
  };

  void require(bool holds, const char* flaw) {
    if (!holds && flaw_.empty()) flaw_ = flaw;
  }
  Instant within(double from_s, double to_s) {
    return now_ + seconds(random_.uniform(from_s, to_s));
  }

  // ---- Faults

  void add_machine(MachineId predecessor = 0) {
    agents_.push_back({{.machine = ++counter_,
                        .predecessor = predecessor,
                        .slots = random_.chance(0.3) ? 2u : 1u},
                       0,
                       "",
                       outage_ends_});
  }

  void cut(Agent& agent, Instant until) {
    agent.cut_until = std::max(agent.cut_until, until);
    agent.relay_works_at = agent.cut_until + seconds(1);
    if (!roster_ || random_.chance(0.5)) agent.channel = 0;
  }

  void inject_faults() {
    if (random_.chance(0.02) && (machines_fail_ || now_ > outage_ends_ + seconds(10))) {
      outage_ends_ = within(3, random_.chance(0.5) ? 10 : 50);
      if (random_.chance(0.5)) lose_launcher();
      for (Agent& agent : agents_) cut(agent, outage_ends_ + seconds(random_.uniform(0, 3)));
    }
    if (random_.chance(0.005)) add_machine();
    if (!machines_fail_) return;
    const auto victim = std::next(agents_.begin(), static_cast<int>(random_.below(agents_.size())));
    if (random_.chance(0.02)) cut(*victim, within(0, 50));
    for (auto& [instance, child] : victim->children) {
      if (random_.chance(0.01)) end(*victim, child);
      if (random_.chance(0.01)) child.frozen_until = within(0, 40);
      if (random_.chance(0.01) && child.state.running &&
          !std::exchange(victim->has_crashed, true)) {
        end(*victim, child);
        child.state.exit_code = 128 + SIGSEGV;
      }
    }
    const bool is_last_fault = now_ + seconds(1) > kFaultsEnd;  // which nothing else can mask
    if (random_.chance(is_last_fault ? 0.3 : 0.003) && policy_ && !policy_->is_ending()) stop();
    if (random_.chance(0.005) && !std::exchange(victim->status.is_leaving, true)) add_machine();
    if (random_.chance(0.01)) {  // it reboots, or is replaced
      add_machine(random_.chance(0.5) ? victim->status.machine : 0);
      agents_.erase(victim);
    }
  }

  // The user resumes as soon as the launcher has exited.
  void stop() {
    is_stopping_ = true;
    policy_->on_signal(SIGTERM, now_);
    roster_->stop(SIGTERM);
  }

  void lose_launcher() {
    is_stopping_ = false;
    policy_.reset();
    roster_.reset();
  }

  // ---- Agents

  void serve(Agent& agent) {
    const MachineId id = agent.status.machine;
    const bool is_connected = roster_ && now_ >= agent.cut_until;
    const bool is_known = roster_ && roster_->has(id) && agent.channel != 0;
    if (is_connected && is_known && random_.chance(0.8)) obey(agent, roster_->orders_for(id));
    for (auto& [instance, child] : agent.children) run_node(agent, child);
    if (is_known && (is_connected || sabotage_ == Sabotage::hidden_outages))
      roster_->on_heard(id, now_);
    if (is_connected) agent.last_contact = now_;
    if (machines_fail_ && now_ - agent.last_contact > kPatience) abandon_nodes(agent);
    if (!is_connected) return;
    if (!is_known) agent.channel = ++counter_;
    if (random_.chance(0.2)) uploaded_.merge(agent.uploads);

    Status status = agent.status;
    status.is_uploading = !agent.uploads.empty() && sabotage_ != Sabotage::hidden_uploads;
    for (const auto& [instance, child] : agent.children) status.processes.push_back(child.state);
    for (const Agent& other : agents_) {
      const MachineId peer = other.status.machine;
      if (probed_.contains({id, peer}) || sabotage_ == Sabotage::forged_probes)
        status.probes.push_back({peer, is_reachable(peer)});
    }
    const std::string text = as_text(encode_message(status));
    if (std::exchange(agent.last_status, text) != text || !is_known)
      roster_->on_status(status, agent.channel, {}, 0, now_);
    for (const auto& [instance, child] : agent.children) {
      if (child.state.running && !child.state.suspended && !child.finishes_at)
        propose(agent, child);
    }
  }

  void abandon_nodes(Agent& agent) {
    for (auto& [instance, child] : agent.children) end(agent, child, kStoppedEarlyStatus);
    std::erase_if(agent.children, [](const auto& entry) { return !entry.second.state.running; });
  }

  static bool is_reachable(MachineId machine) { return machine % 3 == 0; }

  void obey(Agent& agent, const Orders& orders) {
    agent.orders = orders;
    if (orders.membership.generation == Generation{0})
      agent.started = std::exchange(agent.orders.membership.members, {});
    const std::string text = encode_as_text(agent.orders.membership);
    const std::pair key(orders.attempt, orders.membership.generation);
    require(published_.emplace(key, text).first->second == text, "two memberships");
    for (const Orders::Peer& peer : orders.peers) {
      if (peer.channel != 0 && random_.chance(0.3))
        probed_.emplace(agent.status.machine, peer.machine);
    }
    std::erase_if(agent.children, [&](const auto& entry) {
      return sabotage_ != Sabotage::unlisted_survive &&
             std::ranges::count(orders.processes, entry.first, &Orders::Process::instance) == 0;
    });
    for (const Orders::Process& p : orders.processes) {
      if (!agent.children.contains(p.instance)) {
        if (p.startup.empty() || agent.status.is_leaving) continue;
        const uint32_t node = decode_startup_message(Bytes::copy_of(p.startup)).place.self.value;
        agent.children[p.instance] = {{.node = node,
                                       .instance = p.instance,
                                       .pid = 1,
                                       .report = {.joined = !agent.is_broken},
                                       .running = true},
                                      orders.attempt,
                                      now_ + seconds(70)};
      }
      Child& child = agent.children.at(p.instance);
      if (p.kill) end(agent, child);
      if (p.signal != 0 && !child.finishes_at && sabotage_ != Sabotage::hidden_stops) {
        child.status = kStoppedEarlyStatus;
        child.finishes_at = within(0, 5);
      }
    }
    for (const auto& [instance, child] : agent.children) {
      require(!child.state.running || newest_[child.state.node] == instance,
              "two processes of a node");
    }
    require(agent.children.size() <= agent.status.slots || sabotage_ == Sabotage::unlisted_survive,
            "too many nodes");
  }

  // ---- Nodes

  // Without a status it is killed.
  void end(Agent& agent, Child& child, std::optional<int> status = {}) {
    if (sabotage_ == Sabotage::immortal_nodes || !std::exchange(child.state.running, false)) return;
    child.state.exit_code = status.value_or(128 + SIGKILL);
    if (status) child.state.report.outcome = NodeOutcome{*status};
    agent.uploads.insert(child.state.instance);
  }

  void run_node(Agent& agent, Child& child) {
    ProcessState& state = child.state;
    state.suspended = state.running && now_ < child.frozen_until;
    if (!state.running || state.suspended) return;
    state.report.joined = state.report.can_found = state.report.prepared = !agent.is_broken;
    if (agent.is_broken) {
      end(agent, child);
      state.exit_code = 1;
    } else if (child.finishes_at) {
      state.report.finishing = true;
      if (now_ >= *child.finishes_at) end(agent, child, child.status);
    } else if (agent.status.is_leaving) {
      end(agent, child, kLeftStatus);
    } else if (agent.orders.membership.has(NodeId{state.node}, state.instance)) {
      state.report.advanced = true;
    } else if (state.report.advanced) {
      end(agent, child, kFencedStatus);
    } else if (machines_fail_ && now_ >= child.gives_up_at) {
      end(agent, child, kRetryStatus);
    }
  }

  // All links between machines are relayed, and any member may propose, without a majority.
  void propose(const Agent& own, const Child& proposer) {
    const Membership& known = own.orders.membership;
    const bool founds = !own.started.empty() && own.started[0].node.value == proposer.state.node;
    if (known.nodes() == 0 ? !founds : !proposer.state.report.advanced) return;
    std::map<uint64_t, Child*> reached;
    for (Agent& agent : agents_) {
      if (&agent != &own && now_ < std::max(own.relay_works_at, agent.relay_works_at)) continue;
      for (auto& [instance, child] : agent.children) {
        if (child.state.running && !child.state.suspended && child.attempt == proposer.attempt)
          reached[instance] = &child;
      }
    }
    Membership next{Generation{known.generation.value + 1}, known.members};
    const size_t lost =
        std::erase_if(next.members, [&](const Member& m) { return !reached.contains(m.instance); });
    for (const auto& [instance, child] : reached) {
      const NodeId node{child->state.node};
      if (!child->state.report.advanced && !known.has(node) && !next.has(node))
        next.members.push_back({.node = node, .instance = instance});
    }
    if (known.nodes() == 0 && next.nodes() < own.started.size()) return;
    if (lost > 0 || next.nodes() > known.nodes()) {
      roster_->on_proposal({proposer.attempt, known.generation, next}, now_);
      save();
    } else if (now_ >= work_ends_ && known.generation == roster_->membership().generation) {
      uint32_t slots = 0;
      for (const Agent& agent : agents_) slots += agent.is_broken ? 0 : agent.status.slots;
      require(work_ends_ < kRecovered || known.nodes() == std::min(slots, kMaxNodes),
              "idle machine");
      require(work_ends_ < kRecovered || slots >= kMaxNodes ||
                  std::ranges::none_of(agents_, &Agent::is_broken),
              "broken machine kept");
      for (const Member& m : known.members) reached.at(m.instance)->finishes_at = within(0, 40);
    }
  }

  // ---- The launcher

  void save() {
    saved_ = roster_->to_save();
    if (sabotage_ == Sabotage::membership_not_saved) saved_.membership = {};
  }

  void start(uint32_t node, bool later) {
    require(std::ranges::count(roster_->processes(), node, &ProcessState::node) == 0,
            "two processes of a node");
    NodePlace place{
        .self = NodeId{node}, .joins_later = later, .precedes_job = !policy_->has_begun()};
    place.instance = newest_[node] = ++counter_;
    roster_->start({.place = place, .user_program = is_script_});
  }

  void supervise() {
    roster_->update(now_);
    for (const auto& dismissal : roster_->take_dismissals()) {
      agents_.remove_if([&](const Agent& agent) {
        if (agent.status.machine != dismissal.first) return false;
        require(agent.is_broken || (agent.status.is_leaving && agent.uploads.empty()),
                "dismissed early");
        return true;
      });
    }
    if (roster_->has_failed_to_stop()) return lose_launcher();
    if (!policy_) {
      if ((roster_->can_take_over() || roster_->slots() > 0) && roster_->is_settled()) begin();
    } else if (!policy_->is_ending() || !roster_->processes().empty()) {
      consult_policy();
    } else if (!roster_->is_collecting()) {
      is_done_ = policy_->result().exit_code == kDoneStatus && roster_->has_results();
      is_stopping_ = false;
      for (const MachineId machine : roster_->unready_machines()) {
        if (sabotage_ != Sabotage::no_deferral) roster_->defer(machine);
      }
      policy_.reset();
    }
    save();
    check();
  }

  void begin() {
    const bool takes_over = roster_->can_take_over();
    if (!takes_over) roster_->begin(++counter_, {.user_program = is_script_}, kMaxNodes);
    const uint32_t nodes = roster_->common_startup().nodes;
    policy_.emplace(
        JobPolicy::Options{nodes, true, seconds(60), seconds(1800), false, roster_->needs_node_0()},
        history_);
    for (uint32_t node = 0; node < nodes && !takes_over; ++node) start(node, false);
  }

  void consult_policy() {
    const auto states = roster_->processes();
    for (const ProcessState& state : states) {
      if (!state.running) roster_->forget(state.node);
    }
    for (const uint32_t node : roster_->take_removed_nodes()) policy_->on_removed(node);
    const auto actions = policy_->update(states, roster_->membership(), now_);
    roster_->hold_begin(policy_->is_ending());
    for (const auto& [node, problem] : actions.set_aside) roster_->set_aside(node, problem);
    for (const uint32_t node : actions.kill) roster_->orders_for_node(node).kill = true;
    for (const uint32_t node : actions.start) start(node, true);
    if (policy_->is_ending() || sabotage_ == Sabotage::no_added_nodes) return;
    for (const uint32_t node : roster_->take_added_nodes()) {
      policy_->on_added(node);
      start(node, true);
    }
  }

  void check() {
    const std::vector<Member>& members = roster_->membership().members;
    require(!is_stopping_ || now_ < kRecovered, "a stop hangs");
    if (!members.empty() && (policy_ || is_done_) && roster_->has_results())
      require(uploaded_.contains(members[0].instance), "early results");
    for (const Member& m : members) ever_members_.insert(m.instance);
    require(machines_fail_ || ever_members_.size() == members.size(), "member removed");
    if (machines_fail_ || outage_ends_ != Instant{}) return;  // a silent machine is not probed
    for (const auto& one : saved_.processes) {
      for (const auto& other : saved_.processes) {
        const MachineId a = one.machine, b = other.machine;
        const bool out = probed_.contains({a, b}), in = probed_.contains({b, a});
        require(a == b || (out && in) || (out && is_reachable(b)) || (in && is_reachable(a)),
                "unknown route");
      }
    }
  }

  Random random_;
  const Sabotage sabotage_;
  const bool machines_fail_ = random_.chance(0.7);  // otherwise only the launcher does
  const bool is_script_ = random_.chance(0.5);
  Instant now_ = Instant{} + seconds(10), outage_ends_;
  const Instant work_ends_ = machines_fail_ && random_.chance(0.7) ? within(0, 150) : kRecovered;
  uint64_t counter_ = 0;
  std::list<Agent> agents_;

  SavedAttempt saved_;
  std::optional<Roster> roster_;
  FailureHistory history_;
  std::optional<JobPolicy> policy_;
  bool is_done_ = false, is_stopping_ = false;

  std::map<std::pair<uint64_t, Generation>, std::string> published_;  // by attempt
  std::set<std::pair<MachineId, MachineId>> probed_;
  std::map<uint32_t, uint64_t> newest_;  // the instance of each node
  std::set<uint64_t> uploaded_, ever_members_;
  std::string flaw_;
};

TEST(Roster, A_job_survives_random_faults_of_machines_and_launcher) {
  for (uint64_t n = 0; n < (test::all_seeds() ? 1000 : 40); ++n) {
    const uint64_t seed = test::first_seed() + n;
    ASSERT_EQ(ModelFleet(seed, {}).run(), "") << "HEMIOLA_FIRST_SEED=" << seed;
  }
}

TEST(Roster, The_oracle_notices_sabotage) {
  using enum ModelFleet::Sabotage;
  for (const auto& [sabotage, flaw] : {std::pair(membership_not_saved, "two memberships"),
                                       {unlisted_survive, "two processes of a node"},
                                       {forged_probes, "unknown route"},
                                       {hidden_outages, "member removed"},
                                       {hidden_uploads, "early results"},
                                       {no_added_nodes, "idle machine"},
                                       {immortal_nodes, "no progress"},
                                       {no_deferral, "no progress"},
                                       {hidden_stops, "a stop hangs"}}) {
    for (uint64_t seed = 0; ModelFleet(seed, sabotage).run() != flaw; ++seed)
      ASSERT_LT(seed, 300u) << flaw;
  }
}

TEST(Roster, An_unreachable_machine_is_refused_only_if_it_has_announced_its_address) {
  for (const bool is_announced : {false, true}) {
    Roster roster({}, kSilenceLimit, {});
    roster.on_status({.machine = 1, .probes = {{2, false}}}, 1, {}, 0, {});
    roster.on_status({.machine = 2,
                      .address = "tcp:far:7",
                      .is_announced = is_announced,
                      .probes = {{1, false}}},
                     2, {}, 0, {});
    roster.update({});
    EXPECT_EQ(roster.slots(), is_announced ? 1u : 2u);
    EXPECT_EQ(roster.take_dismissals()[2].reason.contains("far:7"), is_announced);
  }
}

TEST(Roster, A_retired_node_stays_out_under_the_next_launcher_and_in_the_next_attempt) {
  std::optional<Roster> roster;
  const auto launch = [&](const SavedAttempt& saved) {
    roster.emplace(saved, kSilenceLimit, Instant{});
    roster->on_status({.machine = 1, .slots = 2}, 1, {}, 0, {});
    roster->update({});
  };
  launch({});
  roster->begin(1, {}, 4);
  roster->start({.place = {.self = NodeId{1}, .instance = 1}});
  roster->retire(0);
  launch(decode_as<SavedAttempt>(as_text(encode_message(roster->to_save()))).value());
  EXPECT_TRUE(roster->take_added_nodes().empty());
  roster->begin(2, {}, 4);
  EXPECT_EQ(roster->common_startup().nodes, 1u);
  roster->start({.place = {.instance = 2}});
  EXPECT_EQ(roster->to_save().processes.at(0).local_rank, 1u);   // the GPU that was not retired
  roster->start({.place = {.self = NodeId{1}, .instance = 3}});  // as `hemiola join` does
  EXPECT_EQ(roster->to_save().processes.at(1).local_rank, 0u);
  roster->retire(1);
  launch(roster->to_save());
  EXPECT_NE(roster->orders_for_node(1).request, 0);  // the first may not have arrived
}

void report(Roster& roster, const Status& status) {
  roster.on_status(status, status.machine, {}, 0, {});
}

TEST(Roster, A_minority_removes_the_others_only_when_the_launcher_does_not_hear_them_either) {
  struct Case {
    int small_is_heard_from, big_is_heard_from, accepted_at;
  };
  constexpr int kNever = 100;
  for (const auto [small_from, big_from, accepted_at] :
       {Case{1, kNever, 5}, Case{1, 1, 35}, Case{4, kNever, 19}, Case{4, 14, 39}}) {
    Status small{.machine = 1, .probes = {{2, true}}}, big{.machine = 2, .slots = 2};
    Roster roster({}, kSilenceLimit, {});
    report(roster, small), report(roster, big);
    roster.update({});
    roster.begin(1, {}, 3);
    Membership all{Generation{1}};
    for (uint32_t node = 0; node < 3; ++node) {
      roster.start({.place = {.self = NodeId{node}, .instance = node + 1}});
      all.members.push_back({.node = NodeId{node}, .instance = node + 1});
      (node == 0 ? small : big)
          .processes.push_back(
              {.instance = node + 1, .report = {.advanced = true}, .running = true});
    }
    report(roster, small), report(roster, big);
    roster.on_proposal({1, Generation{0}, all}, {});
    for (int second = 1; second <= 60; ++second) {
      const Instant now = Instant{} + seconds(second);
      if (second >= small_from) roster.on_heard(1, now);
      if (second >= big_from) roster.on_heard(2, now);
      if (second < 5) continue;
      roster.on_proposal({1, Generation{1}, {Generation{2}, {all.members[0]}}}, now);
      EXPECT_EQ(roster.membership().nodes(), second < accepted_at ? 3u : 1u) << second;
    }
  }
}

TEST(Roster, A_node_that_can_found_replaces_a_founder_which_is_late_unless_that_is_needed) {
  for (const bool resumes : {false, true}) {
    Status first{.machine = 1, .probes = {{2, true}}}, second{.machine = 2};
    Roster roster({}, kSilenceLimit, {});
    const auto founder_at = [&](double time) {
      const Instant now = Instant{} + seconds(time);
      roster.on_status(first, 1, {}, 0, now);
      roster.on_status(second, 2, {}, 0, now);
      roster.update(now);
      const Membership started = roster.orders_for(2).membership;
      return started.nodes() == 2 ? started.members[0].node.value : UINT32_MAX;
    };
    founder_at(0);
    StartupMessage common{.user_program = true};
    common.flags.resume.path = resumes ? "checkpoint" : "";
    roster.begin(1, common, 2);
    for (uint32_t n = 0; n < 2; ++n)
      roster.start({.place = {.self = NodeId{n}, .instance = n + 1}});
    second.processes = {{.instance = 2, .report = {.can_found = true}, .running = true}};
    EXPECT_EQ(founder_at(1), 0u);
    EXPECT_EQ(founder_at(2 + Roster::kWaitForFounder.seconds()), resumes ? 0u : 1u);
  }
}

// Two machines with the same host name, each with a member.
class TwinMachines : public testing::Test {
 protected:
  TwinMachines() {
    report(roster_, first_), report(roster_, second_);
    roster_.update({});
    roster_.begin(1, {}, 2);
    for (uint32_t node = 0; node < 2; ++node) {
      roster_.start({.place = {.self = NodeId{node}, .instance = node + 1}});
      members_.push_back({.node = NodeId{node}, .instance = node + 1});
    }
    roster_.on_proposal({1, Generation{0}, {Generation{1}, members_}}, {});
  }

  MachineState report_second(ProcessState process) {
    second_.processes = {std::move(process)};
    report(roster_, second_);
    return roster_.overview().at(1).state;
  }

  Status first_{.machine = 1, .name = "vm", .probes = {{2, true}}},
      second_{.machine = 2, .name = "vm"};
  Roster roster_{{}, kSilenceLimit, {}};
  std::vector<Member> members_;
};

TEST_F(TwinMachines, Nodes_know_their_machine_by_the_name_that_the_launcher_gave_it) {
  const Bytes startup = Bytes::copy_of(roster_.orders_for_node(1).startup);
  const std::string address = decode_startup_message(startup).place.address;
  EXPECT_EQ(Member{.address = address}.machine_name(), "vm-2");
  EXPECT_EQ(roster_.processes().at(1).host, "vm-2");
  EXPECT_EQ(roster_.overview().at(1).name, "vm-2");
  EXPECT_EQ(roster_.overview().at(1).domain, domain_of_address(address));
}

TEST(Roster, A_machine_that_trains_names_its_nodes_that_do_not) {
  Roster roster({}, kSilenceLimit, {});
  report(roster, {.machine = 1, .name = "vm", .slots = 3});
  roster.update({});
  roster.begin(1, {}, 3);
  std::vector<Member> members;
  for (uint32_t node = 0; node < 3; ++node) {
    roster.start({.place = {.self = NodeId{node}, .instance = node + 1}});
    members.push_back({.node = NodeId{node}, .instance = node + 1});
  }
  roster.on_proposal({1, Generation{0}, {Generation{1}, members}}, {});
  EXPECT_EQ(roster.overview().at(0).reason, "");
  roster.on_proposal({1, Generation{1}, {Generation{2}, {members[0]}}}, {});
  EXPECT_EQ(roster.overview().at(0).state, MachineState::training);
  EXPECT_EQ(roster.overview().at(0).reason, "except for node 1, node 2");
}

TEST_F(TwinMachines, The_other_machines_learn_of_a_refusal) {
  report_second(
      {.instance = 2,
       .report = {.outcome = NodeOutcome{kNodeOnlyFailureStatus, ErrorCode::faulty, "why\nmore"}}});
  roster_.forget(1);
  EXPECT_EQ(roster_.orders_for(1).refusals, (std::vector<Orders::Refusal>{{"vm-2", "why"}}));
  EXPECT_EQ(roster_.take_faulty().at(0).first, "vm-2");
}

TEST_F(TwinMachines, The_name_of_a_refused_machine_passes_only_to_its_successor) {
  roster_.refuse(2, "why");
  report(roster_, {.machine = 3, .name = "vm"});
  report(roster_, {.machine = 4, .predecessor = 2, .name = "vm"});
  EXPECT_EQ(roster_.label_of(3), "vm-3");
  EXPECT_EQ(roster_.label_of(4), "vm-2");
}

TEST_F(TwinMachines, A_dismissed_machine_is_a_standby_until_it_is_admitted_again) {
  using enum MachineState;
  EXPECT_EQ(report_second({.instance = 2, .running = true}), training);
  roster_.on_proposal({1, Generation{1}, {Generation{2}, {members_[0]}, {members_[1]}}}, {});
  EXPECT_EQ(report_second({.instance = 2, .running = true}), leaving);
  const NodeReport dismissed{.outcome = NodeOutcome{kStandbyStatus}};
  EXPECT_EQ(report_second({.instance = 2, .report = dismissed, .running = true}), standby);
  EXPECT_EQ(report_second({.instance = 2, .report = dismissed}), standby);
  roster_.forget(1);
  roster_.start({.place = {.self = NodeId{1}, .instance = 3}});
  EXPECT_EQ(report_second({.instance = 3, .running = true}), standby);
  members_[1].instance = 3;
  roster_.on_proposal({1, Generation{2}, {Generation{3}, members_}}, {});
  EXPECT_EQ(report_second({.instance = 3, .running = true}), training);
  roster_.start({.place = {.self = NodeId{1}, .instance = 4}});
  EXPECT_EQ(report_second({.instance = 4, .running = true}), starting);
}

TEST(Roster, A_job_that_is_stopped_while_its_starts_are_held_has_nothing_to_collect) {
  Roster roster({}, kSilenceLimit, {});
  roster.on_status({.machine = 1}, 1, {}, 0, {});
  roster.update({});
  roster.begin(1, {}, 1);
  roster.hold_starts(true);
  roster.start({.place = {.instance = 1}});
  roster.on_status({.machine = 1}, 2, {}, 0, {});
  EXPECT_TRUE(roster.orders_for(1).processes.empty());
  roster.orders_for_node(0).signal = SIGINT;
  roster.update({});
  EXPECT_FALSE(roster.processes().at(0).running);
  EXPECT_FALSE(roster.is_collecting());
  EXPECT_TRUE(roster.has_results());
}

}  // namespace
}  // namespace hemiola::fleet
