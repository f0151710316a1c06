// Runs the launcher's Job and each machine's AgentPolicy against models of channels, disks and
// nodes, under random faults. The oracle knows what really runs and what has been saved, and checks
// the invariants of docs/protocols/fleet.md. The rules of the real nodes, which the model imitates,
// have their oracle in tests/swarm/disks_test.cc.
#include "hemiola/launcher/job.h"

#include <gtest/gtest.h>

#include <csignal>
#include <list>
#include <ranges>

#include "hemiola/agent/agent_policy.h"
#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/sim/random_faults_for_test.h"

namespace hemiola::fleet::model {
namespace {

using Request = NodeProcess::Request;

// A step takes one tick.
constexpr Duration kTick = milliseconds(500), kSilence = seconds(30), kPatience = seconds(120);
constexpr Duration kInterval = seconds(90), kSaving = seconds(10), kStartUp = seconds(20);
constexpr uint32_t kMaxNodes = 5;

enum class Sabotage : uint8_t {
  none,
  membership_not_saved,
  unlisted_survive,
  forged_probes,
  hidden_outages,
  hidden_uploads,
  hidden_stops,
  hidden_slots,
  immortal_nodes,
  hidden_checkpoints,
  every_checkpoint_is_fresh,  // so unheard members are given up after the silence limit
  no_checkpoint_is_fresh,
  leader_collects,  // and ends the job, also if only its machine has lost the launcher
  hung_disk_collects,
  any_summary_counts,
};

struct Checkpoint {
  uint32_t step = 0;
  Instant made_at = {};
};

struct Child {
  ProcessState state;
  uint64_t attempt = 0;
  uint32_t resumes_at = 0;
  Instant gives_up_at;  // unless it has become a member
  Membership known = {};
  std::optional<Instant> loads_at = {};
  std::optional<uint32_t> step = {};  // if it has the model
  Request request = {};
  std::optional<Instant> finishes_at = {};
  NodeOutcome outcome = {};  // with which it then ends
  Instant frozen_until = {};
  bool is_written_off = false;  // see Agent

  bool is_at_work() const {
    return state.running && state.report.joined && !state.suspended && !finishes_at;
  }
  Member as_member() const { return {.node = NodeId{state.node}, .instance = state.instance}; }
  bool is_in(const Membership& members) const {
    return members.has(NodeId{state.node}, state.instance);
  }
};

struct Agent {
  Status status;
  AgentPolicy policy;
  bool is_remote = false;    // or else at the launcher's site
  bool is_standby = false;   // it is not admitted to a running job
  bool is_broken = false;    // its program crashes before it joins
  bool has_crashed = false;  // one of its nodes; more might get it set aside

  uint64_t channel = 0;
  std::string last_status = {};
  Instant cut_until = {}, last_contact = {}, good_since = {}, disk_hangs_until = {};
  std::optional<Orders> store = {};
  SavedAttempt copy = {};
  std::map<uint64_t, Child> children = {};

  Checkpoint checkpoint = {};
  std::set<uint64_t> results = {};  // of these instances, until they are uploaded
  std::optional<Instant> uploaded_at = {};
  bool has_new_checkpoint = false;
  bool is_written_off = false;  // faults excuse the launcher from waiting for its checkpoint

  bool is_uploading() const { return has_new_checkpoint || !results.empty(); }
};

class ModelFleet : JobInputs {
 public:
  // It has no machines and no faults.
  explicit ModelFleet(uint64_t seed, Sabotage sabotage = {}) : random_(seed), sabotage_(sabotage) {
    config_.cluster.max_nodes = kMaxNodes;
    config_.cluster.silence_limit = kSilence;
    config_.cluster.patience = kPatience;
    if (random_.chance(0.5)) options_.command = {"script"};
  }

  // Returns the first flaw, or an empty string.
  std::string sweep() {
    machines_fail_ = random_.chance(0.8);  // otherwise only the launcher does
    is_relayed_ = random_.chance(0.3);
    has_standbys_ = machines_fail_ && random_.chance(0.6);
    // Frequent faults find races, and rare ones let work accumulate.
    const double share_of_kinds = random_.chance(0.5) ? 0.25 : 0.7;
    const double usual_rate = random_.chance(0.5) ? 0.004 : 0.012;
    for (double& rate : rates_) rate = random_.chance(share_of_kinds) ? usual_rate : 0;
    faults_end_ = now_ + seconds(400);
    work_ends_ = machines_fail_ && random_.chance(0.4) ? within(0, 400) : recovered_at();
    for (uint64_t n = 2 + random_.below(2); n > 0; --n) add_random_machine();
    if (machines_fail_ && random_.chance(0.3)) add_random_machine().is_broken = true;
    while (flaw_.empty() && !is_done_) {
      if (now_ < faults_end_) inject_faults();
      tick();
      require(now_ < recovered_at() + seconds(200), "no progress");
    }
    return flaw_;
  }

  // ---- For scenarios

  Agent& add_machine(bool is_remote, MachineId predecessor = 0) {
    agents_.push_back({{.machine = ++counter_, .predecessor = predecessor, .name = "vm"},
                       AgentPolicy(true, kPatience, now_),
                       is_remote});
    agents_.back().cut_until = std::max(outage_ends_, is_remote ? split_ends_ : now_);
    return agents_.back();
  }

  void destroy(const Agent& victim) {
    agents_.remove_if([&](const Agent& agent) { return &agent == &victim; });
    last_fault_ = std::max(last_fault_, now_);
  }

  // The new agent has the disk of the old one.
  void reboot(Agent& victim) {
    Agent& next = add_machine(victim.is_remote, victim.status.machine);
    next.checkpoint = victim.checkpoint;
    next.has_new_checkpoint = next.is_written_off = true;
    destroy(victim);
  }

