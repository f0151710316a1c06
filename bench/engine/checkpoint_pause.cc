// For how long does a periodic checkpoint of 1.5 GB pause training, on a disk of 100 MB/s?
//
//   build/bench/checkpoint_pause [MEGABYTES]
//
// One real process takes exact steps of 10 ms. The pause is the longest time between the ends of
// two steps. The files go to the disk of $TMPDIR, which this program's write() slows down.
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/hemiola.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::bench {
namespace {

constexpr double kDiskBytesPerSecond = 100e6;
constexpr int kCheckpoints = 3;

std::atomic<double> first_write = 0;  // of the current checkpoint, in wall_seconds()
std::atomic<double> disk_is_free_at = 0;

void sleep_for(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
}

void wait_for_disk(size_t bytes) {
  if (first_write == 0) disk_is_free_at = first_write = wall_seconds();
  disk_is_free_at += static_cast<double>(bytes) / kDiskBytesPerSecond;
  sleep_for(disk_is_free_at - wall_seconds());
}

void measure(size_t bytes) {
  const double nominal_writing = static_cast<double>(bytes) / kDiskBytesPerSecond;
  const test::TempFolder folder;
  std::atomic<int> saved = 0;
  std::atomic<double> writing = 0;
  const auto listener = [&](const RunEvent& event) {
    if (!std::holds_alternative<CheckpointSaved>(event)) return;
    writing += wall_seconds() - first_write.exchange(0);
    ++saved;
  };
  const int interval = static_cast<int>(1.2 * nominal_writing) + 1;
  Run run = join({.settings = {"checkpoint.every=" + std::to_string(interval) + " s"},
                  .folder = folder.path("run"),
                  .output = {.quiet = true},
                  .listener = listener});
  const std::vector<std::byte> state(bytes, std::byte{1});
  const std::vector<float> gradient(1000, 1);
  ExactSteps exact = run.exact_steps({.tensors = {{"weights", gradient.size()}},
                                      .save = [&] { return std::vector{std::span(state)}; },
                                      .load = [](std::span<const std::byte>) {},
                                      .hash = [] { return uint64_t{1}; }});
  double pause = 0, last_end = 0;
  for (const uint64_t step : exact.steps(1'000'000)) {
    for ([[maybe_unused]] const uint32_t micro_batch : exact.micro_batches(1)) {
      sleep_for(0.01);
      exact.contribute({.tensors = {gradient}, .examples = 1});
    }
    if (step > 0) pause = std::max(pause, wall_seconds() - last_end);
    last_end = wall_seconds();
    if (saved == kCheckpoints) break;
  }
  result("checkpoint_longest_pause", pause, "s");
  result("checkpoint_mean_writing", writing / kCheckpoints, "s");
  // A real disk that is even slower must not improve the ratio.
  result("checkpoint_pause_over_writing", pause / nominal_writing, "x");
  run.finish();
}

}  // namespace
}  // namespace hemiola::bench

// Replaces the C library's. In a job of one node only checkpoints are written in large pieces.
extern "C" ssize_t write(int fd, const void* data, size_t size) {
  if (size >= size_t{64} << 10) hemiola::bench::wait_for_disk(size);
  return ::syscall(SYS_write, fd, data, size);
}

int main(int argc, char** argv) {
  hemiola::bench::measure((argc > 1 ? std::stoul(argv[1]) : 1500) * 1'000'000);
}
