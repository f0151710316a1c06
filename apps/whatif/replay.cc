#include "whatif/replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <functional>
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
constexpr uint64_t kMinMiniatureValues = 8 << 10, kMaxShrinkFactor = 256;
constexpr uint64_t kMaxMeasuredEpochs = 6, kMaxReplaySteps = 1'000'000;
constexpr double kMessageBudget = 150'000;
constexpr double kMaxKeysPerStep = 128, kMaxMiniatureRows = 100'000, kMaxMiniatureDim = 8;

// The steps of all workers together are divided into a warm-up and a measured part.
struct Length {
  uint64_t warm_up_steps = 0, measured_steps = 0;
  // If this is not 0, the warm-up is one epoch, and the measured part has this many epochs.
  uint64_t measured_epochs = 0;
  uint64_t exchanges = 0;  // about how often each worker exchanges the whole model, in both parts

  int epochs() const { return static_cast<int>(1 + measured_epochs); }
  uint64_t steps_in_epoch(int epoch) const {
    return epoch == 0 ? warm_up_steps : measured_steps / measured_epochs;
  }
};

// Measures the throughput after the warm-up, and then cancels the simulation.
class Stopwatch {
 public:
  explicit Stopwatch(const Length& length) : length_(length) {}

  void add_computing(double seconds) { now_.computing += seconds; }
  void add_bytes(uint64_t bytes) { now_.bytes += static_cast<double>(bytes); }
  void add_step(double time) {
    if (length_.measured_epochs > 0) return;
    if (++steps_ == length_.warm_up_steps) start(time);
    if (steps_ == length_.warm_up_steps + length_.measured_steps) stop(time);
  }
  void end_epoch(int epoch, double time) {
    if (epoch == 0) start(time);
    if (epoch + 1 == length_.epochs()) stop(time);
  }

  std::stop_token finished() const { return finished_.get_token(); }
  // REQUIRES: it has finished.
  Throughput throughput(double examples_per_step, double workers) const {
    const double examples = static_cast<double>(length_.measured_steps) * examples_per_step;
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

  void start(double time) {
    begin_ = now_;
    begin_.time = time;
  }
  void stop(double time) {
    end_ = now_;
    end_.time = time;
    finished_.request_stop();
  }

  const Length length_;
  uint64_t steps_ = 0;
  Totals now_, begin_, end_;
  std::stop_source finished_;
};

// Local steps with fewer micro-batches than workers have shares of very uneven sizes, and their
// steady state would take too long to simulate. So their batch is enlarged to one micro-batch for
// each worker.
uint64_t steps_in_batch(const RunProfile& job, const Scheme& scheme, uint64_t workers) {
  return scheme.name == kExact ? job.micro_batches : std::max<uint64_t>(job.micro_batches, workers);
}

// Both parts are whole *cycles*, in each of which the workers exchange their models once.
Length length_without_epochs(const RunProfile& job, const Scheme& scheme, uint64_t workers) {
  const uint64_t period = scheme.period();
  uint64_t warm_up_cycles = 4, measured_cycles = std::clamp<uint64_t>(256 / workers, 4, 32);
  if (scheme.name != kExact) {
    // It takes some steps until fast workers are as far ahead as the scheme allows.
    warm_up_cycles = std::max<uint64_t>(12 / period, 2);
    measured_cycles = std::max<uint64_t>(std::clamp<uint64_t>(1024 / workers, 12, 64) / period, 3);
  }
  const uint64_t steps_in_cycle = period * steps_in_batch(job, scheme, workers);
  return {.warm_up_steps = warm_up_cycles * steps_in_cycle,
          .measured_steps = measured_cycles * steps_in_cycle,
          .exchanges = warm_up_cycles + measured_cycles};
}

// About as long as `without_epochs`, but in epochs of `steps_in_epoch` steps.
Length length_with_epochs(const Length& without_epochs, uint64_t steps_in_epoch) {
  const uint64_t epochs =
      std::clamp<uint64_t>(without_epochs.measured_steps / steps_in_epoch, 1, kMaxMeasuredEpochs);
  return {.warm_up_steps = without_epochs.warm_up_steps,
          .measured_steps = epochs * steps_in_epoch,
          .measured_epochs = epochs,
          .exchanges = without_epochs.exchanges + 1 + epochs};
}

// The sizes of the model that is simulated in place of the job's.
struct SmallModel {
  size_t dense_values = 0;
  // For compressed exact steps, each gradient is a random part of this. Constants would pack too
  // well.
  std::vector<float> noise = {};
  uint64_t rows = 0, dim = 0;
  size_t keys_per_step = 0;
  Simulation::Miniature miniature = {.chunk_values = kChunkValues};
};

// The chunks shrink with the model, so that the number of messages stays the same. If there would
// be more than `max_chunks`, each stands for several real ones, and the window shrinks instead.
void shrink_dense_values(uint64_t values, uint64_t max_chunks, SmallModel& model) {
  const uint64_t shrink_factor =
      values <= kChunkValues
          ? 1
          : std::min(std::bit_floor(values / kMinMiniatureValues), kMaxShrinkFactor);
  Simulation::Miniature& miniature = model.miniature;
  miniature.chunk_values = static_cast<uint32_t>(kChunkValues / shrink_factor);
  model.dense_values = std::min(values / shrink_factor, max_chunks * miniature.chunk_values);
  miniature.dense_scale = static_cast<double>(values) / static_cast<double>(model.dense_values);
  const double chunks_in_one = miniature.dense_scale / static_cast<double>(shrink_factor);
  miniature.window = static_cast<uint32_t>(std::max(std::round(kWindow / chunks_in_one), 2.0));
}

// The table shrinks with the number of keys, so that a step uses the same share of its rows.
void shrink_tables(const TableTraffic& tables, double traffic, SmallModel& model) {
  const double used = std::min(tables.rows_per_step, tables.rows);
  const double keys = std::clamp(std::round(used), 1.0, kMaxKeysPerStep);
  const double dim = std::clamp(std::round(tables.dim), 1.0, kMaxMiniatureDim);
  model.keys_per_step = static_cast<size_t>(keys);
  model.rows =
      static_cast<uint64_t>(std::clamp(tables.rows * keys / used, keys, kMaxMiniatureRows));
  model.dim = static_cast<uint64_t>(dim);
  constexpr double kValuesInKey = 2;
  model.miniature.row_scale =
      traffic * used / keys * (tables.dim + kValuesInKey) / (dim + kValuesInKey);
}

SmallModel small_model_of(const RunProfile& job, const Length& length, uint64_t workers,
                          const Costs& costs) {
  SmallModel model;
  const auto messages_per_chunk = static_cast<double>(2 * workers * length.exchanges);
  const auto affordable = static_cast<uint64_t>(kMessageBudget / messages_per_chunk);
  if (job.dense_values > 0) {
    shrink_dense_values(job.dense_values, std::max({affordable, workers, uint64_t{32}}), model);
  }
  if (job.tables.rows_per_step > 0) shrink_tables(job.tables, costs.row_traffic, model);
  return model;
}

std::vector<float> noise_for(size_t values) {
  Random random(1);
  std::vector<float> noise(2 * values);
  for (float& value : noise) value = static_cast<float>(random.normal());
  return noise;
}

// The program of one worker. Its loops end when the stopwatch cancels the simulation.
class ReplayedWorker {
 public:
  ReplayedWorker(Run& run, const SmallModel& model, const Length& length, const NodeSpeed& speed,
                 Stopwatch& stopwatch)
      : run_(run),
        model_(model),
        length_(length),
        speed_(speed),
        stopwatch_(stopwatch),
        random_(static_cast<uint64_t>(run.id())),
        values_(model.dense_values, 1.0F) {}

