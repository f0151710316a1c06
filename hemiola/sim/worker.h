// A worker of the simulated job. It runs the same blocking code as a real worker thread, but on a
// fiber (a coroutine with its own stack, fiber.h). The class implements WorkerPort, a worker's
// interface to its node. Through this interface, the worker's code posts *calls* (requests to the
// node's event loop), waits for their completion, and lets the simulator's virtual time pass.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/sim/fiber.h"

namespace hemiola::sim {

// The simulator, which holds all nodes and the virtual clock (world.h).
class World;

// Virtual time stands still while a worker runs. The virtual time that now() and post() cost adds
// up to a *lead*, by which the worker's own time is ahead of the world's clock. The world's clock
// catches up when the worker next blocks, or when now() finds a lead of more than 100 microseconds.
//
// For a worker, the job is also *over* when a change of the set of nodes stops it. Its node then
// starts new Workers.
class Worker final : public WorkerPort {
 public:
  // `index` is its position in World's list of workers. `incarnation` says to which of the node's
  // successive processes it belongs. `main` is the code that the worker runs.
  Worker(World& world, WorkerId id, NodeId node, uint32_t index, uint32_t incarnation,
         const std::function<void(WorkerPort&)>& main);

  WorkerId worker() const override { return id_; }
  void post(Call& call) override;
  void wait(Call& call) override;
  // Costs a little virtual time, as reading a real clock does, so that a busy wait terminates.
  Instant now() override;
  Instant peek_time() override;
  void spend(Duration cost) override;  // simulates a computation that takes this long
  void sleep(Duration time) override;

  NodeId node() const { return node_; }
  // Whether the worker's code has returned, or will never begin because the job is over.
  bool ended() const { return fiber_.finished() || (over_ && !fiber_.started()); }
  // Describes what the worker is doing, for example "worker 3 on node 1 waits for the table since
  // 1.204000 s" during a call to the parameter server. Empty when the worker has ended.
  std::string state() const;

 private:
  friend class World;

  // `ready`: not blocked. The others mean that the worker is blocked in wait(), spend() or sleep().
  enum class State : uint8_t { ready, waiting, spending, sleeping };

  // Leaves the fiber until the world resumes it. Throws JobEnded if the job is over by then.
  void block(State state);
  void throw_if_over() const;
  // Returns the worker's own time, and resets its lead.
  Instant consume_lead();

  World& world_;
  WorkerId id_;
  NodeId node_;
  uint32_t index_;
  uint32_t incarnation_;
  // Varies the duration of spend(). Each worker has its own, so that it does not affect the others.
  Random random_;
  Fiber fiber_;

  State state_ = State::ready;
  Call* waiting_for_ = nullptr;
  Instant since_;  // when it blocked
  int64_t lead_ns_ = 0;
  int64_t last_post_ns_ = 0;  // when its newest call reaches the event loop; strictly increasing
  // A simulated fault can freeze a node for a while, which prolongs a spend() in progress. This is
  // the node's total frozen time when this worker's spend() began or was last prolonged.
  int64_t frozen_ns_ = 0;
  // Increases whenever the worker blocks. The world ignores an event that would resume the worker
  // if it was scheduled under an older value.
  uint32_t turn_ = 0;
  const std::string* over_ = nullptr;  // the reason why the job is over, or null
};

}  // namespace hemiola::sim
