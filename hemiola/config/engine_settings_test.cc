#include "hemiola/engine_settings.h"

#include <gtest/gtest.h>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/settings_for_test.h"

namespace hemiola {
namespace {

TEST(EngineSettings, A_program_gets_locked_updates_and_static_placement_by_default) {
  EXPECT_EQ(parsed({}).scheme(), "shared");
  EXPECT_EQ(parsed({}).text("sync.updates"), "locked");
  const EngineSettings four = parsed({"cluster.nodes=4"});
  EXPECT_EQ(four.scheme(), "ssp(3)");
  EXPECT_EQ(parsed({"sync.scheme=exact"}).text("sync.scheme"), "exact");
  EXPECT_EQ(four.text("sync.updates"), "locked");
  EXPECT_EQ(four.text("sync.placement"), "static");
}

TEST(EngineSettings, A_program_may_rotate_and_merge_on_any_number_of_nodes) {
  for (const char* nodes : {"cluster.nodes=1", "cluster.nodes=4"}) {
    EXPECT_TRUE(parsed({nodes, "sync.scheme=rotate"}).rotates());
    EXPECT_EQ(parsed({nodes, "sync.scheme=rotate"}).text("sync.updates"), "lockfree");
    EXPECT_TRUE(parsed({nodes, "sync.scheme=ssp(1)", "sync.placement=rotate"}).rotates());
    EXPECT_TRUE(parsed({nodes, "sync.scheme=merge"}).merges());
    EXPECT_FALSE(parsed({nodes, "sync.scheme=local(8)"}).merges());
  }
}

TEST(EngineSettings, The_later_entry_wins_and_the_named_settings_rebuild_the_same_values) {
  const EngineSettings first = parsed({"job.seed=3", "checkpoint.every=2 epochs", "job.seed=4"});
  EXPECT_EQ(first.seed(), 4u);
  EXPECT_EQ(EngineSettings::parse(first.named()).values(), first.values());
}

TEST(EngineSettings, Changing_a_copy_does_not_change_the_original) {
  const EngineSettings original = parsed({"job.seed=3"});
  EngineSettings copy = original;
  copy.config().seed = 4;
  EXPECT_EQ(original.seed(), 3u);
}

TEST(EngineSettings, Unknown_keys_and_settings_without_effect_are_refused) {
  EXPECT_EQ(parse_error({"sync.schem=bsp"}),
            "unknown key `sync.schem` in the test: did you mean `sync.scheme`?");
  EXPECT_NE(parse_error({"model.dim=8"}), "");
  EXPECT_NE(parse_error({"sync.scheme=gossip", "sync.outer_rate=1"}), "");
  EXPECT_EQ(parse_error({"sync.scheme=gossip", "sync.strict=false"}), "");
}

TEST(EngineSettings, An_old_value_is_refused_with_the_new_one) {
  EXPECT_EQ(parse_error({"sync.scheme=lend"}),
            "`sync.scheme=lend` in the test no longer exists; write rotate");
  EXPECT_TRUE(parse_error({"sync.updates=exact"}).ends_with("write locked"));
  EXPECT_TRUE(parse_error({"sync.placements.items=lend"}).ends_with("write rotate"));
  EXPECT_EQ(parsed({"sync.scheme=local(8)"}).scheme(), "local(8)");
}

TEST(EngineSettings, A_removed_setting_says_what_to_do) {
  EXPECT_NE(parse_error({"sync.scheme=gossip", "sync.max_gap=8"}).find("no longer exists; leave"),
            std::string::npos);
}

TEST(EngineSettings, A_reaction_to_silence_is_refused_if_silent_nodes_are_removed_anyway) {
  EXPECT_NE(parse_error({"cluster.nodes=2", "cluster.on_silence=end"}), "");
  EXPECT_EQ(parse_error({"cluster.nodes=2", "cluster.on_silence=end", "cluster.on_loss=end"}), "");
}

TEST(EngineSettings, The_error_for_a_number_that_is_too_large_gives_the_upper_limit) {
  const std::string error = parse_error({"job.seed=9100000000000000000"});
  EXPECT_NE(error.find("from 0 to"), std::string::npos) << error;
}

}  // namespace
}  // namespace hemiola
