// Reports a run: lines for people, metrics.jsonl, and at the end the summary.
#pragma once

#include <string>

#include "hemiola/config/flags.h"
#include "hemiola/report/progress.h"
#include "hemiola/report/summary.h"
#include "hemiola/train/run_node_activity.h"
#include "hemiola/train/worker.h"
#include "job/job.h"

namespace hemiola {

// Thread safety: worker 0 makes the RunListener calls; publish() is called by it or after it.
class Report : public RunListener {
 public:
  // `loaded` must outlive this. Makes the folder. Throws Error if it cannot.
  Report(const Job& job, const LoadedTask& loaded, const Flags& flags, std::string world,
         double load_seconds, Progress& progress);

  ~Report() override { Report::free_reserve(); }

  bool wants_live() override { return progress_.wants_live(); }
  void live(const LiveState& state) override { progress_.live(state); }
  void epoch(const EpochRecord& record) override;
  void done_before(const std::vector<EpochRecord>& records) override;
  void finished(const RunTotals& totals, double seconds) override;
  void saving(uint64_t bytes) override;
  void warn(const std::string& line) override { progress_.log(Level::warning, line); }
  bool free_reserve() override;
  void kept(uint32_t epoch) override { summary_.kept = epoch; }
  void saved(const std::string& folder, uint64_t bytes) override;

  // The totals of the whole run, before publish().
  void checkpointed(const CheckpointTotals& totals) { summary_.checkpoints = totals; }

  // finished() was called, so there is a result, even if the job failed afterwards. Not if
  // another leader has taken over.
  bool has_result() const { return has_result_ && !metrics_.replaced(); }

  // As draft_summary().
  [[nodiscard]] std::function<void()> draft();
  // Writes summary.json. Signals wait until the file is complete.
  void publish();
  void print_result() override;

 private:
  void add(const EpochRecord& record);

  const Flags flags_;
  const RunSettings settings_;
  Progress& progress_;
  MetricsFile metrics_;
  Summary summary_;
  std::string
      measured_without_validation_;  // Summary::evaluated_on if no validation metric decides
  bool has_result_ = false;
  bool said_unwritten_ = false;
  const Task& task_;
  const bool has_rate_;
  std::string model_line_;
  std::optional<Activity> saving_;
  int reserve_ = -1;  // a file without a name, so it goes with this process
};

// LoadedTask::evaluated_on for metrics that have also decided something, such as "the best epoch".
// The user's test data are then no longer held out, and the text says so.
std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen);

// How the workers share what they learn, where the user left that open, and what steps they take.
// one_machine: all nodes are on this one.
std::string sharing_text(const Job& job, const LoadedTask& loaded, bool one_machine);

// For summaries: the scheme, and the settings of [sync] that differ from their defaults.
std::string sync_text(const Job& job);

}  // namespace hemiola
