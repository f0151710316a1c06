#include "tests/swarm/swarm_watch.h"

#include <cmath>

#include "hemiola/events/summary.h"

namespace hemiola::swarm {
namespace {

class NoticeListener : public StateMachine {
 public:
  NoticeListener(Watch& watch, WatchedProcess& process) : watch_(watch), process_(process) {}
  void on(Event& event, Instant, Outbox&) override {
    if (const auto* notice = std::get_if<Notice>(&event)) watch_.handle_notice(process_, *notice);
  }

 private:
  Watch& watch_;
  WatchedProcess& process_;
};

class RecordingPort : public WorkerPort {
 public:
  RecordingPort(Watch& watch, const WatchedProcess& process, WorkerPort& real)
      : watch_(watch), process_(process), real_(real) {}

  WorkerId worker() const override { return real_.worker(); }
  void post(Call& call) override {
    if (call.target == StateMachineId::cluster)
      record_reported_blocks(static_cast<ClusterCall&>(call));
    real_.post(call);
  }
  void wait(Call& call) override {
    real_.wait(call);
    if (call.target != StateMachineId::cluster) return;
    for (const BlockDone& done : reported_blocks_) watch_.block_reported(process_, pass_, done);
    reported_blocks_.clear();
    auto& posted = static_cast<ClusterCall&>(call);
    if (posted.op != ClusterOp::next_block) return;
    for (const uint32_t block : static_cast<NextBlock&>(posted).blocks) {
      watch_.block_assigned(process_, pass_, block);
    }
  }
  Instant now() override { return real_.now(); }
  Instant peek_time() override { return real_.peek_time(); }
  void spend(Duration cost) override { real_.spend(cost); }
  void sleep(Duration time) override { real_.sleep(time); }

 private:
  void record_reported_blocks(const ClusterCall& call) {
    if (call.op == ClusterOp::next_block) {
      const auto& next = static_cast<const NextBlock&>(call);
      pass_ = next.pass;
      reported_blocks_ = next.done;
    } else if (call.op == ClusterOp::reduce) {
      reported_blocks_ = static_cast<const Reduce&>(call).done;
    }
  }

