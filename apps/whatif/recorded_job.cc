#include "whatif/recorded_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <optional>
#include <stop_token>

#include "data/files/source.h"
#include "hemiola/unstable/core/text/human.h"
#include "job/catalogue.h"
#include "trainer/trainer.h"

namespace hemiola::whatif {
namespace {

constexpr uint32_t kEpochs = 2;
constexpr uint64_t kMaxSimulationBytes = 4'000'000'000;
constexpr uint64_t kMaxSimulatedWorkers = 4096;
// The processor time of a simulated node for a byte, which is the simulator's default for "rotate".
constexpr double kNsPerByte = 1;

// The only settings with paths that are taken from a record.
constexpr std::array<std::string_view, 6> kInputFiles = {
    "data.train", "data.valid", "data.test", "data.train_labels", "data.test_labels", "data.vocab"};

bool is_taken_from_record(const std::string& key) {
  constexpr std::array<std::string_view, 4> kLeftOut = {"data.cache", "data.memory_mb",
                                                        "data.source", "train.time"};
  if (!key.starts_with("model.") && !key.starts_with("train.") && !key.starts_with("data.")) {
    return false;
  }
  const KnownSetting* known = find_known(key);
  if (!known || std::ranges::count(kLeftOut, known->setting.key()) > 0) return false;
  return known->setting.names() == Setting::Path::none || std::ranges::count(kInputFiles, key) > 0;
}

// Decides how long a simulation runs, and measures its throughput.
//
// If an epoch is short, it measures the whole second one. Otherwise it measures a part of the first
// one after a warm-up, or all of it if it has too few blocks for that. What is short depends on the
// *effort*, an estimate of the real seconds that the simulation has taken. Measuring them would
// make the result depend on the load of the machine.
class Meter {
 public:
  explicit Meter(uint64_t workers) : workers_(workers) {}

  void add_step(double time, double examples, double computing_seconds) {
    steps_.push_back({time, examples, computing_seconds});
    add_effort(computing_seconds + kEffortPerEvent);
  }

  void add_message(uint64_t bytes) {
    bytes_ += static_cast<double>(bytes);
    add_effort(kEffortPerByte * static_cast<double>(bytes) + kEffortPerEvent);
  }

  void begin_block(double time) {
    if (++blocks_ == 1) first_block_ = counters_at(time);
    if (end_ || has_finished_epoch_) return;
    if (!begin_) {
      if (effort_ >= kTargetEffort / 4 && blocks_ > 2 * workers_) begin_ = counters_at(time);
    } else if (effort_ >= kTargetEffort && blocks_ >= begin_->blocks + 3 * workers_) {
      finish(time);
    }
  }

  void end_epoch(double time) {
    if (end_) return;
    if (has_finished_epoch_) return finish(time);
    // The first epoch is less typical, so it counts only if a second one would take too long.
    if (effort_ >= kMaxEffort / 2) {
      begin_ = first_block_;
      return finish(time);
    }
    has_finished_epoch_ = true;
    begin_ = counters_at(time);
  }

  std::stop_token stopped() const { return stop_.get_token(); }

  Throughput throughput() const {
    if (!end_) throw Error("simulating it would take too long");
    double examples = 0, computing = 0;
    for (const Step& step : steps_) {
      if (step.time <= begin_->time || step.time > end_->time) continue;
      examples += step.examples;
      computing += step.computing_seconds;
    }
    const double seconds = end_->time - begin_->time;
    if (!(examples > 0 && seconds > 0)) throw Error("its simulation has made no steps");
    return {.examples_per_second = examples / seconds,
            .computing_share = std::min(1.0, computing / seconds / static_cast<double>(workers_)),
            .bytes_per_example = (end_->bytes - begin_->bytes) / examples};
  }

 private:
  static constexpr double kTargetEffort = 3, kMaxEffort = 15;
  static constexpr double kEffortPerByte = 2e-9, kEffortPerEvent = 3e-6;

  struct Step {
    double time, examples, computing_seconds;
  };
  struct Counters {
    double time, bytes;
    uint64_t blocks;
  };

  Counters counters_at(double time) const { return {time, bytes_, blocks_}; }

