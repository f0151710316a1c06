#include "hemiola/runtime/position/variables.h"

#include <gtest/gtest.h>

#include <vector>

#include "hemiola/error.h"

namespace hemiola::runtime {
namespace {

TEST(Variables, A_state_that_no_message_could_carry_is_refused) {
  std::vector<std::byte> half(size_t{129} << 20);
  Variables variables;
  variables.add("first", Variables::in_place("first", half));
  EXPECT_NO_THROW(variables.save());
  variables.add("second", Variables::in_place("second", half));
  EXPECT_THROW(variables.save(), Error);
}

}  // namespace
}  // namespace hemiola::runtime