  void split_sites(Duration span) {
    split_ends_ = std::max(split_ends_, now_ + span);
    for (Agent& agent : agents_) {
      if (agent.is_remote) cut(agent, split_ends_ + seconds(random_.uniform(0, 3)));
    }
  }

  void cut_off(Agent& agent, Duration span) { cut(agent, now_ + span); }
  void kill_nodes(Agent& agent) {
    for (auto& [instance, child] : agent.children) end(agent, child);
    last_fault_ = std::max(last_fault_, now_);
  }

  // Returns how long it took.
  Duration run_until(const std::function<bool()>& condition) {
    const Instant start = now_;
    while (flaw_.empty() && !condition() && now_ - start < seconds(3600)) tick();
    EXPECT_EQ(flaw_, "");
    return now_ - start;
  }
  void run_for(Duration span) {
    run_until([this, end = now_ + span] { return now_ >= end; });
  }

  EngineConfig& config() { return config_; }
  LaunchOptions& options() { return options_; }
  Job& job() { return job_.value(); }
  Instant now() const { return now_; }
  bool has_stepped() const { return last_step_at_ == now_; }
  uint32_t saved_step() const { return saved_.step; }
  int attempts() const { return attempts_; }
  const std::vector<std::string>& notices() const { return notices_; }

 private:
  void require(bool holds, const char* flaw) {
    if (!holds && flaw_.empty()) flaw_ = flaw;
  }
  Instant within(double from_s, double to_s) {
    return now_ + seconds(random_.uniform(from_s, to_s));
  }
  Instant recovered_at() const { return faults_end_ + seconds(300); }

  void tick() {
    now_ = now_ + kTick;
    if (!job_ && now_ >= outage_ends_) launch();
    write_off_lost_copies();
    const uint32_t owed = furthest_step(false);
    has_no_disk_ = false;
    for (Agent& agent : agents_) serve(agent);
    for (Agent& agent : agents_) {
      for (auto& [instance, child] : agent.children) run_node(agent, child);
    }
    if (job_) supervise();
    require(furthest_step(true) >= owed || has_no_disk_, "needless rollback");
    check_freshness_and_progress();
  }

  // ---- Faults

  Agent& add_random_machine() {
    Agent& agent = add_machine(agents_.size() % 3 != 1);
    agent.status.slots = random_.chance(0.3) ? 2 : 1;
    agent.is_standby = has_standbys_ && !agent.is_remote;
    last_fault_ = std::max(last_fault_, now_);
    return agent;
  }

  enum Fault : uint8_t {
    kOutage,
    kSplit,
    kCut,
    kDisk,
    kProcess,
    kStop,
    kLeave,
    kReboot,
    kLoss,
    kPreemption,
    kKinds
  };
  bool strikes(Fault fault) {
    if (!random_.chance(rates_[fault])) return false;
    if (stop_) stop_->has_good_member = false;
    return true;
  }

  // Around each of the limits, or between them.
  Duration random_span() {
    constexpr Duration kLimits[] = {Roster::kOutage, Roster::kSuspension, kSilence, kInterval,
                                    kPatience};
    const Duration limit = kLimits[random_.below(machines_fail_ ? std::size(kLimits) : 3)];
    return seconds(limit.seconds() * random_.uniform(0.7, 1.4));
  }

  void cut(Agent& agent, Instant until) {
    agent.cut_until = std::max(agent.cut_until, until);
    last_fault_ = std::max(last_fault_, until);
    if (!job_ || random_.chance(0.5)) agent.channel = 0;
  }

  void inject_faults() {
    const auto victim = std::next(agents_.begin(), static_cast<int>(random_.below(agents_.size())));
    if (strikes(kOutage) && (machines_fail_ || (step_ > 0 && now_ > outage_ends_ + seconds(10)))) {
      outage_ends_ = std::max(outage_ends_, now_ + seconds(2) + random_span());
      if (random_.chance(0.5)) lose_launcher();
      if (!job_ && machines_fail_ && random_.chance(0.3)) continue_from_copy_of(*victim);
      for (Agent& agent : agents_) cut(agent, outage_ends_ + seconds(random_.uniform(0, 3)));
    }
    if (random_.chance(0.002)) add_random_machine();
    if (!machines_fail_) return;
    if (strikes(kSplit)) split_sites(random_span());
    if (strikes(kCut)) cut(*victim, now_ + random_span() + random_span());
    if (strikes(kDisk)) victim->disk_hangs_until = within(0, 400);
    for (auto& [instance, child] : victim->children) harm(*victim, child);
    const bool is_last_fault = now_ + seconds(1) > faults_end_;  // which nothing else can mask
    if ((is_last_fault ? random_.chance(0.3) : strikes(kStop)) && job_ && !stop_) {
      stopped_attempt_ = attempt_.id;
      job_->on_signal(SIGTERM, now_);
      // The nodes may choose a collector whose agent has not noticed its outage yet.
      stop_ = {now_, std::ranges::any_of(agents_, [&](auto& agent) { return is_good(agent); }) &&
                         std::ranges::none_of(agents_, [&](auto& agent) {
                           return agent.store && !reaches_launcher(agent);
                         })};
    }
    if (strikes(kLeave) && !victim->policy.is_leaving()) {
      victim->policy.leave();
      add_random_machine();
    } else if (strikes(kReboot)) {
      reboot(*victim);
    } else if (strikes(kPreemption) && random_.chance(0.3)) {
      agents_.remove_if([](const Agent& agent) { return agent.is_remote; });
      add_random_machine();
    } else if (strikes(kLoss)) {
      destroy(*victim);
      add_random_machine();
    }
  }

  void harm(Agent& agent, Child& child) {
    if (!child.state.running || !strikes(kProcess)) return;
    if (random_.chance(0.3)) {
      child.frozen_until = within(0, 40);
    } else {
      end(agent, child);
      if (random_.chance(0.5) && !std::exchange(agent.has_crashed, true))
        child.state.exit_code = 128 + SIGSEGV;
    }
    last_fault_ = std::max({last_fault_, now_, child.frozen_until});
  }

