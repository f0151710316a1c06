// The program that large_table.py runs: it trains a sparse table whose correct result is known.
//
//   hemiola run -n 4 --out RUN build/bench/tables/large_table train ROWS EPOCHS
//   build/bench/tables/large_table check ROWS EPOCHS RUN
//
// In each epoch every row is pulled once, and gets 1 added to the column of that epoch. An update
// that was lost therefore leaves a 0, which a repeated block of another epoch cannot hide. Both
// commands print their findings as lines of JSON.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola::bench {
namespace {

constexpr size_t kDim = 64, kBlock = 16'384, kBatch = 4096;

double peak_megabytes() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_maxrss) * 1024 / 1e6;
}

void train(Run& run, size_t rows, int epochs) {
  const Table table = run.table("embeddings", {.dim = kDim});
  std::optional<double> last_step;
  double longest_pause = 0;
  std::vector<uint64_t> ids;
  for (const int epoch : run.epochs(epochs)) {
    std::printf("{\"node\": %d, \"pid\": %d, \"epoch\": %d, \"time\": %.3f}\n", run.id(),
                ::getpid(), epoch, run.now());
    std::fflush(stdout);
    std::vector<float> updates(kBatch * kDim);
    for (size_t i = 0; i < kBatch; ++i) updates[i * kDim + epoch % kDim] = 1;
    for (const Examples block : run.blocks(rows, kBlock)) {
      for (size_t first = 0; first < block.size(); first += kBatch) {
        ids.resize(std::min(kBatch, block.size() - first));
        for (size_t i = 0; i < ids.size(); ++i) ids[i] = mix(block[first + i]);
        table.pull(ids);
        table.push(ids, std::span(updates).first(ids.size() * kDim));
        run.step(ids.size());
        const double now = run.now();
        longest_pause = std::max(longest_pause, now - last_step.value_or(now));
        last_step = now;
      }
    }
  }
  const double training_peak = peak_megabytes();
  const Result result = run.finish();
  std::printf(
      "{\"node\": %d, \"longest_pause\": %.3f, \"peak_in_training\": %.0f, \"peak\": %.0f, "
      "\"nodes_lost\": %u}\n",
      run.id(), longest_pause, training_peak, peak_megabytes(), result.nodes_lost);
}

void check(size_t rows, size_t epochs, const std::string& folder) {
  const ModelReader model(folder);
  size_t found = 0, lost = 0, repeated = 0;
  model.each_row(model.table("embeddings"), [&](uint64_t, std::span<const float> values) {
    ++found;
    for (const float count : values.first(std::min(epochs, kDim))) {
      lost += count < 1;
      repeated += count > 1;
    }
  });
  std::printf("{\"lost\": %zu, \"repeated\": %zu, \"peak\": %.0f}\n",
              lost + (rows - found) * epochs, repeated, peak_megabytes());
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using namespace hemiola;
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  try {
    if (arguments.size() == 3 && arguments[0] == "train") {
      run({.output = {.quiet = true}}, [&](Run& worker) {
        bench::train(worker, std::stoul(arguments[1]), std::stoi(arguments[2]));
      });
    } else if (arguments.size() == 4 && arguments[0] == "check") {
      bench::check(std::stoul(arguments[1]), std::stoul(arguments[2]), arguments[3]);
    } else {
      throw Error("write `train ROWS EPOCHS` or `check ROWS EPOCHS RUN`, or run large_table.py");
    }
  } catch (const Error& error) {
    std::fprintf(stderr, "large_table: %s\n", error.what());
    return exit_code(error.code());
  }
}