  void add_effort(double effort) {
    effort_ += effort;
    if (effort_ > kMaxEffort) stop_.request_stop();
  }

  void finish(double time) {
    end_ = counters_at(time);
    stop_.request_stop();
  }

  const uint64_t workers_;
  std::vector<Step> steps_;  // not in order of time, because a worker may run ahead of the others
  double effort_ = 0, bytes_ = 0;
  uint64_t blocks_ = 0;
  bool has_finished_epoch_ = false;
  std::optional<Counters> first_block_, begin_, end_;
  std::stop_source stop_;
};

// Passes the calls of a model on to the engine, and reports its steps. Examples are counted by
// step, as in the record, because for some models that differs from the count by block.
class ObservedParameters final : public Parameters {
 public:
  ObservedParameters(Parameters& engine, std::function<void(size_t examples)> after_step)
      : engine_(engine), after_step_(std::move(after_step)) {
    swap_worker_state();
  }
  ~ObservedParameters() override { swap_worker_state(); }

  std::optional<Direct> direct(TableId table) override { return engine_.direct(table); }
  void rows(TableId table, std::span<const Key> keys, Access access,
            std::span<float*> out) override {
    engine_.rows(table, keys, access, out);
  }
  void release_rows() override { engine_.release_rows(); }
  void copy_rows(TableId table, std::span<const Key> keys, size_t columns,
                 std::span<float> out) override {
    engine_.copy_rows(table, keys, columns, out);
  }
  void prefetch(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) override {
    engine_.prefetch(table, keys, first, last);
  }
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override {
    return engine_.prepare_sample(sampler, n, first, last);
  }
  void sample(Samples samples, std::span<Key> keys) override { engine_.sample(samples, keys); }
  Latches& latches(TableId table) override { return engine_.latches(table); }
  void step(size_t examples) override {
    engine_.step(examples);
    after_step_(examples);
  }

 private:
  // A model keeps this state in its Parameters from one block to the next.
  void swap_worker_state() {
    next_block_samples.swap(engine_.next_block_samples);
    scratch.swap(engine_.scratch);
  }