  void lose_launcher() {
    job_.reset();
    stop_.reset();
    offered_ = 0;
    for (Agent& agent : agents_) agent.channel = 0;
    last_fault_ = std::max(last_fault_, now_);
  }

  // The launcher's disk is gone, and the copy may be from before any number of changes.
  void continue_from_copy_of(const Agent& successor) {
    if (forgotten_.id == 0) forgotten_ = attempt_;
    attempt_ = successor.copy;
    saved_ = successor.checkpoint;
    published_.clear();
    for (const SavedAttempt::Process& p : attempt_.processes) newest_[p.node] = p.instance;
    for (Agent& agent : agents_) {
      agent.has_new_checkpoint = true;
      agent.policy.on_new_launcher();
      // It cannot wait for a machine of which it knows nothing.
      const bool is_known = std::ranges::contains(attempt_.processes, agent.status.machine,
                                                  &SavedAttempt::Process::machine);
      if (!is_known) write_off(agent);
    }
  }

  // ---- Agents

  bool reaches_launcher(const Agent& agent) const { return job_ && now_ >= agent.cut_until; }

  void serve(Agent& agent) {
    const MachineId id = agent.status.machine;
    const bool is_open = job_ && agent.channel != 0 && roster().has(id);
    if (agent.policy.is_attached() && (!is_open || now_ - agent.last_contact > seconds(15))) {
      agent.policy.on_detached(now_);
      agent.channel = 0;
      agent.store.reset();
    }
    if (reaches_launcher(agent)) {
      if (agent.channel != 0 && random_.chance(0.8)) receive_orders(agent);
      if (agent.channel == 0) {
        agent.channel = ++counter_;
        agent.last_status.clear();
        agent.policy.on_attached(kPatience);
      }
      agent.last_contact = now_;
    }
    consult_policy(agent);
    if (is_open && (reaches_launcher(agent) || sabotage_ == Sabotage::hidden_outages))
      roster().on_heard(id, now_);
    if (!reaches_launcher(agent)) return agent.uploaded_at.reset();
    upload(agent);
    send_status(agent);
  }

  void receive_orders(Agent& agent) {
    Orders orders = roster().orders_for(agent.status.machine);
    for (Orders::Process& p : orders.processes) {
      if (sabotage_ == Sabotage::hidden_stops) p.signal = 0;
    }
    agent.policy.on_orders(std::move(orders));
    agent.copy = attempt_;
  }

  static std::vector<ProcessState> states_of(const Agent& agent) {
    return agent.children | std::views::values | std::views::transform(&Child::state) |
           std::ranges::to<std::vector>();
  }

  void consult_policy(Agent& agent) {
    const auto actions = agent.policy.update(states_of(agent), true, now_);
    for (const uint64_t instance : actions.forget) {
      if (sabotage_ != Sabotage::unlisted_survive) agent.children.erase(instance);
    }
    if (agent.policy.has_abandoned()) agent.store.reset();
    if (actions.orders) publish(agent, *actions.orders);
    for (const Orders::Process& news : actions.processes) {
      if (!news.startup.empty()) start(agent, news);
      Child& child = agent.children.at(news.instance);
      if (news.request != 0) child.request = static_cast<Request>(news.request);
      if (news.signal != 0) child.request = Request::end_job;
      if (news.kill && end(agent, child)) child.state.killed_by_supervisor = true;
    }
    if (!actions.orders) return;
    for (const auto& [instance, child] : agent.children) {
      require(!child.state.running || newest_[child.state.node] == instance,
              "two processes of a node");
    }
    require(agent.children.size() <= agent.status.slots || sabotage_ == Sabotage::unlisted_survive,
            "too many nodes");
  }

  void publish(Agent& agent, const Orders& orders) {
    agent.store = orders;
    const Membership& members = orders.membership;
    const std::string text = members.generation == Generation{0} ? "" : encode_as_text(members);
    const std::pair key(orders.attempt, members.generation);
    require(published_.emplace(key, text).first->second == text, "two memberships");
    for (const Orders::Peer& peer : orders.peers) {
      if (peer.channel != 0 && random_.chance(0.5))
        probed_.emplace(agent.status.machine, peer.machine);
    }
  }

  void start(Agent& agent, const Orders::Process& orders) {
    const StartupMessage startup = decode_startup_message(Bytes::copy_of(orders.startup));
    agent.children[orders.instance] = {
        {.node = startup.place.self.value, .instance = orders.instance, .pid = 1, .running = true},
        agent.store->attempt,
        startup.flags.resume.epoch,
        now_ + seconds(70)};
  }

  void upload(Agent& agent) {
    if (!agent.is_uploading()) return;
    if (!agent.uploaded_at) agent.uploaded_at = within(0, kSaving.seconds() / 2);
    if (agent.has_new_checkpoint) offered_ = std::max(offered_, agent.checkpoint.step);
    if (now_ < *agent.uploaded_at) return;
    agent.uploaded_at.reset();
    uploaded_.merge(std::exchange(agent.results, {}));
    if (std::exchange(agent.has_new_checkpoint, false) && agent.checkpoint.step > saved_.step) {
      saved_ = agent.checkpoint;
      ++saved_number_;
    }
  }

  static bool is_reachable(MachineId machine) { return machine % 3 == 0; }

