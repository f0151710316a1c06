#include "hemiola/average/replicas/rule.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TEST(AverageRule, A_parsed_rule_is_written_back_in_its_canonical_form) {
  for (const char* text : {"allreduce", "merge", "local(8)", "outer(500)", "groups(4, 3)",
                           "groups(4, 4)", "gossip", "gossip(2)", "consensus", "backup_workers"}) {
    EXPECT_TRUE(is_averaging_scheme(text)) << text;
    EXPECT_EQ(parse_average(text).name(), text);
  }
  EXPECT_EQ(parse_average(" groups( 4 ,3 )").name(), "groups(4, 3)");
  EXPECT_EQ(parse_average("groups(5)").quorum, 5u);
}

TEST(AverageRule, Table_schemes_and_malformed_names_are_not_averaging_rules) {
  for (const char* text : {"bsp", "ssp(3)", "async", "shared", "", "("}) {
    EXPECT_FALSE(is_averaging_scheme(text)) << text;
  }
}

TEST(AverageRule, An_invalid_rule_is_rejected_with_the_correct_syntax) {
  for (const char* text :
       {"outer", "local()", "local(0)", "local(x)", "local(3", "outer(1,2)", "groups()",
        "groups(3,4)", "groups(4,1)", "groups(4,0)", "allreduce(2)", "backup_workers(tree)",
        "local", "merge(2)", "consensus()", "gossip(99999999999)"}) {
    try {
      parse_average(text);
      FAIL() << text;
    } catch (const Error& e) {
      EXPECT_NE(std::string(e.what()).find("; write "), std::string::npos) << e.what();
    }
  }
  EXPECT_THROW(parse_average("ssp(3)"), Error);
}

}  // namespace
}  // namespace hemiola
