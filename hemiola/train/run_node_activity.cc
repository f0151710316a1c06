#include "hemiola/train/run_node_activity.h"

#include <chrono>
#include <fstream>

#include "hemiola/core/text/human.h"

namespace hemiola {
namespace {

uint64_t bytes_so_far(Activity::Is what) {
  std::string name;
  uint64_t read = 0, written = 0;
  std::ifstream("/proc/self/io") >> name >> read >> name >> written;
  return what == Activity::Is::loading ? read : written;
}

}  // namespace

Activity::Activity(Progress& progress, Is what, uint64_t bytes) {
  if (!progress.shows_live()) return;
  background_.post([&progress, what, bytes, before = bytes_so_far(what),
                    ends = ends_.get_future().share()](const auto&) {
    const auto begun = std::chrono::steady_clock::now();
    while (ends.wait_for(std::chrono::milliseconds(200)) == std::future_status::timeout) {
      const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - begun;
      const uint64_t done = bytes_so_far(what) - before;
      std::string line = what == Is::loading ? "loading the data" : "saving the model";
      // Data that are made or mapped are not read.
      if (done >= 1 << 20 && done < bytes) line += "  " + std::to_string(100 * done / bytes) + " %";
      if (done >= 1 << 20) line += "  " + human_bytes(done);
      progress.status(line + "  " + human_seconds(taken.count()));
    }
    progress.status("");
  });
}

}  // namespace hemiola