  void send_status(Agent& agent) {
    Status status = agent.status;
    if (sabotage_ == Sabotage::hidden_slots) status.slots = 1;
    status.is_leaving = agent.policy.is_leaving();
    status.is_uploading = (agent.is_uploading() || agent.policy.has_abandoned()) &&
                          sabotage_ != Sabotage::hidden_uploads;
    status.processes = states_of(agent);
    std::erase_if(status.processes, [&](auto& p) { return agent.policy.is_abandoned(p.instance); });
    for (const Agent& other : agents_) {
      const MachineId peer = other.status.machine;
      if (probed_.contains({status.machine, peer}) || sabotage_ == Sabotage::forged_probes)
        status.probes.push_back({peer, is_reachable(peer)});
    }
    const std::string text = as_text(encode_message(status));
    if (std::exchange(agent.last_status, text) != text)
      roster().on_status(status, agent.channel, {}, 0, now_);
  }

  // ---- Nodes

  struct Peer {
    Agent* agent;
    Child* child;
  };

  bool are_linked(const Agent& a, const Agent& b) const {
    if (&a == &b) return true;
    if (is_relayed_) return job_ && now_ > std::max(a.cut_until, b.cut_until) + seconds(1);
    return a.is_remote == b.is_remote || now_ >= split_ends_;
  }

  // The processes that answer this one, including itself.
  std::vector<Peer> peers_of(const Agent& own, const Child& self) {
    std::vector<Peer> peers;
    for (Agent& agent : agents_) {
      for (auto& [instance, child] : agent.children) {
        if (child.is_at_work() && child.attempt == self.attempt && are_linked(own, agent))
          peers.push_back({&agent, &child});
      }
    }
    return peers;
  }

  // Those that are members, by seniority.
  static std::vector<Peer> members_among(const std::vector<Peer>& peers, const Membership& known) {
    std::vector<Peer> members;
    for (const Member& member : known.members) {
      for (const Peer& peer : peers) {
        if (peer.child->state.instance == member.instance) members.push_back(peer);
      }
    }
    return members;
  }

  // Without an outcome it is killed. Returns whether it was running.
  bool end(Agent& agent, Child& child, std::optional<NodeOutcome> outcome = {}) {
    if (sabotage_ == Sabotage::immortal_nodes || !std::exchange(child.state.running, false))
      return false;
    child.state.suspended = false;
    child.state.exit_code = outcome ? outcome->status : 128 + SIGKILL;
    child.state.report.outcome = outcome;
    agent.results.insert(child.state.instance);
    return true;
  }

  void run_node(Agent& agent, Child& child) {
    NodeReport& report = child.state.report;
    child.state.suspended = child.state.running && now_ < child.frozen_until;
    if (!child.state.running || child.state.suspended) return;
    if (agent.is_broken) {
      end(agent, child);
      child.state.exit_code = 1;
      return;
    }
    report.joined = report.can_found = report.prepared = true;
    report.finishing = child.finishes_at.has_value();
    if (report.finishing && now_ >= *child.finishes_at) end(agent, child, child.outcome);
    if (report.finishing) return replace_leader_at_the_end(agent, child);

    const std::vector<Peer> peers = peers_of(agent, child);
    learn_membership(agent, child, peers);
    const std::vector<Peer> members = members_among(peers, child.known);
    if (!child.is_in(child.known)) {
      if (child.loads_at) end(agent, child, {{kFencedStatus}});
      if (child.request != Request{}) end(agent, child, {{kLeftStatus}});
      const bool waits_in_vain = members.empty() && machines_fail_ && now_ >= child.gives_up_at;
      if (waits_in_vain) end(agent, child, {{kRetryStatus, ErrorCode::unavailable}});
    } else {
      load_model(agent, child, members);
      if (child.request != Request{} && child.state.running) obey_request(agent, child, members);
      const bool leads = members.size() == child.known.nodes() && members[0].child == &child;
      if (leads && child.is_at_work()) train(members);
    }
    if (child.is_at_work() && agent.store && agent.channel != 0 && reaches_launcher(agent))
      propose(*agent.store, child, peers);
  }

  // The successor knows that the results have been written, and does not write them again.
  void replace_leader_at_the_end(const Agent& agent, const Child& child) {
    Membership next = child.known;
    if (!child.state.running || child.outcome.status != kDoneStatus || next.nodes() < 2 ||
        next.members[1].instance != child.state.instance || !agent.store || agent.channel == 0 ||
        !reaches_launcher(agent) || agent.store->membership.generation != next.generation)
      return;
    if (std::ranges::any_of(agents_, [&](auto& a) { return a.status.machine == results_at_; }))
      return;
    next.members.erase(next.members.begin());
    ++next.generation.value;
    roster().on_proposal({child.attempt, child.known.generation, next}, now_);
    keep_attempt();
  }

  static void learn_membership(const Agent& agent, Child& child, const std::vector<Peer>& peers) {
    const auto learn = [&](const Membership& other) {
      if (other.generation > child.known.generation) child.known = other;
    };
    if (agent.store && agent.store->attempt == child.attempt) learn(agent.store->membership);
    for (const Peer& peer : peers) learn(peer.child->known);
  }

  static bool has_model(const Peer& peer) { return peer.child->step.has_value(); }

  void load_model(Agent& agent, Child& child, const std::vector<Peer>& members) {
    if (child.step) return;
    if (!child.loads_at) child.loads_at = within(0, 8);
    const auto donor = std::ranges::find_if(members, has_model);
    if (child.known.generation == Generation{1}) {
      child.step = donor == members.end() ? child.resumes_at : donor->child->step;
    } else if (donor != members.end()) {
      if (now_ >= *child.loads_at) child.step = donor->child->step;
    } else if (members.size() == child.known.nodes()) {
      end(agent, child, {{kRetryStatus, ErrorCode::state_lost}});
    }
    child.state.report.advanced = child.step.has_value();
  }

