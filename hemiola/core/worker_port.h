// What a worker's blocking code needs from its driver: a thread in net/, a fiber in sim/.
#pragma once

#include "hemiola/core/state_machine.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Thread safety: used by its own worker only.
class WorkerPort {
 public:
  virtual ~WorkerPort() = default;

  virtual WorkerId worker() const = 0;

  // Hands the call to the node's loop and returns. Calls of one worker are handled in order.
  virtual void post(Call& call) = 0;

  // Blocks until the call is done. Throws Error if the call failed, and JobEnded if the job is
  // over first; the machines never touch the call after that.
  virtual void wait(Call& call) = 0;

  // The driver's time; virtual in the simulator.
  virtual Instant now() = 0;

  // Reports that computing took `cost`: the simulator lets virtual time pass, net/ does nothing.
  virtual void spend(Duration cost) = 0;

  // Time passes in both drivers (a stall, a pause between tries).
  virtual void sleep(Duration time) = 0;

  void call(Call& call) {
    post(call);
    wait(call);
  }
};

}  // namespace hemiola
