#include "tune/tune.h"

#include <gtest/gtest.h>

#include "data/files/lines.h"
#include "tune/run_trial.h"

namespace hemiola {
namespace {

JobText small_job(std::initializer_list<std::string> settings) {
  JobText text(settings);
  for (const char* setting : {"data.examples=4000", "data.users=200", "data.items=100",
                              "model.dim=16", "cluster.workers=1", "train.save=false"}) {
    text.set(setting);
  }
  return text;
}

TuningResult tune_without_time_limit(const JobText& text) {
  EventStream events({.quiet = true});
  return tune(
      text, [] { return 0.0; }, events);
}

double quality_after_training(const Job& job) {
  EventStream events({.quiet = true});
  const TrialRun run = run_trial(
      job, load_task(job, run_sequentially), [](auto) { return true; }, events);
  return run.result.value().metrics.at(0).value;
}

TEST(Tune, The_tuned_job_reaches_the_reported_quality_although_fixed_epochs_overfit) {
  const JobText text = small_job({"train.epochs=60"});
  const TuningResult tuned = tune_without_time_limit(text);
  EXPECT_EQ(tuned.best.quality.value, quality_after_training(tuned_job(text, tuned)));
  EXPECT_LE(tuned.best.quality.value, quality_after_training(make_job(text)));
}

TEST(Tune, Trials_keep_an_interval_of_evaluations_that_the_user_has_not_chosen) {
  JobText text = small_job({"model.l2=0.001"});
  text.add({.key = "train.evaluate_every", .value = std::string("7"), .guessed = true});
  EXPECT_EQ(tune_without_time_limit(text).first.quality.value,
            quality_after_training(make_job(text)));
}

// The engine looks at the time limit only a few times a second, so the trial must be long.
TEST(Tune, The_time_limit_of_the_job_does_not_end_a_trial) {
  bool has_finished_trial = false;
  EventStream events({.quiet = true}, [&](const RunEvent& event) {
    has_finished_trial = has_finished_trial || std::holds_alternative<TrialFinished>(event);
  });
  const auto budget_used = [&] { return has_finished_trial ? 1.0 : 0.0; };
  const JobText text = small_job({"train.epochs=5000", "train.time=0.001s"});
  EXPECT_EQ(tune(text, budget_used, events).first.quality.name, "rmse");
}

TEST(Tune, The_result_says_if_the_trials_had_fewer_epochs_than_the_job) {
  const JobText text = small_job({"train.epochs=60", "model.l2=0.001"});
  EXPECT_FALSE(tune_without_time_limit(text).job_has_more_epochs);
  // Two calls come before the first trial trains, so that trial seems to take half of the budget.
  int calls = 0;
  const auto budget_used = [&] { return ++calls <= 2 ? 0.0 : 0.5; };
  EventStream events({.quiet = true});
  EXPECT_TRUE(tune(text, budget_used, events).job_has_more_epochs);
}

}  // namespace
}  // namespace hemiola