  void obey_request(Agent& agent, Child& child, const std::vector<Peer>& members) {
    const bool goes_on_elsewhere = std::ranges::any_of(members, [&](const Peer& peer) {
      const bool has_launcher = peer.agent->store && sabotage_ != Sabotage::leader_collects;
      return peer.child != &child && has_model(peer) &&
             (child.request == Request::leave_now || has_launcher);
    });
    if (child.request != Request::end_job && (goes_on_elsewhere || !child.step)) {
      end(agent, child, {{child.request == Request::leave_now ? kLeftStatus : kFencedStatus}});
      return;
    }
    const auto could_go_on = [&](const Peer& peer) {
      return peer.agent != &agent && is_good(*peer.agent);
    };
    // Members that the launcher has given up save, even if they return together.
    const bool is_wanted =
        child.attempt != stopped_attempt_ && child.attempt == attempt_.id && !has_given_up_;
    require(!is_wanted || std::ranges::none_of(members, could_go_on), "needless stop");
    // A stop first waits a moment for the removal of members that have failed.
    const bool is_whole = members.size() == child.known.nodes();
    if (!is_whole && random_.chance(0.7)) return;
    finish(members, is_whole ? NodeOutcome{kStoppedEarlyStatus}
                             : NodeOutcome{kRetryStatus, ErrorCode::cut_off});
  }

  void train(const std::vector<Peer>& members) {
    const auto holder = std::ranges::find_if(members, has_model);
    if (holder == members.end()) return;
    if (holder->child->known.generation > forgotten_.membership.generation) forgotten_ = {};
    const uint32_t step = *holder->child->step + 1;
    if (holder->child->attempt >= attempt_.id) step_ = step, last_step_at_ = now_;
    for (const Peer& peer : members) {
      if (has_model(peer)) peer.child->step = step;
    }
    if (step % (kInterval.ns / kTick.ns) == 0) save(members);
    if (now_ < work_ends_ || !std::ranges::all_of(members, has_model)) return;
    if (work_ends_ == recovered_at()) {
      uint32_t slots = 0;
      for (const Agent& agent : agents_) slots += agent.is_broken ? 0 : agent.status.slots;
      require(members.size() == std::min(slots, kMaxNodes), "idle machine");
      require(slots >= kMaxNodes || std::ranges::none_of(agents_, &Agent::is_broken),
              "broken machine kept");
    }
    finish(members, {kDoneStatus});
  }

  // Returns false if no disk works.
  bool save(std::vector<Peer> members) {
    std::erase_if(members, std::not_fn(has_model));
    const auto hangs = [this](const Peer& peer) { return now_ < peer.agent->disk_hangs_until; };
    if (sabotage_ != Sabotage::hung_disk_collects) std::erase_if(members, hangs);
    if (sabotage_ != Sabotage::leader_collects)
      std::ranges::stable_partition(members, [](auto& p) { return p.agent->store.has_value(); });
    if (members.empty() || hangs(members[0])) return false;
    Agent& collector = *members[0].agent;
    if (*members[0].child->step <= collector.checkpoint.step) return true;
    collector.checkpoint = {*members[0].child->step, now_};
    collector.has_new_checkpoint = true;
    collector.is_written_off = members[0].child->is_written_off;
    return true;
  }

  void finish(const std::vector<Peer>& members, NodeOutcome outcome) {
    has_no_disk_ = !save(members);
    if (has_no_disk_) outcome = {kRetryStatus, ErrorCode::unavailable};
    // The members of an attempt that was given up may finish too, but their results do not count.
    if (outcome.status == kDoneStatus && members[0].child->attempt >= attempt_.id) {
      writer_of_results_ = members[0].child->state.instance;
      results_at_ = members[0].agent->status.machine;
    }
    for (const Peer& peer : members) {
      peer.child->outcome = outcome;
      peer.child->finishes_at = within(0, outcome.status == kDoneStatus ? 40 : 4);
      if (peer.child->attempt == attempt_.id)
        has_saved_last_step_ = outcome.status == kStoppedEarlyStatus;
    }
  }

  // Any member may propose, without a majority.
  void propose(const Orders& store, const Child& proposer, const std::vector<Peer>& peers) {
    const Membership& known = proposer.known;
    const Generation stored = store.membership.generation;
    const auto& started = store.membership.members;
    const bool founds =
        known.nodes() == 0 && !started.empty() && started[0].node.value == proposer.state.node;
    if (store.attempt != proposer.attempt || !(founds || proposer.is_in(known))) return;
    Membership next{Generation{known.generation.value + 1}};
    for (const Peer& peer : members_among(peers, known))
      next.members.push_back(peer.child->as_member());
    // A standby that has begun the job is dismissed once the others have the model.
    const auto can_go_on = [](const Peer& p) { return !p.agent->is_standby && has_model(p); };
    for (const Peer& peer : peers) {
      if (peer.agent->is_standby && now_ < faults_end_ &&
          std::ranges::any_of(members_among(peers, known), can_go_on))
        std::erase_if(next.members,
                      [&](auto& m) { return m.instance == peer.child->state.instance; });
    }
    const bool has_lost_member = next.nodes() < known.nodes();
    for (const auto& [agent, child] : peers) {
      const NodeId node{child->state.node};
      const bool is_wanted = founds || !agent->is_standby || now_ >= faults_end_;
      if (is_wanted && !child->loads_at && !has_lost_member && !next.has(node))
        next.members.push_back(child->as_member());
    }
    if (stored < known.generation &&
        sabotage_ != Sabotage::membership_not_saved) {  // it restores it
      next = {Generation{known.generation.value + 500}, known.members};
      if (roster().membership().generation >= known.generation) return;
    } else if (founds ? next.nodes() < started.size() : next.nodes() == known.nodes()) {
      return;
    }
    roster().on_proposal({proposer.attempt, stored, next}, now_);
    keep_attempt();
  }

  // ---- The launcher

  Roster& roster() { return job_->roster(); }

