// What does a Run::replica() cost under each averaging scheme, in time and in memory? Two real
// processes on this machine change all 25 M floats of their replicas in each step.
//
//   replica_cost [MILLIONS OF FLOATS [SCHEME...]]
//
// The time is the median of Run::step() over the first seven steps, relative to copying the model
// once. Under diloco(8) and gossip(8) these steps have no exchange, and must copy nothing. The
// memory is the peak of the resident set beyond the replica itself, in units of the model, for a
// run that includes an exchange and the exact mean at its end. Each figure is that of the worse
// node.
#include <sys/resource.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/run.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::bench {
namespace {

constexpr int kNodes = 2;
constexpr int kTimedSteps = 7, kSteps = 10;

struct Cost {
  double step_seconds = 0;
  double extra_bytes = 0;
};

double peak_bytes() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return 1024.0 * static_cast<double>(usage.ru_maxrss);
}

double seconds_of_copy(size_t floats) {
  std::vector<float> from(floats, 1), to(floats, 2);
  double best = 1e9;
  for (int turn = 0; turn < 3; ++turn) {
    const double began = wall_seconds();
    std::memcpy(to.data(), from.data(), floats * sizeof(float));
    do_not_optimize(to[0]);
    best = std::min(best, wall_seconds() - began);
  }
  return best;
}

Config config_for(const std::string& scheme, const std::string& codec) {
  return {.nodes = kNodes,
          .scheme = scheme,
          .settings = {"sync.compress=" + codec, "cluster.transport=tcp"},
          .writes_files = false,
          .output = {.quiet = true}};
}

Cost train(const Config& config, size_t floats) {
  std::vector<float> model(floats, 0.5f);
  const double bytes_before = peak_bytes();
  Run run = join(config);
  run.replica("model", model);
  run.barrier();
  std::vector<double> seconds;
  for (int step = 0; step < kSteps; ++step) {
    const auto salt = static_cast<uint32_t>(2 * (step * kNodes + run.id()) + 1) * 2654435761u;
    for (size_t i = 0; i < floats; ++i) {
      model[i] += 1e-12f * static_cast<float>(static_cast<int32_t>(i * salt));
    }
    const double began = wall_seconds();
    run.step(1);
    if (step < kTimedSteps) seconds.push_back(wall_seconds() - began);
  }
  run.finish();
  std::ranges::sort(seconds);
  return {seconds[kTimedSteps / 2], peak_bytes() - bytes_before};
}

// The arguments are the scheme, the codec, the number of floats, and the file for the node's cost.
int run_node(const std::vector<std::string>& arguments) try {
  const Cost cost = train(config_for(arguments[0], arguments[1]), std::stoul(arguments[2]));
  std::ofstream(arguments[3], std::ios::app)
      << cost.step_seconds << ' ' << cost.extra_bytes << '\n';
  return 0;
} catch (const Error& error) {
  std::fprintf(stderr, "%s: %s\n", arguments[0].c_str(), error.what());
  return 1;
}

// Returns nothing if the job has failed.
std::optional<Cost> measure(const std::string& scheme, const std::string& codec,
                            size_t floats) try {
  const PrivateFolder folder;
  const std::string self = std::filesystem::read_symlink("/proc/self/exe");
  const std::string costs = folder.path() + "/costs";
  const LaunchOptions launching{.command = {self, scheme, codec, std::to_string(floats), costs}};
  std::fflush(stdout);
  if (launch(config_for(scheme, codec), launching) != 0) return std::nullopt;
  std::ifstream file(costs);
  Cost worst;
  for (Cost cost; file >> cost.step_seconds >> cost.extra_bytes;) {
    worst = {std::max(worst.step_seconds, cost.step_seconds),
             std::max(worst.extra_bytes, cost.extra_bytes)};
  }
  return worst;
} catch (const Error& error) {
  std::fprintf(stderr, "%s: %s\n", scheme.c_str(), error.what());
  return std::nullopt;
}

std::string name_of(std::string text) {
  std::erase_if(text, [](char c) { return std::strchr("(), ", c) != nullptr; });
  return text;
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using namespace hemiola::bench;
  if (hemiola::has_supervisor()) return run_node({argv + 1, argv + argc});
  const auto floats = static_cast<size_t>(1e6 * std::max(0.0, argc > 1 ? std::atof(argv[1]) : 25));
  if (floats == 0) return std::puts("usage: replica_cost [MILLIONS OF FLOATS [SCHEME...]]"), 2;
  std::vector<std::string> schemes = {"diloco(8)", "gossip(8)",      "gossip",
                                      "groups",    "backup_workers", "allreduce"};
  if (argc > 2) schemes.assign(argv + 2, argv + argc);
  const double copy = seconds_of_copy(floats);
  std::printf("Copying the model takes %.1f ms.\n%-16s%-13s%10s%14s\n", 1e3 * copy, "scheme",
              "compression", "step, ms", "extra models");
  bool has_failed = false;
  for (const std::string& scheme : schemes) {
    for (const char* codec : {"none", "quantise(4)"}) {
      const auto cost = measure(scheme, codec, floats);
      has_failed = has_failed || !cost;
      if (!cost) continue;
      const double models = cost->extra_bytes / static_cast<double>(floats * sizeof(float));
      std::printf("%-16s%-13s%10.3f%14.2f\n", scheme.c_str(), codec, 1e3 * cost->step_seconds,
                  models);
      const std::string name = "replica_" + name_of(scheme) + "_" + name_of(codec);
      result(name + "_step_to_copy", cost->step_seconds / copy, "x",
             scheme.ends_with("(8)") ? "<=0.1" : "-");
      result(name + "_extra_memory", models, "x", "<=3");
    }
  }
  return has_failed ? 1 : 0;
}
