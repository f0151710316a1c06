#include "cli/calibration.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

TEST(Calibration, What_was_written_is_read_for_jobs_of_the_same_kind) {
  const test::TempFolder folder;
  const std::string path = folder.path("new/c.json");
  const Job mf = make_job({}), wider = make_job({"model.dim=32"}),
            several = make_job({"cluster.nodes=2"});
  EXPECT_EQ(read_calibration(path, mf), std::nullopt);
  write_calibration(path, mf, 40);
  write_calibration(path, several, 90);
  EXPECT_EQ(read_calibration(path, mf), 40);
  EXPECT_EQ(read_calibration(path, several), 90);
  EXPECT_EQ(read_calibration(path, wider), std::nullopt);
}

TEST(Calibration, A_file_that_is_no_calibration_is_refused) {
  const test::TempFolder folder;
  EXPECT_THROW(read_calibration(folder.write("bad.json", "hello"), make_job({})), Error);
}

}  // namespace
}  // namespace hemiola