  uint64_t new_attempt_id() const override { return ++counter_; }
  StartupMessage startup_of_attempt(const Flags& flags) const override {
    return {.flags = flags, .user_program = !options_.command.empty()};
  }
  StartupMessage startup_of_process(const NodePlace& place, uint32_t) const override {
    StartupMessage startup = job_->roster().common_startup();
    startup.place = place;
    startup.place.instance = newest_[place.self.value] = ++counter_;
    return startup;
  }
  ResumeFlags checkpoint_since(uint32_t number) const override {
    if (saved_.step == 0 || saved_number_ < number) return {};
    if (sabotage_ == Sabotage::hidden_checkpoints && number > 0) return {};
    return {.path = "checkpoint", .epoch = saved_.step, .number = saved_number_};
  }
  bool lacks_checkpoint() const override { return offered_ > saved_.step; }
  bool lacks_summary() const override {
    return !uploaded_.contains(writer_of_results_) && sabotage_ != Sabotage::any_summary_counts;
  }
  std::optional<double> age_of_checkpoint() const override {
    if (sabotage_ == Sabotage::every_checkpoint_is_fresh) return 0;
    if (saved_.step == 0 || sabotage_ == Sabotage::no_checkpoint_is_fresh) return std::nullopt;
    return (now_ - saved_.made_at).seconds();
  }
  std::string misplaced_result() const override { return ""; }
  HostsState hosts(bool) const override { return {}; }

  void launch() {
    launched_at_ = now_;
    began_at_ = attempt_.id == 0 ? now_ : Instant{};
    job_.emplace(config_, options_, static_cast<JobInputs&>(*this),
                 Job::Start{{.run_folder = "run", .resume = checkpoint_since(0)},
                            attempt_,
                            attempt_.id != 0,
                            saved_number_ + 1},
                 now_);
  }

  void keep_attempt() {
    attempt_ = roster().to_save();
    if (sabotage_ == Sabotage::membership_not_saved) attempt_.membership = {};
  }

  void supervise() {
    const Job::Effects effects = job_->update(now_);
    notices_.append_range(effects.notices);
    has_given_up_ = !effects.has_begun_attempt && (has_given_up_ || !effects.given_up.empty());
    if (effects.has_begun_attempt) check_begin();
    keep_attempt();
    for (const auto& dismissal : roster().take_dismissals()) {
      agents_.remove_if([&](const Agent& agent) {
        if (agent.status.machine != dismissal.first) return false;
        require(agent.is_broken || (agent.policy.is_leaving() && !agent.is_uploading()),
                "dismissed early");
        return true;
      });
    }
    check_roster();
    require(!stop_ || now_ - stop_->at <= kPatience + kSilence + kSaving, "a stop hangs");
    if (effects.exit_code) on_exit(*effects.exit_code);
  }

  // The user resumes at once.
  void on_exit(int code) {
    is_done_ = code == kDoneStatus;
    const bool has_results = uploaded_.contains(writer_of_results_);
    require(!is_done_ || (has_results && !lacks_checkpoint()), "early results");
    // A stop may have reached the nodes just before its launcher was lost.
    const bool was_asked = stop_ || stopped_attempt_ == attempt_.id;
    require(is_done_ || was_asked || (machines_fail_ && code != kStoppedEarlyStatus),
            "needless exit");
    if (stop_ && stop_->has_good_member && has_saved_last_step_)
      require(saved_.step >= step_, "a stop loses work");
    if (roster().processes().empty()) {
      attempt_ = {};
      // The user knows of the end, and decides whether to wait for machines that are away.
      for (Agent& agent : agents_) write_off(agent);
    }
    lose_launcher();
  }

  // ---- The oracle

  // Whether the launcher has waited long enough for this step. It cannot know of the work since it
  // last heard the machine, or another with the model.
  bool is_overdue(const Agent& agent, uint32_t step) const {
    const Duration away = now_ - std::max(agent.last_contact, model_heard_at_) + seconds(3);
    const Duration steps{kTick.ns * (int64_t{step} - saved_.step)};
    const Duration work = std::min(steps, now_ - saved_.made_at) - away;
    return away >= std::clamp(work, kSilence, kPatience);
  }

  static void write_off(Agent& agent) {
    agent.is_written_off = true;
    for (auto& [instance, child] : agent.children) child.is_written_off = true;
  }

  void write_off_lost_copies() {
    for (Agent& agent : agents_) {
      const bool is_back = agent.channel != 0 && reaches_launcher(agent);
      bool has_member = false;
      for (auto& [instance, child] : agent.children) {
        has_member |= child.attempt == attempt_.id && child.is_in(attempt_.membership);
        child.is_written_off &= !is_back;
        child.is_written_off |= child.finishes_at || is_overdue(agent, child.step.value_or(0)) ||
                                now_ < child.frozen_until || agent.policy.is_leaving();
      }
      if (is_back) {
        agent.is_written_off = false;
      } else if (is_overdue(agent, agent.checkpoint.step) || !has_member ||
                 agent.policy.is_leaving()) {
        agent.is_written_off = true;
      }
    }
  }

  // Of the copies from which the job could go on. It must not lose those that are not written off.
  uint32_t furthest_step(bool with_written_off) const {
    uint32_t step = saved_.step;
    for (const Agent& agent : agents_) {
      if (with_written_off || !agent.is_written_off) step = std::max(step, agent.checkpoint.step);
      for (const auto& [instance, child] : agent.children) {
        const bool is_member =
            child.is_in(attempt_.membership) || child.is_in(forgotten_.membership);
        if (child.state.running && is_member && (with_written_off || !child.is_written_off))
          step = std::max(step, child.step.value_or(0));
      }
    }
    return step;
  }

  void check_begin() {
    ++attempts_;
    began_at_ = now_;
    offered_ = 0;
    has_saved_last_step_ = false;
    const uint32_t step = roster().common_startup().flags.resume.epoch;
    require(step == saved_.step, "begins from an old checkpoint");
    require(step >= furthest_step(false), "needless rollback");
    forgotten_ = {};
  }

