#include "hemiola/runtime/memory_limit.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "hemiola/runtime/node_setup.h"

namespace hemiola::runtime {
namespace {

std::string error_with(const std::string& scheme, uint64_t memory) {
  const EngineSettings settings = settings_of({.nodes = 2, .scheme = scheme});
  try {
    check_memory(settings.config(), std::vector<TableSpec>{{"factors", 10'000, 64}}, memory);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

TEST(MemoryLimit, A_model_whose_copies_do_not_fit_is_refused_with_the_scheme_that_spreads_it) {
  constexpr uint64_t kMb = 1'000'000;
  EXPECT_EQ(error_with("merge", 100 * kMb), "");
  EXPECT_EQ(error_with("essp(3)", kMb), "");
  const std::string error = error_with("merge", 5 * kMb);
  EXPECT_TRUE(error.starts_with("under sync.scheme=merge each node needs ")) << error;
  EXPECT_TRUE(
      error.ends_with("and may use 5 MB; sync.scheme=essp(3) spreads the model over the nodes"))
      << error;
}

TEST(MemoryLimit, The_machine_has_some_memory) { EXPECT_GT(memory_of_machine(), 50'000'000u); }

}  // namespace
}  // namespace hemiola::runtime
