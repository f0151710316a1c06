// A job of one worker in the calling thread, without a network. post() completes a call at once.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/node_core.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/state_machine.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {

class SoloPort : public WorkerPort {
 public:
  explicit SoloPort(TableSet& tables) : core_(NodeId{0}) {
    ClusterOptions options;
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
  // Advances only by sleep() and spend().
  Instant now() override { return time_; }
  Instant peek_time() override { return time_; }
  void spend(Duration cost) override { time_ = time_ + cost; }
  void sleep(Duration time) override { time_ = time_ + time; }

  bool started = false;
  std::optional<JobOver> over;

 private:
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