  bool is_good(const Agent& agent) const {
    const auto has_model = [&](const Child& c) { return c.is_at_work() && c.step == step_; };
    return reaches_launcher(agent) && agent.store && now_ >= agent.disk_hangs_until &&
           std::ranges::any_of(agent.children | std::views::values, has_model);
  }

  void check_freshness_and_progress() {
    for (Agent& agent : agents_) {
      if (is_good(agent) && last_step_at_ == now_) model_heard_at_ = now_;
      if (!is_good(agent) || last_step_at_ != now_) agent.good_since = now_;
      const Duration limit = kInterval + kInterval + kSilence + kSaving;
      require(now_ - agent.good_since < limit || saved_.step + limit.ns / kTick.ns >= step_,
              "no fresh checkpoint");
    }
    if (now_ >= work_ends_ || stop_ || !job_) last_step_at_ = now_;
    // Lost members may be awaited, but only for as long as their work has taken. A successor must
    // assume that they have worked until it came.
    const Duration wait =
        std::clamp(std::max(last_step_at_, launched_at_) - std::max(saved_.made_at, began_at_),
                   kSilence, kPatience);
    allowed_wait_ = last_step_at_ == now_ ? wait : std::max(allowed_wait_, wait);
    const bool has_machine = std::ranges::any_of(agents_, std::not_fn(&Agent::is_broken));
    require(!has_machine ||
                now_ - std::max(last_step_at_, last_fault_) < allowed_wait_ + kSilence + kStartUp,
            "no progress");
  }

  void check_roster() {
    const std::vector<Member>& members = roster().membership().members;
    if (!members.empty() && job_->has_attempt() && roster().has_results())
      require(uploaded_.contains(members[0].instance), "early results");
    for (const Member& m : members) ever_members_.insert(m.instance);
    if (machines_fail_) return;
    require(ever_members_.size() == members.size(), "member removed");
    if (outage_ends_ != Instant{}) return;  // a silent machine is not probed
    for (const auto& one : attempt_.processes) {
      for (const auto& other : attempt_.processes) {
        const MachineId a = one.machine, b = other.machine;
        const bool out = probed_.contains({a, b}), in = probed_.contains({b, a});
        require(a == b || (out && in) || (out && is_reachable(b)) || (in && is_reachable(a)),
                "unknown route");
      }
    }
  }

  struct Stop {
    Instant at;
    bool has_good_member = false;  // and no fault has come since
  };

  Random random_;
  const Sabotage sabotage_;
  EngineConfig config_;
  LaunchOptions options_{.listen = "7070", .own_nodes = 0};
  bool machines_fail_ = true, is_relayed_ = false, has_standbys_ = false;
  std::array<double, kKinds> rates_{};  // per tick
  Instant now_ = Instant{} + seconds(1000);
  Instant faults_end_ = now_ + seconds(1e6), work_ends_ = faults_end_;
  Instant outage_ends_, split_ends_, last_fault_ = now_, last_step_at_ = now_;
  mutable uint64_t counter_ = 0;
  std::list<Agent> agents_;

  // The launcher, and its disk.
  mutable std::optional<Job> job_;
  Instant launched_at_, began_at_;  // the last attempt, if it was this launcher's
  std::optional<Stop> stop_;
  SavedAttempt attempt_;
  SavedAttempt forgotten_;  // in a takeover from an older copy, until the job goes on
  uint64_t stopped_attempt_ = 0;
  Checkpoint saved_;
  uint32_t saved_number_ = 1, offered_ = 0;
  std::set<uint64_t> uploaded_;
  uint64_t writer_of_results_ = 0;
  MachineId results_at_ = 0;

  uint32_t step_ = 0;
  Duration allowed_wait_;
  Instant model_heard_at_;
  int attempts_ = 0;
  bool is_done_ = false, has_given_up_ = false, has_no_disk_ = false, has_saved_last_step_ = false;
  std::vector<std::string> notices_;
  std::map<std::pair<uint64_t, Generation>, std::string> published_;  // by attempt
  std::set<std::pair<MachineId, MachineId>> probed_;
  mutable std::map<uint32_t, uint64_t> newest_;  // the instance of each node
  std::set<uint64_t> ever_members_;
  std::string flaw_;
};

TEST(Job, It_loses_no_work_under_random_faults_of_machines_channels_and_launcher) {
  for (uint64_t n = 0; n < (test::all_seeds() ? 3000 : 150); ++n) {
    const uint64_t seed = test::first_seed() + n;
    ASSERT_EQ(ModelFleet(seed).sweep(), "") << "HEMIOLA_FIRST_SEED=" << seed;
  }
}

TEST(Job, The_oracle_notices_sabotage) {
  using enum Sabotage;
  for (const auto& [sabotage, flaw] : {std::pair(membership_not_saved, "two memberships"),
                                       {unlisted_survive, "two processes of a node"},
                                       {forged_probes, "unknown route"},
                                       {hidden_outages, "member removed"},
                                       {hidden_uploads, "early results"},
                                       {hidden_stops, "a stop hangs"},
                                       {hidden_slots, "idle machine"},
                                       {immortal_nodes, "no progress"},
                                       {hidden_checkpoints, "begins from an old checkpoint"},
                                       {every_checkpoint_is_fresh, "needless rollback"},
                                       {no_checkpoint_is_fresh, "no progress"},
                                       {leader_collects, "needless stop"},
                                       {leader_collects, "a stop loses work"},
                                       {hung_disk_collects, "no fresh checkpoint"},
                                       {any_summary_counts, "early results"}}) {
    for (uint64_t seed = 0; ModelFleet(seed, sabotage).sweep() != flaw; ++seed)
      ASSERT_LT(seed, 1000u) << flaw;
  }
}

TEST(Job, A_stop_before_the_first_attempt_waits_for_a_checkpoint_that_is_on_its_way) {
  for (const bool is_uploading : {false, true}) {
    ModelFleet fleet(1);
    fleet.config().cluster.min_nodes = 2;
    Agent& agent = fleet.add_machine(true);
    agent.has_new_checkpoint = is_uploading;
    agent.uploaded_at = fleet.now() + seconds(20);
    fleet.run_for(seconds(5));
    fleet.job().on_signal(SIGINT, fleet.now());
    EXPECT_EQ(fleet.job().update(fleet.now()).exit_code.has_value(), !is_uploading);
    fleet.job().on_second_signal();
    EXPECT_EQ(fleet.job().update(fleet.now()).exit_code, kStoppedEarlyStatus);
  }
}

TEST(AgentPolicy, A_member_that_is_no_longer_listed_stops_the_others_only_if_it_was_given_up) {
  for (const bool is_successor : {false, true}) {
    AgentPolicy policy(true, kPatience, {});
    const Membership members{Generation{1}, {{.node = NodeId{0}, .instance = 7}}};
    policy.on_attached(kPatience);
    policy.on_orders({.attempt = 1, .membership = members, .processes = {{7, "startup"}}});
    policy.update({}, false, {});
    if (is_successor) policy.on_new_launcher();
    policy.on_orders({.attempt = 1, .membership = members});
    const auto actions = policy.update(
        {{.instance = 7, .report = {.joined = true, .advanced = true}, .running = true}}, false,
        {});
    EXPECT_EQ(static_cast<Request>(actions.processes.at(0).request),
              is_successor ? Request::launcher_lost : Request::end_job);
  }
}

// Two rented machines train, and a standby waits at the launcher's site.
class RentedMachines : public testing::Test {
 protected:
  RentedMachines() {
    fleet_.run_until([this] { return fleet_.saved_step() > 0; });
    fleet_.add_machine(false).is_standby = true;
  }

