// A worker's blocking interface to the state machines of its node, in real or in virtual time.
#pragma once

#include "hemiola/core/state_machine.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Thread safety: only its own worker may use it.
class WorkerPort {
 public:
  virtual ~WorkerPort() = default;

  virtual WorkerId worker() const = 0;

  // Does not wait for the answer. The calls of a worker are handled in order.
  virtual void post(Call& call) = 0;

  // Throws Error if the call has failed. Throws JobEnded if the job or the generation ends first,
  // after which no state machine accesses the call.
  virtual void wait(Call& call) = 0;

  // In the simulator, the call itself takes a little virtual time.
  virtual Instant now() = 0;

  // Like now(), but takes no virtual time. Code that runs a varying number of times, such as the
  // display of progress, must use this to keep simulations reproducible. A port that wraps another
  // one must forward this call, and not use now().
  virtual Instant peek_time() = 0;

  // Charges `cost` to the worker's virtual time. It does nothing in a real run.
  virtual void spend(Duration cost) = 0;

  // Returns early or throws JobEnded if the job or the generation ends.
  virtual void sleep(Duration time) = 0;

  // Reports the end of a step or a micro-batch, only for the performance record.
  virtual void note_step(size_t /*examples*/) {}

  void call(Call& call) {
    post(call);
    wait(call);
  }
};

}  // namespace hemiola
