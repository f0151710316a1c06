#include "hemiola/config/sync.h"

#include <gtest/gtest.h>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/settings_for_test.h"

namespace hemiola {
namespace {

TEST(Sync, Strict_is_a_kind_of_bsp) {
  EXPECT_EQ(parsed({"sync.scheme=bsp", "sync.strict=true"}).text("sync.scheme"), "bsp strict");
  EXPECT_TRUE(parsed({"sync.scheme=bsp strict"}).strict());
  EXPECT_NE(parse_error({"sync.scheme=async", "sync.strict=true"}), "");
}

TEST(Sync, A_table_with_a_scheme_of_its_own_does_not_escape_from_strict_mode) {
  const EngineSettings job =
      parsed({"sync.scheme=bsp", "sync.strict=true", "sync.tables.factors=bsp"});
  EXPECT_TRUE(job.config().sync.staleness_of("factors").strict);
  EXPECT_NE(parse_error({"sync.scheme=bsp strict", "sync.tables.factors=async"}), "");
}

TEST(Sync, An_unknown_scheme_is_rejected_with_the_valid_choices) {
  const std::string error = parse_error({"sync.scheme=allredoce"});
  EXPECT_NE(error.find("allreduce"), std::string::npos) << error;
  EXPECT_NE(error.find("essp"), std::string::npos) << error;
  EXPECT_NE(parse_error({"sync.tables.factors=sspp(1)"}), "");
}

TEST(Sync, Averaging_schemes_are_recognised_and_reject_the_settings_of_tables) {
  const EngineSettings job = parsed({"sync.scheme=groups(4,3)"});
  EXPECT_TRUE(job.averages());
  EXPECT_EQ(job.text("sync.scheme"), "groups(4, 3)");
  EXPECT_TRUE(parsed({"sync.scheme=gossip", "sync.topology=random(3)"}).averages());
  EXPECT_FALSE(parsed({}).averages());
  EXPECT_NE(parse_error({"sync.scheme=groups(4,5)"}).find("write groups(M)"), std::string::npos);
  EXPECT_NE(parse_error({"sync.scheme=gossip", "sync.topology=rong"}).find("ring"),
            std::string::npos);
  for (const char* setting : {"sync.placement=intent", "sync.placements.factors=nups",
                              "sync.tables.factors=bsp", "sync.sampling=local"}) {
    EXPECT_NE(parse_error({"sync.scheme=allreduce", setting}).find("only to sync.scheme = "),
              std::string::npos)
        << setting;
  }
}

TEST(Sync, Strict_is_also_accepted_for_schemes_that_compute_exact_means) {
  for (const char* scheme : {"allreduce", "local(4)", "outer(8)"}) {
    const EngineSettings job = parsed({std::string("sync.scheme=") + scheme, "sync.strict=true"});
    EXPECT_EQ(job.scheme(), scheme);
    EXPECT_TRUE(job.strict());
  }
  EXPECT_NE(
      parse_error({"sync.scheme=gossip", "sync.strict=true"}).find("only to sync.scheme = \"bsp\""),
      std::string::npos);
}

TEST(Sync, A_codec_is_accepted_only_by_schemes_that_support_it) {
  EXPECT_EQ(parsed({"sync.scheme=local(8)", "sync.compress=quantise(4)"}).text("sync.compress"),
            "quantise(4)");
  EXPECT_NE(parse_error({"sync.scheme=allreduce", "sync.compress=zip"}).find("bf16"),
            std::string::npos);
  EXPECT_EQ(parsed({"sync.scheme=gossip", "sync.compress=topk(0.1)"}).text("sync.compress"),
            "topk(0.1)");
  EXPECT_NE(parse_error({"sync.scheme=local(8)", "sync.compress=auto"}).find("was removed"),
            std::string::npos);
  EXPECT_EQ(parsed({"sync.scheme=groups(4)", "sync.compress=bf16"}).text("sync.compress"), "bf16");
  EXPECT_NE(parse_error({"sync.scheme=groups(4)", "sync.compress=topk(0.1)"}).find("quantise(8)"),
            std::string::npos);
  EXPECT_NE(parse_error({"sync.scheme=backup_workers", "sync.compress=sign"}).find("quantise(2)"),
            std::string::npos);
}

TEST(Sync, Tables_accept_only_codecs_that_work_on_a_single_row) {
  EXPECT_EQ(parsed({"cluster.nodes=2", "sync.compress=quantise(8)"}).text("sync.compress"),
            "quantise(8)");
  EXPECT_EQ(parsed({"sync.scheme=ssp(2)", "sync.placement=intent", "sync.compress=bf16"})
                .text("sync.compress"),
            "bf16");
  for (const char* codec : {"topk(0.1)", "sign", "quantise(4, 1024)"}) {
    const std::string setting = std::string("sync.compress=") + codec;
    EXPECT_NE(parse_error({"sync.scheme=async", setting}).find("quantise(8)"), std::string::npos);
  }
  EXPECT_NE(parse_error({"sync.scheme=bsp strict", "sync.compress=bf16"}).find("bsp strict"),
            std::string::npos);
}

TEST(Sync, The_placement_does_not_decide_how_negatives_are_drawn) {
  EXPECT_EQ(parsed({"sync.placement=intent"}).text("sync.sampling"), "auto");
  EXPECT_EQ(parsed({"sync.placement=nups", "sync.sampling=pool(4, 100)"}).text("sync.sampling"),
            "pool(4, 100)");
  EXPECT_NE(parse_error({"sync.sampling=pools"}).find("unknown sampling `pools`"),
            std::string::npos);
}

TEST(Sync, An_unknown_placement_is_rejected_with_the_valid_choices) {
  for (const char* key : {"sync.placement=relocated", "sync.placements.factors=relocated"}) {
    const std::string error = parse_error({key});
    EXPECT_NE(error.find("`relocated`"), std::string::npos) << error;
    EXPECT_NE(error.find("relocate, replicate"), std::string::npos) << error;
  }
}

TEST(Sync, Strict_runs_need_static_placement) {
  const std::string error = parse_error({"sync.scheme=bsp strict", "sync.placement=intent"});
  EXPECT_EQ(error,
            "`bsp strict` needs placement \"static\", but it is \"intent\": if rows move or are "
            "copied on demand, runs are not bit-identical");
  EXPECT_EQ(parse_error({"sync.tables.a=bsp strict", "sync.placements.b=relocate"}), "");
  EXPECT_NE(parse_error({"sync.tables.a=bsp strict", "sync.placements.a=relocate"})
                .find("`bsp strict` of table `a`"),
            std::string::npos);
  EXPECT_NE(parse_error({"sync.tables.a=bsp strict", "sync.placement=replicate"}), "");
  EXPECT_NE(parse_error({"sync.scheme=bsp strict", "sync.placements.a=nups"}), "");
  EXPECT_NE(
      parse_error({"sync.scheme=bsp strict", "sync.sampling=local"}).find("independent or pool"),
      std::string::npos);
  EXPECT_EQ(parse_error({"sync.scheme=bsp strict", "sync.sampling=pool"}), "");
}

TEST(RemovedValues, The_scheme_pushsum_names_its_replacement) {
  for (const char* setting : {"sync.scheme=pushsum", "sync.scheme=pushsum(2)"}) {
    EXPECT_NE(parse_error({setting}).find("was removed; write gossip"), std::string::npos);
  }
}

}  // namespace
}  // namespace hemiola