  void preempt_all() { fleet_.destroy(first_), fleet_.destroy(second_); }
  Duration time_until_restart() {
    return fleet_.run_until([this] { return fleet_.attempts() == 2 && fleet_.has_stepped(); });
  }

  ModelFleet fleet_{1};
  Agent &first_ = fleet_.add_machine(true), &second_ = fleet_.add_machine(true);
};

TEST_F(RentedMachines, An_outage_that_is_shorter_than_the_unsaved_work_loses_nothing) {
  fleet_.run_for(seconds(70));
  fleet_.split_sites(seconds(60));
  fleet_.run_for(seconds(100));
  EXPECT_EQ(fleet_.attempts(), 1);
  const auto announces_wait = [](const std::string& text) {
    return text.starts_with("vm, vm-2 may still be training, so the job waits up to 7") &&
           text.ends_with("hemiola leave --out run vm vm-2");
  };
  EXPECT_EQ(std::ranges::count_if(fleet_.notices(), announces_wait), 1);
}

TEST_F(RentedMachines,
       If_all_are_preempted_just_after_a_checkpoint_the_standby_begins_in_a_minute) {
  fleet_.run_for(seconds(10));
  preempt_all();
  const Duration pause = time_until_restart();
  EXPECT_GE(pause, kSilence);
  EXPECT_LT(pause, seconds(60));
}

TEST_F(RentedMachines, The_wait_begins_when_the_last_member_that_the_launcher_hears_has_ended) {
  fleet_.cut_off(first_, seconds(70));
  fleet_.run_for(seconds(50));
  fleet_.kill_nodes(second_);
  fleet_.run_for(seconds(60));
  EXPECT_EQ(fleet_.attempts(), 1);
  EXPECT_TRUE(fleet_.has_stepped());
}

TEST_F(RentedMachines, The_job_waits_no_longer_than_its_patience_however_much_is_unsaved) {
  first_.disk_hangs_until = second_.disk_hangs_until = fleet_.now() + seconds(1000);
  fleet_.run_for(seconds(900));
  preempt_all();
  EXPECT_NEAR(time_until_restart().seconds(), kPatience.seconds(), 10);
}

TEST_F(RentedMachines, A_job_that_could_not_begin_again_waits_for_all_its_patience) {
  fleet_.config().cluster.min_nodes = 2;
  fleet_.run_for(seconds(10));
  fleet_.split_sites(kPatience - seconds(10));
  fleet_.run_for(kPatience + kSilence);
  EXPECT_EQ(fleet_.attempts(), 1);
  EXPECT_TRUE(fleet_.has_stepped());
}

TEST_F(RentedMachines, New_agents_on_their_disks_cut_the_wait_short) {
  fleet_.run_for(seconds(70));
  fleet_.reboot(first_), fleet_.reboot(second_);
  EXPECT_LT(time_until_restart(), kSilence);
}

TEST_F(RentedMachines, So_does_the_user_but_not_for_a_machine_that_answers) {
  fleet_.run_for(seconds(70));
  preempt_all();
  fleet_.run_for(seconds(15));
  using enum ControlRequest::What;
  EXPECT_FALSE(fleet_.job().resize({leave, 1, {}, {"vm", "vm-3"}}, fleet_.now()).ok);
  EXPECT_TRUE(fleet_.job().resize({leave, 1, {}, {"vm", "vm-2"}}, fleet_.now()).ok);
  EXPECT_LT(time_until_restart(), seconds(15));
}

TEST_F(RentedMachines, So_does_the_presence_of_all_hosts) {
  fleet_.options() = {.hosts = {"a", "b", "c"}};
  fleet_.run_for(seconds(70));
  preempt_all();
  fleet_.add_machine(true), fleet_.add_machine(true);
  EXPECT_LT(time_until_restart(), kSilence + seconds(15));
}

}  // namespace
}  // namespace hemiola::fleet::model
