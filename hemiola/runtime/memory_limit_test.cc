#include "hemiola/runtime/memory_limit.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "job/job_text.h"

namespace hemiola::runtime {
namespace {

std::string error_with(const std::string& scheme, uint64_t memory) {
  const Job job =
      make_job(JobText({"data.examples=2000", "data.users=5000", "data.items=5000",
                        "model.factors=31", "cluster.nodes=2", "sync.scheme=" + scheme}));
  const LoadedTask loaded = load_task(job, in_order);
  try {
    check_memory(job, *loaded.task, memory);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

TEST(RoomTest, A_model_whose_copies_do_not_fit_is_refused_with_the_scheme_that_spreads_it) {
  constexpr uint64_t kMb = 1'000'000;
  EXPECT_EQ(error_with("local", 100 * kMb), "");
  EXPECT_EQ(error_with("essp(3)", kMb), "");
  const std::string error = error_with("local", 5 * kMb);
  EXPECT_TRUE(error.starts_with("under sync.scheme=local each node needs ")) << error;
  EXPECT_TRUE(
      error.ends_with("and may use 5 MB; sync.scheme=essp(3) spreads the model over the nodes"))
      << error;
}

TEST(RoomTest, The_machine_has_some_memory) { EXPECT_GT(memory_of_machine(), 50'000'000u); }

}  // namespace
}  // namespace hemiola::runtime