  void take_micro_batches(uint32_t in_batch, SumPrecision precision) {
    ExactSteps exact =
        run_.exact_steps({.tensors = {{"model", values_.size()}},
                          .save = [] { return std::vector<std::span<const std::byte>>(); },
                          .load = [](std::span<const std::byte>) {},
                          .check_every = UINT32_MAX,  // one check would distort so short a run
                          .precision = precision,
                          .averaged = {.values = values_}});
    const auto take_batches = [&](uint64_t count) {
      for ([[maybe_unused]] const uint64_t step : exact.steps(count)) take_batch(exact, in_batch);
    };
    if (length_.measured_epochs == 0) return take_batches(UINT32_MAX);
    for_each_epoch([&](uint64_t steps) { take_batches(steps / in_batch); });
  }

  void take_steps(double steps_per_block) {
    std::optional<Table> table;
    if (model_.rows > 0) table = run_.table("rows", {.rows = model_.rows, .dim = model_.dim});
    if (!values_.empty()) run_.replica("model", values_);
    std::vector<uint64_t> keys(model_.keys_per_step);
    const std::vector<float> updates(keys.size() * model_.dim, 1.0F);
    const auto take_step = [&] {
      for (uint64_t& key : keys) key = random_.below(model_.rows);
      if (table) table->pull(keys);
      compute(next_step_seconds());
      if (table) table->push(keys, updates);
      if (!values_.empty()) change_model();
      stopwatch_.add_step(run_.now());
      run_.step(1);
    };
    if (length_.measured_epochs == 0) {
      // A request for a block takes long if it has to wait behind the model's messages.
      if (steps_per_block > 0) take_blocks(steps_per_block, take_step);
      for (;;) take_step();
    }
    // The job's own blocks may be longer than these epochs, so here each has a single step.
    for_each_epoch([&](uint64_t steps) {
      for ([[maybe_unused]] const Examples block : run_.blocks(steps, 1)) take_step();
    });
  }

 private:
  // There are so many blocks that the stopwatch ends the simulation before they run out.
  void take_blocks(double steps_per_block, const std::function<void()>& take_step) {
    const uint64_t steps = length_.warm_up_steps + length_.measured_steps;
    const auto size =
        static_cast<uint64_t>(std::min(std::round(steps_per_block), static_cast<double>(steps)));
    const uint64_t blocks = 2 * (steps / size + static_cast<uint64_t>(run_.workers()));
    for ([[maybe_unused]] const Examples block : run_.blocks(blocks * size, size)) {
      for (uint64_t step = 0; step < size; ++step) take_step();
    }
  }

