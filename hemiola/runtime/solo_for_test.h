// For tests: a job of one node and one worker (training thread). It runs in the calling thread,
// without a real or simulated network. SoloPort::post() handles a request of the worker completely
// before it returns.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/check.h"
#include "hemiola/core/node_core.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::runtime {

// A WorkerPort is a worker's interface to its node. Through it the worker posts calls (requests) to
// the node's state machines, such as the one that manages the job's set of nodes (`cluster`) and
// the one that serves the matrices of parameters (`table`).
class SoloPort : public WorkerPort {
 public:
  explicit SoloPort(TableSet& tables) : core_(NodeId{0}) {
    ClusterOptions options;
    // The network addresses of this node and of node 0 are placeholders, as nothing connects.
    options.address = options.rendezvous = "none";
    core_.add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(options));
    core_.add(StateMachineId::table, std::make_unique<TableStateMachine>(tables));
    // A timer event with the tag 0 starts the cluster's state machine.
    handle(TimerFired{StateMachineId::cluster, 0});
    HEMIOLA_CHECK(started);
  }

  WorkerId worker() const override { return WorkerId{0}; }
  void post(Call& call) override {
    call.worker = worker();
    if (!over) handle(CallPosted{&call});
  }
  void wait(Call& call) override {
    if (over && !call.done) throw JobEnded(over->reason);
    HEMIOLA_CHECK(call.done);
    if (!call.error.empty()) throw Error(call.error);
  }
  // Time is simulated: it advances only by sleep() and by spend(), with which the worker declares
  // how long a computation takes.
  Instant now() override { return time_; }
  Instant peek_time() override { return time_; }
  void spend(Duration cost) override { time_ = time_ + cost; }
  void sleep(Duration time) override { time_ = time_ + time; }

  // Whether the job has started, and how it has ended.
  bool started = false;
  std::optional<JobOver> over;

 private:
  // Gives the event to the node's state machines, and acts on their output: completed calls, and
  // notices that the job has started or ended.
  void handle(Event event) {
    Outbox out;
    core_.on(std::move(event), time_, out);
    for (Call* call : out.completions) call->done = 1;
    for (const Notice& notice : out.notices) {
      if (std::holds_alternative<JobStarted>(notice)) started = true;
      if (const auto* end = std::get_if<JobOver>(&notice)) over = *end;
    }
  }

  NodeCore core_;
  Instant time_;
};

}  // namespace hemiola::runtime
