// The interface through which a worker (a training thread) talks to the state machines that
// implement its node's protocols (core/state_machine.h).
//
// Training code is easiest to write with blocking calls, but state machines never block. A worker
// therefore posts a Call (a request to one state machine, with room for the answer) and waits for
// it through a WorkerPort. On a real network (net/) the worker is a thread, and in the simulator
// (sim/) it is a fiber, so the same training code runs in real and in virtual time.
#pragma once

#include "hemiola/core/state_machine.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Thread safety: only its own worker may use it.
class WorkerPort {
 public:
  virtual ~WorkerPort() = default;

  virtual WorkerId worker() const = 0;

  // Hands the call to the node's event loop and returns. The calls of a worker are handled in
  // order.
  virtual void post(Call& call) = 0;

  // Blocks until the call is done. Throws Error if the call has failed. Throws JobEnded if the job
  // ends or its set of nodes changes first, after which no state machine accesses the call.
  virtual void wait(Call& call) = 0;

  // The current time, which is virtual in the simulator. There, the call itself takes a little
  // virtual time.
  virtual Instant now() = 0;

  // The same time, but the call takes no virtual time. Some code runs a different number of
  // times in each execution of a simulation, such as the display of progress, which depends on the
  // real clock and on whether there is a terminal. Such code must use this, or the simulation would
  // not be reproducible. A port that wraps another one must forward this call, and not use now().
  virtual Instant peek_time() = 0;

  // Declares that a computation takes the time `cost`. The simulator advances the worker's virtual
  // time accordingly. On a real network this does nothing.
  virtual void spend(Duration cost) = 0;

  // Waits for this long, in real or in virtual time, for example before retrying a failed write. If
  // the job ends or its set of nodes changes, it returns early or throws JobEnded.
  virtual void sleep(Duration time) = 0;

  // Reports the end of a training step or of a micro-batch, and its number of examples. This is
  // used only for the performance measurements that the job reports to the user.
  virtual void note_step(size_t /*examples*/) {}

  // Posts the call and waits for it.
  void call(Call& call) {
    post(call);
    wait(call);
  }
};

}  // namespace hemiola
