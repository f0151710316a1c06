#include "hemiola/train/report.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "hemiola/core/text/human.h"
#include "hemiola/report/early_stopping.h"
#include "hemiola/report/json_text.h"
#include "hemiola/train/run_settings.h"

namespace hemiola {

Report::Report(const Job& job, const LoadedTask& loaded, const Flags& flags, std::string world,
               double load_seconds, Progress& progress)
    : flags_(flags),
      settings_(run_settings(job, flags, loaded)),
      progress_(progress),
      metrics_(flags.out),
      task_(*loaded.task),
      has_rate_(std::ranges::any_of(job.values,
                                    [](auto& v) { return v.first == "train.learning_rate"; })) {
  summary_.job = job.name;
  summary_.model = job.model_name;
  summary_.sync = sync_text(job);
  summary_.world = std::move(world);
  summary_.seed = job.seed;
  summary_.nodes = job.cluster.nodes;
  summary_.workers = job.cluster.nodes * job.cluster.workers;
  summary_.load_seconds = load_seconds;
  if (flags.resume) summary_.resumed = ResumedFrom{flags.resume.path, flags.resume.epoch};
  summary_.evaluated_on = loaded.evaluated_on;
  measured_without_validation_ = settings_.open && !loaded.solves
                                     ? evaluated_and_chosen_on(job, loaded, "the best epoch")
                                     : loaded.evaluated_on;
  for (const TableSpec& table : loaded.task->tables()) summary_.table_names.push_back(table.name);
  // About as much as model and summary need. A disk that cannot give it is no reason not to train.
  uint64_t bytes = (64 << 10) + 512 * std::min(settings_.epochs, 1000U);
  for (const TableSpec& table : loaded.task->tables()) {
    constexpr size_t kKeyAndName = 24;
    if (job.train.save) bytes += table.rows * (sizeof(float) * table.row_length + kKeyAndName);
  }
  // Some models list their examples in known.txt.
  const uint64_t examples = job.train.save ? loaded.task->plan(summary_.workers).examples() : 0;
  bytes += std::min<uint64_t>(8 * examples, 64 << 20);
  std::error_code unknown;
  bytes = std::min<uint64_t>(bytes, std::filesystem::space(flags.out, unknown).available / 2);
  reserve_ = ::open(flags.out.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (::fallocate(reserve_, 0, 0, static_cast<off_t>(bytes)) != 0) Report::free_reserve();
}

bool Report::free_reserve() { return reserve_ >= 0 && ::close(std::exchange(reserve_, -1)) == 0; }

void Report::epoch(const EpochRecord& record) {
  add(record);
  progress_.epoch(record, settings_.open ? 0 : settings_.epochs);
}

void Report::done_before(const std::vector<EpochRecord>& records) {
  saving(0);
  for (size_t e = summary_.epochs.size(); e < records.size(); ++e) {
    add(records[e]);
  }
}

void Report::add(const EpochRecord& record) {
  summary_.epochs.push_back(record);
  if (!record.metrics.empty() && !deciding(record.metrics).name.starts_with("valid_")) {
    summary_.evaluated_on = measured_without_validation_;
  }
  const std::string error = metrics_.add(record);
  if (error.empty() || std::exchange(said_unwritten_, true)) return;
  progress_.log(Level::warning, error + "; training goes on, and what is missing there follows");
}

void Report::finished(const RunTotals& totals, double seconds) {
  summary_.totals = totals;
  summary_.membership_changes = totals.membership_changes;
  summary_.seconds = seconds;
  has_result_ = true;
  if (settings_.open)
    summary_.kept = early_stopping_of(summary_.epochs).best;  // until kept() says more
  const EpochRecord* kept = summary_.result();
  if (totals.ended_early) return;
  if (settings_.open && kept && is_unsolved(*kept)) {
    progress_.log(Level::warning, "the weights still move after " + std::to_string(kept->epoch) +
                                      " epochs, so they are not the exact solution; set "
                                      "train.epochs higher" +
                                      (summary_.workers > 1 ? ", or take fewer workers" : ""));
  }
  const double loss = kept ? kept->loss : 0;
  const double guessing = loss > 0 ? task_.guessing() : 0;
  if (guessing == 0 || loss < 0.99 * guessing) return;
  char text[160];
  std::snprintf(
      text, sizeof text,
      "the model has learnt nothing: its loss is %.4g, and guessing has %.4g; train longer%s", loss,
      guessing, has_rate_ ? ", or try another train.learning_rate" : "");
  progress_.log(Level::warning, text);
}

void Report::saving(uint64_t bytes) {
  saving_.reset();
  if (bytes > 0) saving_.emplace(progress_, Activity::Is::saving, bytes);
}

void Report::saved(const std::string& folder, uint64_t bytes) {
  model_line_ = "model:   " + folder + "  " + human_bytes(bytes) + "\n";
}

std::function<void()> Report::draft() {
  saving(0);
  return draft_summary(flags_.out, summary_);
}

void Report::publish() {
  // Signals wait until the file is complete, so that no half of it is left.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  try {
    draft()();
  } catch (...) {
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    throw;
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Report::print_result() {
  progress_.result(summary_, flags_.mark.empty() ? "" : flags_.out);
  if (!model_line_.empty()) progress_.text(model_line_);
  if (flags_.json) {
    const std::string json = to_json(summary_);
    std::fwrite(json.data(), 1, json.size(), stdout);
    std::fflush(stdout);
  }
}

std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen) {
  constexpr std::string_view kHeldOut = "held-out";
  const std::string fold = job.text("data.test_fold");
  const bool has_test_data = !job.data.test.empty() || (!fold.empty() && fold != "0");
  std::string text = loaded.evaluated_on;
  const size_t at = text.find(kHeldOut);
  if (!has_test_data || at == text.npos) return text;
  return text.replace(at, kHeldOut.size(), "test") + " (optimistic: they also chose " + chosen +
         ")";
}

std::string sharing_text(const Job& job, const LoadedTask& loaded, bool one_machine) {
  const std::string pace = loaded.task->pace().empty() ? "" : loaded.task->pace() + "\n";
  if (job.cluster.nodes == 1 || job.has_named("sync.scheme")) return pace;
  const SyncOptions& sync = job.sync;
  const bool merges = sync.averages() && sync.average.rule.merges();
  std::string text = sync.scheme->name() +
                     (sync.rotates()    ? ": rows travel to the node that works on them"
                      : merges          ? ": nodes merge what they have changed now and then"
                      : sync.averages() ? ": nodes take the mean of their models now and then"
                                        : ": nodes share rows in tables") +
                     "\n" + pace;
  if (!one_machine) return text;
  const uint32_t workers = job.cluster.nodes * job.cluster.workers;
  return text + "all nodes are on this machine: one process would be faster, --nodes 1 --workers " +
         std::to_string(workers) + "\n";
}

std::string sync_text(const Job& job) {
  const SyncOptions& sync = job.sync;
  std::string text = sync.scheme->name();
  for (const auto& [table, staleness] : sync.tables) text += " " + table + "=" + staleness.name();
  if (sync.placement->adapts() && !sync.scheme->rotate)
    text += " placement=" + sync.placement->name();
  for (const auto& [table, placement] : sync.placements) {
    text += " " + table + ".placement=" + placement.name();
  }
  return text;
}

}  // namespace hemiola
