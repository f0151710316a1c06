// The training program that what_if_accuracy.py records, predicts and measures.
//
//   what_if_job dense VALUES MICRO_BATCHES MILLISECONDS SECONDS    a dense model, as in PyTorch
//   what_if_job table ROWS KEYS_PER_STEP MILLISECONDS SECONDS      a table with rows of 32 values
//
// Its messages are real, but it sleeps in place of computing, as a host that waits for its
// accelerator does, so that several nodes fit on few cores. It trains for SECONDS, and
// writes the time of each step or micro-batch that counts to the file steps-WORKER.
#include <fmt/format.h>

#include <chrono>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"

namespace hemiola {
namespace {

constexpr size_t kExamplesPerStep = 16, kDim = 32;
constexpr double kOptimizerShare = 0.2;  // an optimizer step's time, relative to a micro-batch

class SleepingWorker {
 public:
  SleepingWorker(Run& run, double milliseconds)
      : run_(run), milliseconds_(milliseconds), random_(static_cast<uint64_t>(run.id())) {}

  void train_dense(size_t size, uint32_t micro_batches) {
    std::vector<float> values(size), gradient(size);
    for (size_t i = 0; i < size; ++i) gradient[i] = static_cast<float>(i % 101) / 100;
    ExactSteps exact = run_.exact_steps(
        {.tensors = {{"model", size}},
         .save = [&] { return std::vector{std::as_bytes(std::span(values))}; },
         .load = [&](auto state) { std::memcpy(values.data(), state.data(), state.size()); },
         .averaged = {.values = values}});
    for ([[maybe_unused]] const uint64_t step : exact.steps(1'000'000)) {
      bool has_trained = false;
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(micro_batches)) {
        compute(1);
        if (exact.contribute({.tensors = {gradient}, .examples = kExamplesPerStep})) log_step();
        has_trained = true;
      }
      if (exact.is_local() && !has_trained) continue;
      for (size_t i = 0; i < size; i += 16) values[i] -= 1e-3F * gradient[i];
      compute(kOptimizerShare);
    }
  }

  // Small keys are the more frequent ones, as in real data.
  void train_table(uint64_t rows, size_t keys_per_step) {
    const Table table = run_.table("rows", {.rows = rows, .dim = kDim});
    std::vector<uint64_t> keys(keys_per_step);
    const std::vector<float> updates(keys.size() * kDim, 1e-3F);
    for ([[maybe_unused]] const int epoch : run_.epochs(1)) {
      for (const Examples block : run_.blocks(100'000 * kExamplesPerStep, 4 * kExamplesPerStep)) {
        for (size_t done = 0; done < block.size(); done += kExamplesPerStep) {
          for (uint64_t& key : keys) key = random_.below(1 + random_.below(rows));
          table.pull(keys);
          compute(1);
          table.push(keys, updates);
          log_step();
          run_.step(kExamplesPerStep);
        }
      }
    }
  }

 private:
  void compute(double share) {
    const double duration = share * milliseconds_ * random_.uniform(0.9, 1.1);
    std::this_thread::sleep_for(std::chrono::duration<double, std::milli>(duration));
  }

  void log_step() {
    const std::chrono::duration<double> now = std::chrono::steady_clock::now().time_since_epoch();
    log_ << fmt::format("{:.6f}\n", now.count());
  }

  Run& run_;
  const double milliseconds_;
  Random random_;
  std::ofstream log_{fmt::format("steps-{}", run_.id())};
};

}  // namespace
}  // namespace hemiola

int main(int argc, char** argv) {
  if (argc != 6) {
    fmt::print(stderr, "bench/scaling/what_if_accuracy.py starts this program\n");
    return 2;
  }
  const uint64_t size = std::strtoull(argv[2], nullptr, 10);
  const auto per_step = static_cast<uint32_t>(std::atoi(argv[3]));
  std::stop_source stop;
  const std::jthread timer([&] {
    std::this_thread::sleep_for(std::chrono::duration<double>(std::atof(argv[5])));
    stop.request_stop();
  });
  try {
    hemiola::Run run = hemiola::join({.saves_model = false, .stop = stop.get_token()});
    hemiola::SleepingWorker worker(run, std::atof(argv[4]));
    std::string(argv[1]) == "dense" ? worker.train_dense(size, per_step)
                                    : worker.train_table(size, per_step);
    run.finish();
    return 0;
  } catch (const hemiola::Error& error) {
    return hemiola::exit_code(error.code());
  }
}