  // Calls `train` with the number of steps in each epoch. The loop has one more epoch than is
  // measured, because the last one of a job ends differently.
  void for_each_epoch(const std::function<void(uint64_t steps)>& train) {
    for (const int epoch : run_.epochs(length_.epochs() + 1)) {
      if (epoch > 0 && run_.is_leader()) stopwatch_.end_epoch(epoch - 1, run_.now());
      train(length_.steps_in_epoch(epoch));
    }
  }

  void take_batch(ExactSteps& exact, uint32_t in_batch) {
    bool has_trained = false;
    for ([[maybe_unused]] const uint32_t micro_batch : exact.micro_batches(in_batch)) {
      compute(next_step_seconds());
      if (exact.contribute({.tensors = {gradient()}, .examples = 1}))
        stopwatch_.add_step(run_.now());
      has_trained = true;
    }
    if (has_trained || !exact.is_local()) compute(speed_.optimizer_seconds);
    if (has_trained && exact.is_local() && !values_.empty()) change_model();
  }

  std::span<const float> gradient() {
    if (model_.noise.empty()) return values_;
    return std::span(model_.noise).subspan(random_.below(values_.size()), values_.size());
  }

  // Each worker changes its model differently, because the engine does not send models that have
  // not changed, or that are equal at the end of an epoch.
  void change_model() { values_[0] += static_cast<float>(1 + run_.id()); }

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
  const Length& length_;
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

Throughput simulate_for(const Length& length, const RunProfile& job, const Scheme& scheme,
                        const Machines& machines, const Costs& costs) {
  const uint64_t workers = machines.nodes.size() * job.workers;
  SmallModel model = small_model_of(job, length, workers, costs);
  if (scheme.name == kExact && !scheme.settings.empty())
    model.noise = noise_for(model.dense_values);
  Stopwatch stopwatch(length);
  Config config = config_of(job, scheme, machines, costs);
  config.simulation.miniature = model.miniature;
  config.simulation.tolerates_silence = true;
  config.simulation.on_message = [&](uint64_t bytes) { stopwatch.add_bytes(bytes); };
  config.cancel = stopwatch.finished();
  const auto in_batch = static_cast<uint32_t>(steps_in_batch(job, scheme, workers));
  try {
    simulate(config, [&](Run& run) {
      const NodeSpeed& speed = machines.nodes[static_cast<size_t>(run.id()) / job.workers];
      ReplayedWorker worker(run, model, length, speed, stopwatch);
      job.micro_batches > 0 ? worker.take_micro_batches(in_batch, job.precision)
                            : worker.take_steps(job.steps_per_block);
    });
  } catch (const Error&) {
    if (!config.cancel.stop_requested()) throw;
  }
  return stopwatch.throughput(job.examples_per_step, static_cast<double>(workers));
}

// The throughput of a job that trains `share` of its examples as in `first`, and the others as in
// `second`.
Throughput mixture(const Throughput& first, double share, const Throughput& second) {
  const double first_seconds = share / first.examples_per_second;
  const double seconds = first_seconds + (1 - share) / second.examples_per_second;
  return {.examples_per_second = 1 / seconds,
          .computing_share =
              std::lerp(second.computing_share, first.computing_share, first_seconds / seconds),
          .bytes_per_example = std::lerp(second.bytes_per_example, first.bytes_per_example, share)};
}

}  // namespace

Throughput replay(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                  const Costs& costs) {
  const uint64_t workers = machines.nodes.size() * job.workers;
  const auto simulate = [&](const Length& length) {
    return simulate_for(length, job, scheme, machines, costs);
  };
  const Length without_epochs = length_without_epochs(job, scheme, workers);
  if (without_epochs.warm_up_steps + without_epochs.measured_steps > kMaxReplaySteps) {
    throw Error(
        fmt::format("{} makes too many steps between two exchanges to be replayed on {} workers",
                    scheme.name, workers));
  }
  if (!(job.steps_per_epoch > 0)) return simulate(without_epochs);

  // An epoch of a program with micro-batches consists of whole batches.
  const auto unit =
      static_cast<double>(job.micro_batches > 0 ? steps_in_batch(job, scheme, workers) : 1);
  const double steps_in_epoch = unit * std::max(std::round(job.steps_per_epoch / unit), 1.0);
  const auto affordable = static_cast<double>(without_epochs.measured_steps);
  if (steps_in_epoch <= 2 * affordable) {
    return simulate(length_with_epochs(without_epochs, static_cast<uint64_t>(steps_in_epoch)));
  }
  return mixture(simulate(length_with_epochs(without_epochs, without_epochs.measured_steps)),
                 affordable / steps_in_epoch, simulate(without_epochs));
}

}  // namespace hemiola::whatif
