#include "tune/tune.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <map>
#include <span>

#include "data/files/thread_runner.h"
#include "hemiola/core/check.h"
#include "hemiola/core/text/human.h"
#include "hemiola/core/text/json.h"
#include "hemiola/core/text/number_text.h"
#include "job/catalogue.h"
#include "trainer/early_stopping.h"
#include "trainer/trainer.h"
#include "tune/run_trial.h"
#include "tune/search.h"

namespace hemiola {
namespace {

// If the first trial uses more than this share of the time, the epochs that it has finished become
// the limit for all trials.
constexpr double kFirstTrialTimeShare = 1.0 / 8;
// A shorter trial would only show which settings learn fastest at the start.
constexpr size_t kMinTrialEpochs = 3;

bool is_set_by_user(const JobText& text, const std::string& key) {
  const auto& all = text.entries();
  return std::any_of(all.begin(), all.end(),
                     [&](const auto& entry) { return entry.key == key && !entry.guessed; });
}

// The job for a trial. The searched settings do not depend on the cluster, so one process is
// enough.
JobText trial_text(const JobText& text, const Job& job) {
  JobText trial;
  for (const JobText::Entry& entry : text.entries()) {
    const bool is_about_nodes = entry.key.starts_with("sync.") ||
                                entry.key.starts_with("checkpoint.") ||
                                entry.key.starts_with("cluster.");
    // The time of a trial is limited by the budget of the search.
    if (entry.key == "train.time") continue;
    if (!is_about_nodes || entry.key == "cluster.workers") trial.add(entry);
  }
  trial.set("train.save=false");
  // More evaluations end bad trials sooner. But under early stopping they would also change the
  // epoch in which training ends, and so the result.
  if (job.train.epochs > 0 && !is_set_by_user(text, "train.evaluate_every")) {
    trial.set("train.evaluate_every=1");
  }
  // Keep the test data out of the search if there are validation data.
  if (!job.data.valid.empty()) trial.set("train.evaluate_on=valid");
  return trial;
}

std::string join_words(const std::vector<std::string>& words, const char* separator) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : separator) + word;
  return text;
}

// The setting at position `at` (0 to 1) of its range as "key=value", with two significant digits.
std::string setting_text(const SearchRange& range, double at) {
  double value = range.low * std::pow(range.high / range.low, at);
  parse_all(fmt::format("{:.1e}", value), value);
  const bool whole = find_known(range.key)->setting.kind() == Setting::Kind::whole;
  return range.key + "=" + number_text(whole ? std::round(value) : value);
}

double least_error(std::span<const EpochRecord> epochs) {
  double least = kNoValue;
  for (const EpochRecord& e : epochs) {
    if (!e.metrics.empty()) least = std::min(least, error_of(deciding_metric(e.metrics)));
  }
  return least;
}

class Trials {
 public:
  Trials(const JobText& text, const BudgetFractionUsed& budget_used, EventStream& events)
      : budget_used_(budget_used), events_(events) {
    const Job job = make_job(text);
    text_ = trial_text(text, job);
    std::vector<std::string> set_by_user;
    for (const SearchRange& range : job.model->search_ranges()) {
      if (is_set_by_user(text, range.key)) {
        set_by_user.push_back(range.key);
        continue;
      }
      ranges_.push_back(range);
      const double value = leading_number<double>(job.engine.text(range.key));
      const double at = std::log(value / range.low) / std::log(range.high / range.low);
      start_.push_back(value > 0 ? std::clamp(at, 0.0, 1.0) : 0.5);
    }
    if (!ranges_.empty()) return;
    throw Error(set_by_user.empty() ? "a model of kind " + job.model_name + " has nothing to tune"
                                    : "there is nothing to tune, because the job sets " +
                                          join_words(set_by_user, " and ") +
                                          "; remove the settings that should be tuned");
  }

  TuningResult run() {
    search(start_, [this](const Point& at) { return error(at); });
    if (!first_failure_.empty() && least_ == kNoValue) throw Error(first_failure_);
    if (least_ == kNoValue) {
      throw Error("the search ended before the first evaluation; give it more time with --time");
    }
    tuned_.job_has_more_epochs = !plan_.stops_early && best_epochs_.size() < plan_.epochs;
    return std::move(tuned_);
  }

 private:
  double error(const Point& at) {
    std::vector<std::string> settings;
    for (size_t i = 0; i < ranges_.size(); ++i) {
      if (at[i] != start_[i]) settings.push_back(setting_text(ranges_[i], at[i]));
    }
    if (budget_used_() >= 1) return kNoValue;
    const auto [known, is_new] = errors_.emplace(settings, kNoValue);
    if (is_new) known->second = run_one(settings);
    return known->second;
  }

