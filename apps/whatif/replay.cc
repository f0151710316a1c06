#include "whatif/replay.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>
#include <stop_token>

#include "hemiola/core/random.h"
#include "hemiola/run.h"

namespace hemiola::whatif {
namespace {

// Orders of magnitude for a socket, and for waking a thread. Costs::overhead scales them.
constexpr double kTypicalSecondsPerMessage = 5e-6, kTypicalHandOverSeconds = 10e-6;

// How real nodes cut a dense model into messages.
constexpr uint32_t kChunkValues = 32 << 10, kWindow = 16;
// These bound the work of a replay.
constexpr uint64_t kSmallestMiniature = 8 << 10, kLargestShrinking = 256;
constexpr double kMessageBudget = 150'000;
constexpr double kMostKeys = 128, kMostRows = 100'000, kLargestDim = 8;

// Counts the steps of all workers, and measures between two of them.
class Stopwatch {
 public:
  Stopwatch(uint64_t first_step, uint64_t last_step) : first_(first_step), last_(last_step) {}

  void add_computing(double seconds) { now_.computing += seconds; }
  void add_bytes(uint64_t bytes) { now_.bytes += static_cast<double>(bytes); }
  void add_step(double time) {
    now_.time = time;
    if (++steps_ == first_) begin_ = now_;
    if (steps_ != last_) return;
    end_ = now_;
    finished_.request_stop();
  }

  std::stop_token finished() const { return finished_.get_token(); }
  // REQUIRES: it has finished.
  Throughput throughput(double examples_per_step, double workers) const {
    const double examples = static_cast<double>(last_ - first_) * examples_per_step;
    const double seconds = end_.time - begin_.time;
    return {
        .examples_per_second = examples / seconds,
        .computing_share = std::min(1.0, (end_.computing - begin_.computing) / seconds / workers),
        .bytes_per_example = (end_.bytes - begin_.bytes) / examples};
  }

 private:
  struct Totals {
    double time = 0, computing = 0, bytes = 0;
  };

  const uint64_t first_, last_;
  uint64_t steps_ = 0;
  Totals now_, begin_, end_;
  std::stop_source finished_;
};

// How long a replay runs, in *cycles*, in each of which the workers exchange their models once.
struct Length {
  uint64_t steps_in_cycle = 0;  // of all workers together
  uint64_t warm_up = 0, measured = 0;
};

// Local steps with fewer micro-batches than workers have shares of very uneven sizes, and their
// steady state would take too long to simulate. So their batch grows to one for each worker.
uint64_t steps_in_batch(const RunProfile& job, const Scheme& scheme, uint64_t workers) {
  return scheme.name == kExact ? job.micro_batches : std::max<uint64_t>(job.micro_batches, workers);
}

Length length_of(const RunProfile& job, const Scheme& scheme, uint64_t workers) {
  const uint64_t period = scheme.period();
  if (scheme.name == kExact) {
    return {job.micro_batches, 4, std::clamp<uint64_t>(256 / workers, 4, 32)};
  }
  // It takes some steps until fast workers are as far ahead as the scheme allows.
  const uint64_t measured_steps = std::clamp<uint64_t>(1024 / workers, 12, 64);
  return {.steps_in_cycle = period * steps_in_batch(job, scheme, workers),
          .warm_up = std::max<uint64_t>(12 / period, 2),
          .measured = std::max<uint64_t>(measured_steps / period, 3)};
}

// The sizes of the model that is simulated in place of the job's.
struct SmallModel {
  size_t dense_values = 0;
  uint64_t rows = 0, dim = 0;
  size_t keys_per_step = 0;
  Simulation::Miniature miniature = {.chunk_values = kChunkValues};
};

// The chunks shrink with the model, so that the number of messages stays the same. If there would
// be more than `most_chunks`, each stands for several real ones, and the window shrinks instead.
void shrink_dense_values(uint64_t values, uint64_t most_chunks, SmallModel& model) {
  const uint64_t shrinking =
      values <= kChunkValues
          ? 1
          : std::min(std::bit_floor(values / kSmallestMiniature), kLargestShrinking);
  Simulation::Miniature& miniature = model.miniature;
  miniature.chunk_values = static_cast<uint32_t>(kChunkValues / shrinking);
  model.dense_values = std::min(values / shrinking, most_chunks * miniature.chunk_values);
  miniature.dense_scale = static_cast<double>(values) / static_cast<double>(model.dense_values);
  const double chunks_in_one = miniature.dense_scale / static_cast<double>(shrinking);
  miniature.window = static_cast<uint32_t>(std::max(std::round(kWindow / chunks_in_one), 2.0));
}

// The table shrinks with the number of keys, so that a step uses the same share of its rows.
void shrink_tables(const TableTraffic& tables, double traffic, SmallModel& model) {
  const double used = std::min(tables.rows_per_step, tables.rows);
  const double keys = std::clamp(std::round(used), 1.0, kMostKeys);
  const double dim = std::clamp(std::round(tables.dim), 1.0, kLargestDim);
  model.keys_per_step = static_cast<size_t>(keys);
  model.rows = static_cast<uint64_t>(std::clamp(tables.rows * keys / used, keys, kMostRows));
  model.dim = static_cast<uint64_t>(dim);
  constexpr double kValuesInKey = 2;
  model.miniature.row_scale =
      traffic * used / keys * (tables.dim + kValuesInKey) / (dim + kValuesInKey);
}

SmallModel small_model_of(const RunProfile& job, const Length& length, uint64_t workers,
                          const Costs& costs) {
  SmallModel model;
  const auto messages_per_chunk =
      static_cast<double>(2 * workers * (length.warm_up + length.measured));
  const auto affordable = static_cast<uint64_t>(kMessageBudget / messages_per_chunk);
  if (job.dense_values > 0) {
    shrink_dense_values(job.dense_values, std::max({affordable, workers, uint64_t{32}}), model);
  }
  if (job.tables.rows_per_step > 0) shrink_tables(job.tables, costs.row_traffic, model);
  return model;
}

// The program of one worker. Its loops end when the stopwatch cancels the simulation.
class ReplayedWorker {
 public:
  ReplayedWorker(Run& run, const SmallModel& model, const NodeSpeed& speed, Stopwatch& stopwatch)
      : run_(run),
        model_(model),
        speed_(speed),
        stopwatch_(stopwatch),
        random_(static_cast<uint64_t>(run.id())),
        values_(model.dense_values, 1.0F) {}