  Parameters& engine_;
  std::function<void(size_t)> after_step_;
};

// The program of one worker. The meter cancels the simulation before the loop ends.
void train_briefly(Run& run, const Job& job, const LoadedTask& loaded, double seconds_per_example,
                   Meter& meter) {
  const BlockPlan blocks = declare_training(run, job, loaded);
  const auto after_step = [&](size_t count) {
    const auto examples = static_cast<double>(count);
    meter.add_step(run.now(), examples, examples * seconds_per_example);
  };
  for ([[maybe_unused]] const uint32_t epoch : run.epochs(kEpochs + 1)) {
    run.for_each_block(blocks, [&](Block& block) {
      meter.begin_block(run.now());
      ObservedParameters parameters(block.parameters(), after_step);
      block.set_examples(loaded.task->train(block.work(), parameters).examples);
    });
    if (run.is_leader()) meter.end_epoch(run.now());
  }
}

// All simulated nodes live in this process, so their copies of the model add up.
void require_memory(const Job& job, const Task& task, uint64_t limit) {
  uint64_t model = 0;
  for (const TableSpec& table : task.tables()) {
    model += uint64_t{table.rows} * table.row_length * sizeof(float);
  }
  const EngineSettings& engine = job.engine;
  uint64_t needed = engine.nodes() * engine.replica_bytes(model);
  if (!engine.averages()) {
    const uint64_t cache = std::stoull(engine.text("sync.cache_mb")) << 20;
    const bool caches_rows = !engine.rotates() && !engine.shares_memory();
    // The factor 3 covers the rows, their backups, and the rows in transit.
    needed = 3 * model + (caches_rows ? engine.nodes() * std::min(2 * model, cache) : 0);
  }
  if (needed <= limit) return;
  throw Error(
      fmt::format(
          "the simulated nodes would need {} for their copies of the model, but the limit is {}",
          human_bytes(needed), human_bytes(limit)),
      ErrorCode::out_of_memory);
}

Simulation simulation_of(const Machines& machines, double examples_per_step) {
  const double reference = machines.nodes[0].step_seconds;
  const double rate = machines.link.bytes_per_second;
  Simulation simulation{.ns_per_example = 1e9 * reference / examples_per_step,
                        .latency = machines.link.latency,
                        .bytes_per_second = rate > 0 ? rate : kUnlimitedBytesPerSecond,
                        .ns_per_byte = kNsPerByte};
  for (const NodeSpeed& node : machines.nodes) {
    simulation.speeds.push_back(reference / node.step_seconds);
  }
  return simulation;
}

}  // namespace

RecordedJob::RecordedJob(const record::RunFacts& facts, const RunProfile& profile)
    : examples_per_step_(profile.examples_per_step) {
  settings_.set("model.kind=" + facts.model);
  for (const std::string& key : facts.written_settings) {
    const auto found = facts.settings.find(key);
    if (found == facts.settings.end() || !is_taken_from_record(key)) continue;
    settings_.add({key, found->second, false, "the record", ""});
    if (std::ranges::count(kInputFiles, key) > 0) add_data(found->second);
  }
  // The schedule of the learning rate must cover the epochs of a simulation.
  if (settings_.last("train.epochs") == "1") settings_.set(fmt::format("train.epochs={}", kEpochs));
  settings_.set(fmt::format("cluster.workers={}", profile.workers));
  if (profile.ends_on_failure) settings_.set("cluster.on_loss=end");
  job_for({"auto"}, profile.nodes.size());
}

void RecordedJob::add_data(const std::string& paths) {
  if (paths.empty()) return;
  if (std::ranges::any_of(paths, [](unsigned char c) { return std::iscntrl(c) != 0; })) {
    throw Error("the path of its data contains control characters");
  }
  for (const std::string& path : listed_files(paths)) {
    std::error_code error;
    const uint64_t bytes = std::filesystem::file_size(path, error);  // fails for pipes and devices
    if (error)
      throw Error(fmt::format("its data file {} is missing or is not a regular file", path));
    data_bytes_ += bytes;
  }
  data_.push_back(paths);
}

Job RecordedJob::job_for(const Scheme& scheme, size_t nodes) const {
  JobText text = settings_;
  text.set(fmt::format("cluster.nodes={}", nodes));
  if (scheme.name != "auto") text.set("sync.scheme=" + scheme.name);
  for (const std::string& setting : scheme.settings) text.set(setting);
  Job job = make_job(text);
  job.data.cache.clear();
  job.train.save = false;
  return job;
}

Throughput RecordedJob::simulate(const Scheme& scheme, const Machines& machines) const {
  const Job job = job_for(scheme, machines.nodes.size());
  const uint64_t workers = uint64_t{job.engine.nodes()} * job.engine.workers();
  if (workers > kMaxSimulatedWorkers)
    throw Error(fmt::format("it would have {} workers, but at most {} can be simulated", workers,
                            kMaxSimulatedWorkers));
  Meter meter(workers);
  Config config =
      config_for(job, {.writes_files = false, .output = {.quiet = true, .log = nullptr}});
  config.simulation = simulation_of(machines, examples_per_step_);
  config.simulation.tolerates_silence = true;
  config.simulation.on_message = [&](uint64_t bytes) { meter.add_message(bytes); };
  config.cancel = meter.stopped();
  LoadedTask loaded;
  const auto load = [&](const Preparation& process) {
    const uint64_t memory = std::min(process.memory_bytes / 2, kMaxSimulationBytes);
    if (data_bytes_ > memory) {
      throw Error(fmt::format("its data ({}) are too large to be read without a cache",
                              human_bytes(data_bytes_)));
    }
    loaded = load_task(job, run_sequentially);
    require_memory(job, *loaded.task, memory);
  };
  const auto work = [&](Run& run) {
    const NodeSpeed& node = machines.nodes[static_cast<size_t>(run.id()) / job.engine.workers()];
    train_briefly(run, job, loaded, node.step_seconds / examples_per_step_, meter);
  };
  try {
    hemiola::simulate(config, Program{.prepare = load, .work = work});
  } catch (const Error&) {
    if (!config.cancel.stop_requested()) throw;
  }
  return meter.throughput();
}

}  // namespace hemiola::whatif
