#include "hemiola/unstable/core/variant.h"

#include <gtest/gtest.h>

#include <new>
#include <string>
#include <vector>

namespace hemiola {
namespace {

struct TooLargeToCopy {
  TooLargeToCopy() = default;
  TooLargeToCopy(const TooLargeToCopy&) { throw std::bad_alloc(); }
};

using Value = Variant<bool, std::string, std::vector<int>, std::vector<TooLargeToCopy>>;

// Not inlined, so that the compiler does not know which alternative is copied.
[[gnu::noipa]] Value copy_of(const Value& value) { return value; }

// With std::variant, this test crashes.
TEST(Variant, A_copy_for_which_memory_runs_out_throws_and_does_not_crash) {
  const Value value = std::vector<TooLargeToCopy>(1);
  EXPECT_THROW(copy_of(value), std::bad_alloc);
}

}  // namespace
}  // namespace hemiola
