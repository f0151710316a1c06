#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "hemiola/train/report.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

TEST(Report, The_scheme_is_told_with_what_differs_from_it) {
  EXPECT_EQ(sync_text(make_job({"sync.scheme=essp(3)"})), "essp(3)");
  EXPECT_EQ(sync_text(make_job({"sync.scheme=essp(3)", "sync.tables.items=bsp"})),
            "essp(3) items=bsp");
}

TEST(Report, Its_files_stand_when_it_is_published) {
  const Job job = make_job({"data.examples=100"});
  const LoadedTask loaded = load_task(job, in_order);
  Flags flags;
  flags.out = testing::TempDir() + "/hemiola_report_test" + std::to_string(getpid());
  flags.quiet = true;
  std::filesystem::remove_all(flags.out);
  Progress progress(progress_options(flags));
  Report report(job, loaded, flags, "net", 0, progress);
  report.epoch({1, 1, 1, 0.5, 90, {{"rmse", 1}}});
  EXPECT_GT(std::filesystem::file_size(flags.out + "/metrics.jsonl"), 0u);
  EXPECT_FALSE(std::filesystem::exists(flags.out + "/summary.json"));
  report.finished({}, 1);
  report.publish();
  EXPECT_TRUE(std::filesystem::exists(flags.out + "/summary.json"));
  EXPECT_TRUE(report.has_result());
  const Report successor(job, loaded, flags, "net", 0, progress);
  EXPECT_FALSE(report.has_result());
  std::filesystem::remove_all(flags.out);
}

}  // namespace
}  // namespace hemiola
