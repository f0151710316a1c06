// How much of their time do eight nodes compute under diloco, on links of 100 Mbit/s with 20 ms of
// latency? The nodes are simulated. Each has a replica of 25 M floats, and a step takes 0.5 s.
//
//   diloco_slow_link [MILLIONS OF FLOATS]
//
// The figures cover the length of two rounds, from the middle of the second round on. The bytes are
// the difference between a run with these steps and one without, because each run ends by computing
// an exact mean, which must not count. The simulator charges time for messages, but not for
// compressing them; bench/pytorch/slow_link.py includes that. The default size needs about 4 GB of
// memory.
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/run.h"
#include "hemiola/unstable/events/json_text.h"

namespace hemiola::bench {
namespace {

constexpr int kNodes = 8;
constexpr double kStepSeconds = 0.5;
constexpr int kRoundSteps = 30;
// The measurement begins and ends in the middle of a round, when the links are idle.
constexpr int kFirstStep = kRoundSteps + kRoundSteps / 2;
constexpr int kMeasuredSteps = 2 * kRoundSteps;

struct Measured {
  double node_seconds = 0;  // from kFirstStep on, summed over the nodes
  double bytes_sent = 0;    // in the whole run
};

// Changes one part of the model in each step, and so all of it in a round.
void train_step(std::vector<float>& model, int node, int step) {
  const size_t part = step % kRoundSteps;
  const auto salt = static_cast<uint32_t>(2 * (step * kNodes + node) + 1) * 2654435761u;
  const size_t end = model.size() * (part + 1) / kRoundSteps;
  for (size_t i = model.size() * part / kRoundSteps; i < end; ++i) {
    model[i] += 1e-12f * static_cast<float>(static_cast<int32_t>(i * salt));
  }
}

Measured simulate_steps(size_t floats, int steps) {
  const PrivateFolder folder;
  Config config{.nodes = kNodes,
                .scheme = "diloco(" + std::to_string(kRoundSteps) + ")",
                .folder = folder.path() + "/run",
                .saves_model = false,
                .output = {.quiet = true}};
  config.simulation = {
      .ns_per_example = kStepSeconds * 1e9, .latency = 20e-3, .bytes_per_second = 100e6 / 8};
  Measured measured;
  simulate(config, [&](Run& run) {
    std::vector<float> model(floats, 0.5f);
    run.replica("model", model);
    run.barrier();
    double began = 0;
    for (int step = 0; step < steps; ++step) {
      train_step(model, run.id(), step);
      run.step(1);
      if (step + 1 == kFirstStep) began = run.now();
    }
    measured.node_seconds += run.now() - began;  // only one simulated worker runs at a time
    run.finish();
  });
  const std::string path = config.folder + "/summary.json";
  std::ifstream file(path);
  const std::string summary(std::istreambuf_iterator<char>(file), {});
  measured.bytes_sent = numbers_in_json(summary, path).at("bytes_sent");
  return measured;
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using namespace hemiola::bench;
  const double floats = 1e6 * (argc > 1 ? std::atof(argv[1]) : 25);
  if (floats < 1) return std::puts("usage: diloco_slow_link [MILLIONS OF FLOATS]"), 2;
  const auto before = simulate_steps(static_cast<size_t>(floats), kFirstStep);
  const auto after = simulate_steps(static_cast<size_t>(floats), kFirstStep + kMeasuredSteps);
  const double step_seconds = after.node_seconds / kNodes / kMeasuredSteps;
  const double bytes = (after.bytes_sent - before.bytes_sent) / kMeasuredSteps;
  const double allreduce_bytes = 2 * (kNodes - 1) * sizeof(float) * floats;
  std::printf("A step takes %.3f s, of which %.3f s are computing.\n", step_seconds, kStepSeconds);
  std::printf("The nodes send %.2f MB for each step; a float32 ring all-reduce sends %.0f MB.\n",
              bytes / 1e6, allreduce_bytes / 1e6);
  result("simulated_diloco_computing", 100 * kStepSeconds / step_seconds, "%", ">=90");
  result("simulated_diloco_allreduce_to_bytes", allreduce_bytes / bytes, "x", ">=100");
}