  Watch& watch_;
  const WatchedProcess& process_;
  WorkerPort& real_;
  uint32_t pass_ = 0;
  std::vector<BlockDone> reported_blocks_;
};

std::string name(const WatchedProcess& process) {
  return "node " + std::to_string(process.node.value) + " (process " +
         std::to_string(process.instance) + ")";
}

}  // namespace

WatchedProcess& Watch::add_process(NodeId node) {
  processes_.push_back(std::make_unique<WatchedProcess>());
  WatchedProcess& process = *processes_.back();
  process.node = node;
  process.instance = processes_.size();
  latest_[node.value] = &process;
  return process;
}

void Watch::reset_history() {
  memberships_.clear();
  done_.clear();
  epoch_end_times_.clear();
}

std::unique_ptr<StateMachine> Watch::make_listener(WatchedProcess& process) {
  return std::make_unique<NoticeListener>(*this, process);
}

void Watch::run(WorkerPort& port, WatchedProcess& process,
                const std::function<void(WorkerPort&)>& main) {
  RecordingPort recording(*this, process, port);
  main(recording);
}

void Watch::report_error(const std::string& text) {
  if (error_.empty()) error_ = text;
}

void Watch::handle_notice(WatchedProcess& process, const Notice& notice) {
  const bool ends = std::holds_alternative<JobOver>(notice);
  if (!ends && process.membership.generation > Generation{0} && on_change_stage) on_change_stage();
  if (const auto* changed = std::get_if<MembershipChanged>(&notice)) {
    if (on_membership) on_membership();
    const uint32_t generation = changed->membership.generation.value;
    const Bytes body = encode(changed->membership);
    const std::vector<std::byte> bytes(body.span().begin(), body.span().end());
    const auto [at, first] = memberships_.try_emplace(generation, bytes);
    if (!first && at->second != bytes) {
      report_error(name(process) + " has a membership for generation " +
                   std::to_string(generation) + " that differs from that of other nodes");
    }
    if (generation <= process.membership.generation.value)
      report_error(name(process) + " went back to an older membership");
    process.membership = changed->membership;
  } else if (const auto* ready = std::get_if<StateReady>(&notice)) {
    rows_lost_ += ready->rows.from_checkpoint + ready->rows.initial;
  } else if (std::holds_alternative<JobStarted>(notice)) {
    process.started = true;
    process.started_under = process.membership.generation;
  } else if (const auto* over = std::get_if<JobOver>(&notice)) {
    process.over = true;
    process.fenced = over->fenced;
    const bool given_up = over->code == ErrorCode::state_lost;
    const bool threw = over->reason.contains("throws because of --throw");
    if ((given_up && !any_member_has_model(process.membership)) ||
        (threw && !over->node_only_failure && !any_other_member_runs())) {
      given_up_ = true;
    } else if (!over->ok && !over->fenced && !(over->node_only_failure && threw) && !finished_) {
      report_error(name(process) + " ended the job: " + over->reason);
    }
    process.left = over->left;
    if (over->left && !process.asked_to_leave)
      report_error(name(process) + " left without being asked to");
    if (over->ok && !over->left && !finished_)
      report_error(name(process) + " ended successfully before the job had finished");
    if (on_over) on_over(process);
  }
}

bool Watch::any_member_has_model(const Membership& membership) const {
  return std::any_of(processes_.begin(), processes_.end(), [&](const auto& process) {
    return process->started && !process->awaits_model && is_member(*process, membership);
  });
}

bool Watch::any_node_exited_for_good() const {
  return std::any_of(latest_.begin(), latest_.end(), [](const auto& at) {
    const WatchedProcess& last = *at.second;
    return last.over && !last.fenced && !last.left;
  });
}

bool Watch::any_trained_process_runs() const {
  return std::any_of(processes_.begin(), processes_.end(), [](const auto& process) {
    return process->started && !process->over && !process->killed_at;
  });
}

// Uses the membership that the throwing node knows. A node that has been removed from it does not
// count, even if it is still running.
bool Watch::any_other_member_runs() const {
  const Membership& membership = latest_process(*throwing_node_).membership;
  return std::any_of(processes_.begin(), processes_.end(), [&](const auto& process) {
    const bool running = process->started && !process->over && !process->killed_at;
    return running && process->node != throwing_node_ && is_member(*process, membership);
  });
}

bool Watch::is_member(const WatchedProcess& process, const Membership& membership) {
  return membership.rank_of(process.node) && membership.has(process.node, process.instance);
}

void Watch::block_reported(const WatchedProcess& process, uint32_t pass, const BlockDone& done) {
  done_[{pass, done.block}] = {&process, process.membership.generation};
}

void Watch::block_assigned(const WatchedProcess& process, uint32_t pass, uint32_t block) {
  const auto at = done_.find({pass, block});
  if (at == done_.end()) return;
  const auto& [by, generation] = at->second;
  // A node with an older membership cannot know that the block is done, and will be removed.
  if (generation > process.membership.generation || !is_member(*by, process.membership)) return;
  report_error("block " + std::to_string(block) + " of pass " + std::to_string(pass) +
               " was assigned to " + name(process) + " although " + name(*by) + " had finished it");
}

void Watch::block_begun(const WatchedProcess& process, uint32_t epoch, uint32_t block) {
  block_assigned(process, epoch, block);
  block_reported(process, epoch, {.block = block});
}

void Watch::on_event(const RunEvent& event) {
  if (const auto* done = std::get_if<EpochFinished>(&event)) check_epoch(done->record);
  if (const auto* result = std::get_if<RunFinished>(&event)) check_result(*result);
}

void Watch::check_epoch(const EpochRecord& record) {
  const std::string label = "epoch " + std::to_string(record.epoch);
  if (record.samples != examples_) {
    report_error(label + " counted " + std::to_string(record.samples) + " examples of " +
                 std::to_string(examples_));
  }
  if (!std::isfinite(record.loss)) report_error(label + " has a loss that is not finite");
  if (record.elapsed < epoch_end_times_[record.epoch - 1])
    report_error(label + " ended before the previous epoch");
  epoch_end_times_[record.epoch] = record.elapsed;
  if (record.epoch == epochs_) loss_ = record.loss;
}

void Watch::check_result(const RunFinished& result) {
  finished_ = true;
  ended_early_ = result.ended_early;
  uint32_t expected = 0;
  for (const EpochRecord& record : result.summary->epochs) {
    if (record.epoch != ++expected)
      report_error("the summary lacks epoch " + std::to_string(expected));
    check_epoch(record);
  }
  if (ended_early_) {
    for (const auto& [node, process] : latest_) {
      if (process->asked_to_leave && !process->left) return;
    }
  }
  if (result.samples != epochs_ * examples_) {
    report_error("the job counted " + std::to_string(result.samples) + " examples of " +
                 std::to_string(epochs_ * examples_));
  }
}

}  // namespace hemiola::swarm
