// One point of the curves of bench/scaling/weak_scaling.py: a simulated job in which every node
// gets the same work, however many there are. The links have 10 Gbit/s and 50 us.
//
//   weak_scaling_job JOB NODES [kill]
//
// JOB is `clicks`, or the scheme of a dense model: `exact`, `diloco` or `gossip`. With
// `micro_batches`, a tiny model takes exact steps of many short micro-batches, which loads the
// scheduler. The program prints the examples per second of the steady state. With `kill`, a node
// fails, and it prints for how many seconds the others pause. The models are miniatures
// (Simulation::Miniature), so the messages have the real sizes, but nothing is learnt.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <stop_token>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"

namespace hemiola::bench {
namespace {

// A dense model of 25 M parameters, whose step takes 0.2 s.
constexpr double kDenseValues = 25e6, kDenseStepSeconds = 0.2;
constexpr size_t kMiniatureValues = 64 << 10, kDenseBatch = 128;
// In the job `micro_batches`, that step has this many micro-batches for each node, of 1.6 ms each.
constexpr uint32_t kShortMicroBatches = 128;
constexpr size_t kTinyValues = 1024;
// A click model with 26 ids in each example and rows of 16 floats, whose step takes 20 ms. A step
// has about 4,000 distinct ids, of which the miniature has a quarter.
constexpr size_t kClickBatch = 512, kClickKeys = 1024;
constexpr double kClickStepSeconds = 0.02, kClickRowScale = 4.0 * (16 + 2) / (2 + 2);

// Counts the steps or micro-batches of all nodes, measures the time from number `first` to number
// `last`, and then ends the simulation.
struct Stopwatch {
  void add_step(double now) {
    longest_gap = std::max(longest_gap, steps > first ? now - last_step_at : 0);
    last_step_at = now;
    if (++steps == first) began = now;
    if (steps != last) return;
    seconds = now - began;
    finished.request_stop();
  }

  uint64_t first = 0, last = 0, steps = 0;
  double began = 0, seconds = 0, last_step_at = 0, longest_gap = 0;
  std::stop_source finished;
};

void train_dense_model(Run& run, size_t size, uint32_t micro_batches_per_node,
                       Stopwatch& stopwatch) {
  std::vector<float> values(size, 1);
  ExactSteps exact =
      run.exact_steps({.tensors = {{"model", values.size()}},
                       .save = [] { return std::vector<std::span<const std::byte>>(); },
                       .load = [](std::span<const std::byte>) {},
                       .averaged = {.values = values}});
  for ([[maybe_unused]] const uint64_t step : exact.steps(UINT32_MAX)) {
    for ([[maybe_unused]] const uint32_t index :
         exact.micro_batches(micro_batches_per_node * static_cast<uint32_t>(run.workers()))) {
      if (exact.contribute({{values}, kDenseBatch / micro_batches_per_node}))
        stopwatch.add_step(run.now());
    }
  }
}

void train_click_model(Run& run, Stopwatch& stopwatch) {
  const Table table = run.table("features", {.dim = 2});
  Random random(static_cast<uint64_t>(run.id()));
  const auto draw_ids = [&] {
    std::vector<uint64_t> ids(kClickKeys);
    // The probability of an id is inversely proportional to it, up to ten million.
    for (uint64_t& id : ids) id = static_cast<uint64_t>(std::pow(1e7, random.uniform()));
    return ids;
  };
  const std::vector<float> updates(2 * kClickKeys, 1);
  for (std::vector<uint64_t> ids = draw_ids();;) {
    std::vector<uint64_t> next = draw_ids();
    table.pull(ids);
    table.prefetch(next);
    table.push(std::exchange(ids, std::move(next)), updates);
    run.step(kClickBatch);
    stopwatch.add_step(run.now());
  }
}

int measure(const std::string& job, int nodes, bool kills) {
  const bool clicks = job == "clicks";
  const bool is_tiny = job == "micro_batches";
  const uint32_t parts = is_tiny ? kShortMicroBatches : 1;  // micro-batches per node and step
  const double step_seconds = clicks ? kClickStepSeconds : kDenseStepSeconds;
  const auto batch = static_cast<double>(clicks ? kClickBatch : kDenseBatch);
  // A round of diloco has 30 steps.
  const uint64_t warm_up = job == "diloco" ? 30 : 4, measured = job == "diloco" ? 60 : 8;
  Stopwatch stopwatch{warm_up * parts * static_cast<uint64_t>(nodes),
                      (warm_up + measured) * parts * static_cast<uint64_t>(nodes)};
  Config config{.nodes = nodes,
                .scheme = clicks                      ? "ssp(3)"
                          : job == "exact" || is_tiny ? ""
                                                      : job,
                .writes_files = false,
                .output = {.quiet = true, .log = nullptr},
                .cancel = stopwatch.finished.get_token()};
  if (job == "diloco") config.settings = {"sync.warm_start=0"};
  config.simulation = {.ns_per_example = 1e9 * step_seconds / batch,
                       .spread = 0.05,
                       .seconds_per_message = 5e-6,
                       .ns_per_byte = 0.5,
                       .miniature = {.dense_scale = is_tiny ? 1 : kDenseValues / kMiniatureValues,
                                     .row_scale = kClickRowScale,
                                     .chunk_values = is_tiny ? 0U : 256U}};
  if (kills) config.simulation.kills = {{2, static_cast<double>(warm_up + 3) * step_seconds + 0.1}};
  try {
    simulate(config, [&](Run& run) {
      clicks ? train_click_model(run, stopwatch)
             : train_dense_model(run, is_tiny ? kTinyValues : kMiniatureValues, parts, stopwatch);
    });
  } catch (const Error& error) {
    if (!config.cancel.stop_requested()) return std::fprintf(stderr, "%s\n", error.what()), 1;
  }
  const double examples = batch / parts * static_cast<double>(stopwatch.last - stopwatch.first);
  std::printf("%g\n", kills ? stopwatch.longest_gap : examples / stopwatch.seconds);
  return 0;
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  if (argc < 3 || std::atoi(argv[2]) < 3)
    return std::puts("usage: weak_scaling_job JOB NODES [kill]"), 2;
  return hemiola::bench::measure(argv[1], std::atoi(argv[2]), argc > 3);
}
