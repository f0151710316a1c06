#include "trainer/resume.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

Job job_of(const std::vector<std::string>& overrides) { return make_job(JobText(overrides)); }

Manifest manifest_of(const Job& job) {
  Manifest manifest{.model = job.model_name, .sequence = 1};
  for (const auto& [key, value] : job.engine.values()) manifest.settings[key] = value;
  return manifest;
}

TEST(Resume, A_checkpoint_with_different_settings_is_rejected_and_the_setting_is_named) {
  const Manifest m = manifest_of(job_of({"model.dim=8", "train.learning_rate=0.1"}));
  require_compatible(m, job_of({"model.dim=8", "train.learning_rate=0.1"}));
  EXPECT_EQ(test::error_of(
                [&] { require_compatible(m, job_of({"model.dim=8", "train.learning_rate=0.2"})); }),
            "the checkpoint was written with train.learning_rate = 0.1, but this job has 0.2; "
            "resume with the same value, or start without --resume");
  EXPECT_NE(test::error_of([&] {
              require_compatible(m, job_of({"train.learning_rate=0.1"}));
            }).find("model.dim"),
            std::string::npos);
  EXPECT_NE(test::error_of([&] {
              require_compatible(m, job_of({"data.generator=clicks", "model.kind=linear"}));
            }).find("model.kind = mf"),
            std::string::npos);
}

TEST(Resume, The_cluster_size_the_scheme_and_the_number_of_epochs_may_differ) {
  const Manifest m = manifest_of(job_of({}));
  require_compatible(m, job_of({"cluster.nodes=4", "cluster.workers=2", "train.epochs=50",
                                "train.evaluate_every=5", "job.name=other", "sync.scheme=ssp(2)"}));
}

}  // namespace
}  // namespace hemiola
