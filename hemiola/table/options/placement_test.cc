#include "hemiola/table/options/placement.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TEST(PlacementTest, Every_placement_name_survives_a_round_trip) {
  for (const char* name :
       {"static", "relocate", "replicate", "replicate(100)", "nups", "nups(7)", "intent"}) {
    EXPECT_EQ(parse_placement(name).name(), name);
  }
}

TEST(PlacementTest, An_invalid_placement_is_rejected) {
  for (const char* text : {"", "dynamic", "nups()", "nups(0)", "nups(x)", "replicate(-1)",
                           "relocate(3)", "nups(99999999999)"}) {
    EXPECT_THROW(parse_placement(text), Error) << text;
  }
}

}  // namespace
}  // namespace hemiola
