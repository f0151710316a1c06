#include "hemiola/table/options/sampling.h"

#include <gtest/gtest.h>

#include "hemiola/table/table_set.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::string sampling_parse_error(std::string_view text) {
  try {
    parse_sampling(text);
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

TEST(SamplingTest, Every_rule_name_survives_a_round_trip) {
  for (const char* text : {"independent", "pool(16, 250)", "pool(1, 3)", "local"}) {
    EXPECT_EQ(parse_sampling(text).name(), text);
  }
  EXPECT_EQ(parse_sampling("pool").name(), "pool(16, 250)");
  EXPECT_EQ(parse_sampling("pool( 4,1000 )").name(), "pool(4, 1000)");
}

TEST(SamplingTest, By_default_draws_are_reused_only_if_they_are_many_and_must_be_fetched) {
  Sampling sampling;
  const auto rule = [&](uint32_t draws, bool is_local = false) {
    return sampling.rule_for({.draws_per_example = draws}, is_local).name();
  };
  EXPECT_EQ(rule(1), "independent");
  EXPECT_EQ(rule(5), "pool(5, 250)");
  EXPECT_EQ(rule(200), "pool(16, 250)");
  EXPECT_EQ(rule(200, true), "independent");
  sampling.rule = parse_sampling("independent");
  EXPECT_EQ(rule(200), "independent");
}

TEST(SamplingTest, An_invalid_rule_is_rejected_with_the_valid_choices) {
  EXPECT_EQ(sampling_parse_error("naive"),
            "unknown sampling `naive`: use independent, pool, pool(U, G) or local");
  for (const char* text : {"pool(", "pool()", "pool(3)", "pool(3,)", "pool(3, 4", "pool(3, 4) ",
                           "pool(-1, 4)", "pool(x, 4)", "pool(3; 4)", "pool(99999999999, 4)"}) {
    EXPECT_NE(sampling_parse_error(text).find("as in `pool(16, 250)`"), std::string::npos) << text;
  }
  EXPECT_EQ(sampling_parse_error("pool(0, 9)"),
            "`pool(0, 9)` would use a draw 0 times; the allowed range is 1 to 10000 times");
  EXPECT_EQ(sampling_parse_error("pool(9, 0)"),
            "`pool(9, 0)` has groups of 0 draws; the allowed range is 1 to 10000000");
}

std::vector<TableOptions> one_table(const char* staleness, bool strict = false) {
  TableOptions table;
  table.spec = {"words", 10, 3, 0, {}};
  table.staleness = parse_staleness(staleness);
  table.staleness.strict = strict;
  return {table};
}

std::string sampler_setup_error(uint32_t table, uint32_t first, uint32_t count,
                                SamplingRule rule = {}, bool strict = false, uint32_t nodes = 2) {
  const SamplerSpec spec{"negatives", TableId{table}, Key{first}, count, nullptr};
  try {
    TableSet({one_table("bsp", strict), {{spec}, rule, 1}}, {NodeId{0}, nodes, 1});
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

TEST(SamplingTest, A_sampler_must_draw_from_an_existing_table_and_from_keys_within_it) {
  EXPECT_EQ(sampler_setup_error(0, 2, 8), "");
  EXPECT_EQ(sampler_setup_error(1, 0, 5),
            "sampler `negatives` draws from table number 1, but there are 1 tables");
  EXPECT_EQ(sampler_setup_error(0, 2, 9),
            "sampler `negatives` draws keys up to 10 from table `words`, which has 10 rows");
  EXPECT_EQ(sampler_setup_error(0, 2, UINT32_MAX),
            "sampler `negatives` draws keys up to 4294967296 from table `words`, which has 10 "
            "rows");
  EXPECT_EQ(sampler_setup_error(0, 2, 0), "sampler `negatives` has no keys to draw from");
}

TEST(SamplingTest, Timing_dependent_sampling_is_rejected_for_a_strict_table_on_several_nodes) {
  const bool strict = true;
  const SamplingRule local = parse_sampling("local");
  EXPECT_EQ(sampler_setup_error(0, 0, 10, local, strict),
            "table `words` uses strict synchronisation, which must be deterministic, but sampling "
            "`local` depends on which rows have arrived; use independent or pool");
  EXPECT_EQ(sampler_setup_error(0, 0, 10, local, !strict), "");
  EXPECT_EQ(sampler_setup_error(0, 0, 10, local, strict, 1), "");
  EXPECT_EQ(sampler_setup_error(0, 0, 10, parse_sampling("pool"), strict), "");
}

}  // namespace
}  // namespace hemiola
