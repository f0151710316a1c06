// Measures how a worker spends its time. It blocks only in its WorkerPort, so a wrapper of the port
// sees all waiting under every scheme. Without a recorder, only sample() works.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "hemiola/cluster/failures/hang_detector.h"
#include "hemiola/control/work_notes.h"
#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/exact_steps.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::runtime {

// Thread safety: belongs to the program's thread.
class MeteredWorker {
 public:
  // `recorder` is null or outlives this. `index` is local to the node. Each step is made to take
  // `slowdown` times as long.
  MeteredWorker(record::NodeRecorder* recorder, size_t index, double slowdown)
      : recorder_(recorder),
        meter_(recorder ? &recorder->meter(index) : nullptr),
        slowdown_(slowdown) {}

  // Returns the previous activity.
  record::Activity switch_to(record::Activity activity);
  // `in_step` counts the step's micro-batches on all nodes.
  void begin_micro_batch(uint64_t step, uint32_t in_step, uint32_t most_at_once);
  // The micro-batches in between count as one step, because a device runs behind its program.
  void begin_overlap() { overlap_ = overlap_.value_or(Overlap{}); }
  void end_overlap();
  bool is_slowed_down() const { return slowdown_ > 1; }
  void add_own_time(OwnWork kind, Duration time) const;
  void set_time_on_device(Duration time) const {
    if (meter_) meter_->set_time_on_device(time);
  }

  // Runs a pause between two steps or epochs, and tells the record how long it took.
  void measure_pause(const std::function<void()>& pause, bool averages = false) const {
    const Instant began = recorder_ ? recorder_->now() : Instant{};
    pause();
    if (recorder_) recorder_->observe_pause(began, averages);
  }

  // For the supervisor and the hang detector.
  void begin_work(WorkNote::Kind kind, uint64_t round = 0, uint64_t index = 0) {
    work.begin(kind, round, index, overlap_.has_value());
    sampled_->kind.store(kind, std::memory_order_relaxed);
  }
  void end_work() { begin_work(WorkNote::Kind::none); }
  void set_loading(bool is_loading) { sampled_->is_loading = is_loading; }

  WorkerSample sample(bool is_writer) const;  // may be called in any thread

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

  // Lasts for one generation.
  class Port final : public WorkerPort {
   public:
    Port(WorkerPort& real, MeteredWorker& worker) : real_(real), worker_(worker) {}

    // Earlier calls, and those after stop_measuring(), come from another thread (worker_slot.h).
    // `row_reads` returns this generation's totals. Rotated partitions have no keys to record.
    void start_measuring(std::function<record::ProcessUsage()> row_reads, bool has_keys);
    void stop_measuring() { serves_program_ = is_measuring_ = false; }

    WorkerId worker() const override { return real_.worker(); }
    void post(Call& call) override;
    void wait(Call& call) override;
    Instant now() override { return real_.now(); }
    Instant peek_time() override { return real_.peek_time(); }
    void spend(Duration cost) override { real_.spend(cost); }
    void sleep(Duration time) override { real_.sleep(time); }
    void note_step(size_t examples) override;  // a step or micro-batch of that size has ended

   private:
    // Charges a random fetched row, so that the report can name those that cause the most waiting.
    void attribute_wait_to_row(const Call& call, Duration blocked);
    void measure_wait(Call& call);
    void slow_down();

    WorkerPort& real_;
    MeteredWorker& worker_;
    bool serves_program_ = false, is_measuring_ = false, has_keys_ = false;
    std::function<record::ProcessUsage()> row_reads_;
    record::ProcessUsage reported_reads_;  // the totals that the meter has already been given
    Instant next_reads_;
    Duration owed_sleep_;  // slowdown not yet slept; adds up until it is 1 ms
    Random random_{1};     // for attribute_wait_to_row()
  };

  WorkReporter work;  // for the supervisor

 private:
  struct Sampled {
    std::atomic<uint64_t> progress = 0;
    std::atomic<bool> is_in_call = false, is_loading = false;
    std::atomic<WorkNote::Kind> kind = WorkNote::Kind::none;
    std::atomic<record::Activity> activity = record::Activity::paused;

    // Only one thread writes, so this needs no locked instruction.
    void advance() { progress.store(progress + 1, std::memory_order_relaxed); }
  };

  struct Overlap {
    size_t examples = 0, micro_batches = 0;
  };

  std::optional<Overlap> overlap_;
  std::shared_ptr<Sampled> sampled_ = std::make_shared<Sampled>();
  record::NodeRecorder* const recorder_;
  record::WorkerMeter* const meter_;
  const double slowdown_;
  uint64_t last_step_ = 0;  // the `step` of the last begin_micro_batch()
};

}  // namespace hemiola::runtime