  double run_one(const std::vector<std::string>& settings) {
    JobText text = text_;
    for (const std::string& s : settings) text.set(s);
    const Job job = make_job(text);
    const auto print_line = [this](const std::string& line) { events_.text(line + "\n"); };
    const LoadedTask loaded =
        load_task(job, thread_runner(job.engine.workers()), {.on_progress = print_line});
    if (tuned_.trials++ == 0) begin_search(loaded);
    const double begun = budget_used_();
    TrialRun run = run_trial(
        job, loaded, [&](auto epochs) { return should_continue(epochs, budget_used_() - begun); },
        events_);
    if (!run.error.empty() && first_failure_.empty()) first_failure_ = run.error;
    if (!run.result) {
      events_.emit(TrialFinished{tuned_.trials, settings, {}, false});
      return kNoValue;
    }
    const TuningResult::Trial trial{settings, deciding_metric(run.result->metrics)};
    if (settings.empty()) tuned_.first = trial;
    // Without early stopping, the result is the model of the last epoch. A trial that was cut short
    // says little about that model, which may be overfitted, so it cannot become the best.
    const bool is_comparable =
        plan_.stops_early || best_epochs_.empty() || run.epochs.size() >= best_epochs_.size();
    const double error =
        is_comparable ? error_of(trial.quality) : std::max(error_of(trial.quality), least_);
    const bool is_best = is_clearly_less(error, least_);
    events_.emit(TrialFinished{tuned_.trials, settings, run.result->metrics, is_best});
    if (!is_best) return error;
    least_ = error;
    best_epochs_ = std::move(run.epochs);
    tuned_.best = trial;
    print_trial(trial);
    return error;
  }

  void begin_search(const LoadedTask& loaded) {
    if (!loaded.holds_out()) {
      throw Error(
          "there are no held-out data on which to compare settings; set data.hold_out, or name a "
          "file with data.test");
    }
    const Job job = make_job(text_);
    plan_ = training_plan(job, loaded);
    tuned_.evaluated_on = job.data.valid.empty()
                              ? evaluated_and_chosen_on(job, loaded, "the settings")
                              : loaded.evaluated_on;
    std::vector<std::string> keys;
    for (const SearchRange& range : ranges_) keys.push_back(range.key);
    events_.text(loaded.description + "\ntuning " + join_words(keys, ", ") + "\n");
  }

  void print_trial(const TuningResult::Trial& trial) const {
    const std::string line =
        fmt::format("trial {:<3} {} {:<8.5g} {:>8}  ", tuned_.trials, trial.quality.name,
                    trial.quality.value, human_seconds(best_epochs_.back().elapsed));
    const std::string settings = join_words(trial.settings, " ");
    events_.text(line + (settings.empty() ? "the job's own settings" : settings) + "\n");
  }

  // `time_share` is the share of the time budget that this trial has used.
  bool should_continue(std::span<const EpochRecord> epochs, double time_share) {
    if (budget_used_() >= 1) return false;
    if (epochs.size() < kMinTrialEpochs) return true;
    const bool first = best_epochs_.empty();
    if (first && time_share > kFirstTrialTimeShare && least_error(epochs) < kNoValue) {
      tuned_.epochs = static_cast<uint32_t>(epochs.size());
    }
    return (tuned_.epochs == 0 || epochs.size() < tuned_.epochs) && !is_behind(epochs);
  }

  // Whether the trial is worse than the best one was after half as many epochs. It is then unlikely
  // to catch up. But the best trial may have overfitted, and ended worse than it was at that point.
  // A trial that is better than that final result is therefore not behind.
  bool is_behind(std::span<const EpochRecord> epochs) const {
    const std::span best(best_epochs_);
    const double best_at_half = least_error(best.first(std::min(best.size(), epochs.size() / 2)));
    return least_error(epochs) > std::max(best_at_half, least_);
  }

  const BudgetFractionUsed& budget_used_;
  EventStream& events_;
  JobText text_;
  std::vector<SearchRange> ranges_;
  Point start_;
  TrainingPlan plan_;  // the same for all trials

  std::map<std::vector<std::string>, double> errors_;  // by settings
  double least_ = kNoValue;
  std::vector<EpochRecord> best_epochs_;
  std::string first_failure_;  // the error of the first trial that failed
  TuningResult tuned_;
};

}  // namespace

TuningResult tune(const JobText& text, const BudgetFractionUsed& budget_used, EventStream& events) {
  return Trials(text, budget_used, events).run();
}

std::string result_text(const TuningResult& tuned) {
  const TuningResult::Trial &first = tuned.first, &best = tuned.best;
  const auto quality = [](const TuningResult::Trial& t) {
    return metrics_text({t.quality}).substr(2);
  };
  std::string text = "result:  " + quality(best);
  if (!tuned.evaluated_on.empty()) text += " on " + tuned.evaluated_on;
  if (tuned.trials == 1) return text + "; there was no time for a second trial\n";
  text += fmt::format(" after {} trials", tuned.trials);
  if (tuned.epochs > 0) text += fmt::format(" of {} epochs", tuned.epochs);
  if (best.settings.empty()) return text + "; no other settings were better\n";
  return text + "; before: " + (first.quality.name.empty() ? "none" : quality(first)) + "\n";
}

std::string to_json(const TuningResult& tuned, const std::string& job_file) {
  const auto quality = [](const Metric& m) {
    return m.name.empty() ? Json() : Json(Json::Object{{m.name, m.value}});
  };
  Json::Array settings(tuned.best.settings.begin(), tuned.best.settings.end());
  return to_text(Json::Object{{"job_file", job_file},
                              {"settings", std::move(settings)},
                              {"quality", quality(tuned.best.quality)},
                              {"quality_before", quality(tuned.first.quality)},
                              {"trials", tuned.trials}},
                 1) +
         "\n";
}

Job tuned_job(JobText text, const TuningResult& tuned) {
  for (const std::string& setting : tuned.best.settings) text.set(setting);
  const Job job = make_job(text);
  if (job.data.valid.empty() || job.data.test.empty() ||
      job.engine.has_named("train.evaluate_on")) {
    return job;
  }
  // Early stopping then uses the validation data, as the search did, so the test data stay unseen.
  text.set("train.evaluate_on=both");
  return make_job(text);
}

}  // namespace hemiola