  void take_micro_batches(uint32_t in_batch, SumPrecision precision) {
    ExactSteps exact =
        run_.exact_steps({.tensors = {{"model", values_.size()}},
                          .save = [] { return std::vector<std::span<const std::byte>>(); },
                          .load = [](std::span<const std::byte>) {},
                          .precision = precision,
                          .averaged = {.values = values_}});
    for ([[maybe_unused]] const uint64_t step : exact.steps(UINT32_MAX)) {
      bool has_trained = false;
      for ([[maybe_unused]] const uint32_t micro_batch : exact.micro_batches(in_batch)) {
        compute(next_step_seconds());
        if (exact.contribute({.tensors = {values_}, .examples = 1}))
          stopwatch_.add_step(run_.now());
        has_trained = true;
      }
      if (has_trained || !exact.is_local()) compute(speed_.optimizer_seconds);
    }
  }

  void take_steps() {
    std::optional<Table> table;
    if (model_.rows > 0) table = run_.table("rows", {.rows = model_.rows, .dim = model_.dim});
    if (!values_.empty()) run_.replica("model", values_);
    std::vector<uint64_t> keys(model_.keys_per_step);
    const std::vector<float> updates(keys.size() * model_.dim, 1.0F);
    for (;;) {
      for (uint64_t& key : keys) key = random_.below(model_.rows);
      if (table) table->pull(keys);
      compute(next_step_seconds());
      if (table) table->push(keys, updates);
      if (!values_.empty()) ++values_[0];  // a replica that has not changed is not averaged
      stopwatch_.add_step(run_.now());
      run_.step(1);
    }
  }

 private:
  // Goes through the samples in a random order, so that each is used equally often.
  double next_step_seconds() {
    if (unused_samples_.empty()) {
      unused_samples_ = speed_.variation;
      shuffle(unused_samples_, random_);
    }
    const double sample = unused_samples_.back();
    unused_samples_.pop_back();
    return sample * speed_.step_seconds;
  }

  void compute(double seconds) {
    run_.spend(seconds);
    stopwatch_.add_computing(seconds);
  }

  Run& run_;
  const SmallModel& model_;
  const NodeSpeed& speed_;
  Stopwatch& stopwatch_;
  Random random_;
  std::vector<float> values_;
  std::vector<double> unused_samples_;
};

Config config_of(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                 const Costs& costs) {
  Config config{.name = "replay",
                .nodes = static_cast<int>(machines.nodes.size()),
                .workers = static_cast<int>(job.workers),
                .scheme = scheme.name == kExact ? "" : scheme.name,
                .settings = scheme.settings,
                .writes_files = false,
                .output = {.quiet = true, .log = nullptr}};
  if (scheme.name.starts_with("diloco")) config.settings.push_back("sync.warm_start=0");
  if (job.ends_on_failure) config.settings.push_back("cluster.on_loss=end");
  const Link& link = machines.link;
  config.simulation = {.ns_per_example = 0,
                       .latency = link.latency,
                       .bytes_per_second = link.bytes_per_second > 0 ? link.bytes_per_second
                                                                     : kUnlimitedBytesPerSecond,
                       .seconds_per_message = costs.overhead * kTypicalSecondsPerMessage,
                       .ns_per_byte = costs.overhead * kTypicalNsPerByte,
                       .hand_over_seconds = costs.overhead * kTypicalHandOverSeconds};
  return config;
}

}  // namespace

Throughput replay(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                  const Costs& costs) {
  const uint64_t workers = machines.nodes.size() * job.workers;
  const Length length = length_of(job, scheme, workers);
  const SmallModel model = small_model_of(job, length, workers, costs);
  Stopwatch stopwatch(length.warm_up * length.steps_in_cycle,
                      (length.warm_up + length.measured) * length.steps_in_cycle);
  Config config = config_of(job, scheme, machines, costs);
  config.simulation.miniature = model.miniature;
  config.simulation.on_message = [&](uint64_t bytes) { stopwatch.add_bytes(bytes); };
  config.cancel = stopwatch.finished();
  const auto in_batch = static_cast<uint32_t>(steps_in_batch(job, scheme, workers));
  try {
    simulate(config, [&](Run& run) {
      const NodeSpeed& speed = machines.nodes[static_cast<size_t>(run.id()) / job.workers];
      ReplayedWorker worker(run, model, speed, stopwatch);
      job.micro_batches > 0 ? worker.take_micro_batches(in_batch, job.precision)
                            : worker.take_steps();
    });
  } catch (const Error&) {
    if (!config.cancel.stop_requested()) throw;
  }
  return stopwatch.throughput(job.examples_per_step, static_cast<double>(workers));
}

}  // namespace hemiola::whatif
