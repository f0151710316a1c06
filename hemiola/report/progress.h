// What users see while a run goes on: one live line on a terminal, plain lines elsewhere.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/report/summary.h"

namespace hemiola {

// The state of a run in the middle of an epoch.
struct LiveState {
  uint32_t epoch = 0;             // from 1
  uint32_t epochs = 0;            // 0: open
  double epoch_share = 0;         // finished part of the epoch
  double loss = 0;                // mean so far, on the reporting worker
  double samples_per_second = 0;  // of the whole job
  uint32_t nodes = 1;
  double staleness = 0;  // mean age of the rows that were read, in clocks
  double seconds_left = 0;
};

std::string live_line(const LiveState& state);
// Shorter than `columns`, so that a terminal does not wrap it: without its last parts.
std::string fitted(std::string line, size_t columns);
std::string epoch_line(const EpochRecord& epoch, uint32_t epochs);  // 0: open
std::string metrics_text(const std::vector<Metric>& metrics);       // "  auc 0.9  accuracy 0.8"
// The last lines of a run.
std::string result_lines(const Summary& summary, const std::string& folder);

struct ProgressOptions {
  std::FILE* out = stdout;
  bool quiet = false;     // nothing but warnings and errors
  bool terminal = false;  // `out` is a terminal: the live line may be redrawn
  bool colour = false;
  Level lowest = Level::warning;  // lower log lines are not shown
  std::FILE* log = stderr;
};

// Thread safety: all calls from any thread.
class Progress {
 public:
  explicit Progress(ProgressOptions options) : options_(options) {}
  ~Progress() { clear_live(); }

  void text(std::string_view lines);  // as it is
  void epoch(const EpochRecord& epoch, uint32_t epochs);
  void result(const Summary& summary, const std::string& folder);
  void log(Level level, std::string_view line);

  // True when it is time for a new live line, at most five times a second. Cheap. Only worker 0
  // calls this and live().
  bool wants_live();
  void live(const LiveState& state);
  // Another text in the place of the live line; empty: none.
  bool shows_live() const { return options_.terminal && !options_.quiet; }
  void status(const std::string& line);

 private:
  void clear_live();
  void write(std::string_view text);

  const ProgressOptions options_;
  std::mutex mutex_;  // guards the output and all below
  bool live_shown_ = false;
  std::chrono::steady_clock::time_point last_live_;
};

}  // namespace hemiola
