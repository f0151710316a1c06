#include "tune/run_trial.h"

#include <gtest/gtest.h>

#include "data/files/lines.h"
#include "job/job_for_test.h"

namespace hemiola {
namespace {

TrialRun run(std::initializer_list<std::string> settings, const ShouldContinue& should_continue) {
  JobText text(settings);
  for (const char* s :
       {"data.examples=20000", "data.users=200", "data.items=100", "train.save=false"}) {
    text.set(s);
  }
  const Job job = make_job(text);
  EventStream progress({.quiet = true});
  return run_trial(job, load_task(job, run_sequentially), should_continue, progress);
}

TEST(RunTrial, A_trial_returns_its_epochs_and_the_metrics_of_its_result) {
  for (const char* workers : {"cluster.workers=1", "cluster.workers=2"}) {
    const TrialRun trial = run({"train.epochs=3", workers}, [](auto) { return true; });
    EXPECT_EQ(trial.error, "");
    ASSERT_EQ(trial.epochs.size(), 3u);
    ASSERT_TRUE(trial.result);
    EXPECT_EQ(trial.result->epoch, 3u);
    EXPECT_LT(trial.result->metrics.at(0).value, 1.2);
  }
}

TEST(RunTrial, A_trial_ends_when_should_continue_returns_false) {
  const TrialRun trial =
      run({"train.epochs=100000"}, [](auto epochs) { return epochs.size() < 5; });
  EXPECT_EQ(trial.error, "");
  EXPECT_EQ(trial.epochs.size(), 5u);
}

TEST(RunTrial, Divergence_is_returned_as_a_failed_trial_and_not_thrown) {
  const TrialRun trial =
      run({"train.learning_rate=1000", "train.optimizer=sgd"}, [](auto) { return true; });
  EXPECT_NE(trial.error.find("diverged"), std::string::npos) << trial.error;
  EXPECT_FALSE(trial.result);
}

}  // namespace
}  // namespace hemiola
