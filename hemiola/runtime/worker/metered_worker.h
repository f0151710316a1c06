// Connects one worker to its meter (record/worker_meter.h), which measures how it spends its time.
//
// Whenever a worker blocks, it does so in its WorkerPort, the interface through which it posts
// requests (Calls) to its node and waits for them. So a wrapper of that port sees all communication
// and waiting, however the workers synchronise. The rest of the runtime only has to say when the
// worker evaluates or saves the model. The node's recorder collects the measurements for the run's
// performance report. Without a recorder, only sample() works.
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "hemiola/cluster/hang_detector.h"
#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/launch/work_notes.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs the user's training code for this worker.
class MeteredWorker {
 public:
  // `recorder` may be null, and must otherwise outlive this. `index` is the worker's number within
  // its node. Each training step is made to take `slowdown` times as long, to imitate a slow node.
  MeteredWorker(record::NodeRecorder* recorder, size_t index, double slowdown)
      : recorder_(recorder),
        meter_(recorder ? &recorder->meter(index) : nullptr),
        slowdown_(slowdown) {}

  // Charges the worker's time from now on to `activity`, such as evaluating or saving. Returns the
  // previous activity.
  record::Activity switch_to(record::Activity activity);
  // Reports that the worker begins a micro-batch of the job's step number `step`. That step has
  // `in_step` micro-batches on all nodes together.
  void begin_micro_batch(uint64_t step, uint32_t in_step);
  // Reports that the worker has trained on one block, a part of the data that was assigned to it.
  void count_block() const {
    if (meter_) meter_->count_block();
  }

  WorkerSample sample() const;  // may be called in any thread

  // Switches to an activity for as long as it lives.
  class Scope {
   public:
    Scope(MeteredWorker& worker, record::Activity activity)
        : worker_(worker), before_(worker.switch_to(activity)) {}
    ~Scope() { worker_.switch_to(before_); }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    MeteredWorker& worker_;
    const record::Activity before_;
  };

  // The worker's port for one generation, the time between two changes of the set of nodes.
  class Port final : public WorkerPort {
   public:
    Port(WorkerPort& real, MeteredWorker& worker) : real_(real), worker_(worker) {}

    // Only the calls between start_measuring() and stop_measuring() are measured, because earlier
    // and later ones come from another thread (worker_slot.h). `row_reads` returns how many
    // local, cached and fetched rows (vectors of a parameter matrix) the worker has read so far in
    // this generation, and how stale they were. `has_keys` is false if whole partitions of a matrix
    // rotate among the nodes, and then neither reads nor waiting times are recorded for rows.
    void start_measuring(std::function<record::ProcessUsage()> row_reads, bool has_keys);
    void stop_measuring() { serves_program_ = is_measuring_ = false; }

    WorkerId worker() const override { return real_.worker(); }
    void post(Call& call) override;
    void wait(Call& call) override;
    Instant now() override { return real_.now(); }
    // Like now(), but in the simulator the call itself takes no virtual time.
    Instant peek_time() override { return real_.peek_time(); }
    // In the simulator, advances the virtual time by the cost of a computation.
    void spend(Duration cost) override { real_.spend(cost); }
    void sleep(Duration time) override { real_.sleep(time); }
    void note_step(size_t examples) override;  // a step or micro-batch of that size has ended

   private:
    // Charges the time `blocked` to one of the rows that the call has fetched, chosen at random, so
    // that the report can name the rows that cause the most waiting.
    void attribute_wait_to_row(const Call& call, Duration blocked);
    void measure_wait(Call& call);
    void slow_down();  // sleeps to inject the slowdown

    WorkerPort& real_;
    MeteredWorker& worker_;
    bool serves_program_ = false, is_measuring_ = false, has_keys_ = false;
    std::function<record::ProcessUsage()> row_reads_;
    record::ProcessUsage reported_reads_;  // the totals that the meter has already been given
    Instant next_reads_;                   // when row_reads_ is to be called again
    Duration owed_sleep_;                  // slowdown not yet slept; adds up until it is 1 ms
    Random random_{1};                     // for attribute_wait_to_row()
  };

  WorkReporter work;  // for the supervisor

 private:
  struct Sampled {
    std::atomic<uint64_t> progress = 0;
    std::atomic<bool> is_in_call = false;
    std::atomic<record::Activity> activity = record::Activity::paused;

    // Only one thread writes, so this needs no locked instruction.
    void advance() { progress.store(progress + 1, std::memory_order_relaxed); }
  };

  std::shared_ptr<Sampled> sampled_ = std::make_shared<Sampled>();
  record::NodeRecorder* const recorder_;
  record::WorkerMeter* const meter_;
  const double slowdown_;
  uint64_t last_step_ = 0;  // the `step` of the last begin_micro_batch()
};

}  // namespace hemiola::runtime
