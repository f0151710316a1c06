// A simulated worker, which runs the same blocking code as a real one, but on a fiber.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/sim/fiber.h"

namespace hemiola::sim {

class World;

// Virtual time stands still while a worker runs. The costs of now() and post() add up to a *lead*
// over the world's clock, which catches up when the worker blocks or now() finds more than 100
// microseconds. For a worker, the job is also over when a membership change stops it.
// BackgroundWork runs as the worker kNoWorker, which is not stopped.
class Worker final : public WorkerPort {
 public:
  // `index` is its position in the World's list, and `incarnation` identifies its node's process.
  Worker(World& world, WorkerId id, NodeId node, uint32_t index, uint32_t incarnation,
         BackgroundWork main);

  WorkerId worker() const override { return id_; }
  void post(Call& call) override;
  void wait(Call& call) override;
  // Costs a little virtual time, as reading a real clock does, so that a busy wait terminates.
  Instant now() override;
  Instant peek_time() override;
  void spend(Duration cost) override;
  void sleep(Duration time) override;

  NodeId node() const { return node_; }
  // Whether the worker's code has returned, or will never begin because the job is over.
  bool ended() const { return fiber_.finished() || (over_ && !fiber_.started()); }
  // For example "worker 3 on node 1 waits for the table since 1.204000 s"; empty once it has ended.
  std::string state() const;

 private:
  friend class World;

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
  // The node's total frozen time when spend() began, or when a freeze last prolonged it.
  int64_t frozen_ns_ = 0;
  // Grows whenever the worker blocks. Wake-ups that were scheduled earlier are ignored.
  uint32_t turn_ = 0;
  const std::string* over_ = nullptr;  // the reason why the job is over, or null
};

}  // namespace hemiola::sim
