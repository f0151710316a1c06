#include "hemiola/config/sync.h"

#include <gtest/gtest.h>

#include "job/job_for_test.h"

namespace hemiola {
namespace {

TEST(Sync, Pieces_are_lent_under_each_scheme_of_tables_where_that_is_possible) {
  const auto placement = [](const char* scheme, const char* more = "job.seed=1") {
    return made({"cluster.nodes=4", std::string("sync.scheme=") + scheme, more})
        .text("sync.placement");
  };
  for (const char* scheme : {"bsp", "ssp(3)", "essp(3)", "async"})
    EXPECT_EQ(placement(scheme), "lend");
  EXPECT_EQ(placement("bsp strict"), "static");
  for (const char* more : {"sync.compress=bf16", "model.kind=linear", "sync.placement=static"}) {
    EXPECT_EQ(placement("ssp(3)", more), "static") << more;
  }
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.placement=lend", "model.kind=linear"}),
            "\"lend\" is for models whose blocks of data need few rows: mf, not linear");
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.scheme=lend", "sync.compress=bf16"}),
            "under \"lend\" rows travel as they are; leave sync.compress out");
}

TEST(Sync, Several_nodes_change_the_default_scheme) {
  EXPECT_EQ(made({"cluster.nodes=4"}).text("sync.scheme"), "lend");
  const Job job = made({"cluster.nodes=4", "model.kind=linear"});
  EXPECT_EQ(job.text("sync.scheme"), "local");
  EXPECT_EQ(made({"cluster.nodes=4", "model.kind=count"}).text("sync.scheme"), "essp(3)");
  EXPECT_EQ(made({"cluster.nodes=4", "model.kind=dense"}).text("sync.scheme"), "local");
  EXPECT_EQ(made({"cluster.nodes=4", "model.kind=dense", "sync.strict=true"}).text("sync.scheme"),
            "local(8)");
  EXPECT_EQ(made({"cluster.nodes=4", "sync.placement=auto"}).text("sync.scheme"), "lend");
  EXPECT_THROW(made({"cluster.nodes=4", "sync.scheme=local", "sync.strict=true"}), Error);
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.scheme=shared"}),
            "sync.scheme = \"shared\" is for one node; with 4 nodes choose bsp, bsp strict, "
            "ssp(S), essp(S) or async");
}

TEST(Sync, Settings_of_tables_ask_for_tables) {
  for (const char* setting :
       {"sync.placement=intent", "sync.placement=static", "sync.sampling=local",
        "sync.tables.factors=bsp", "sync.compress=bf16"}) {
    EXPECT_EQ(made({"cluster.nodes=4", setting}).text("sync.scheme"), "essp(3)") << setting;
  }
  EXPECT_EQ(made({"cluster.nodes=4", "sync.copies=2"}).text("sync.scheme"), "lend");
  EXPECT_EQ(made({"cluster.nodes=4", "sync.copies=1", "model.kind=linear"}).text("sync.scheme"),
            "essp(3)");
}

TEST(Sync, Strict_is_a_kind_of_bsp) {
  EXPECT_EQ(made({"sync.scheme=bsp", "sync.strict=true"}).text("sync.scheme"), "bsp strict");
  EXPECT_TRUE(made({"sync.scheme=bsp strict"}).sync.strict);
  EXPECT_NE(error_of({"sync.scheme=async", "sync.strict=true"}), "");
}

TEST(Sync, A_scheme_that_does_not_exist_is_refused_with_those_that_do) {
  const std::string error = error_of({"sync.scheme=allredoce"});
  EXPECT_NE(error.find("allreduce"), std::string::npos) << error;
  EXPECT_NE(error.find("essp"), std::string::npos) << error;
  EXPECT_NE(error_of({"sync.tables.factors=sspp(1)"}), "");
}

TEST(Sync, Averages_of_models_are_told_apart_from_schemes_of_tables) {
  const Job job = made({"sync.scheme=groups(4,3)", "sync.topology=random(3)"});
  EXPECT_TRUE(job.sync.averages());
  EXPECT_EQ(job.text("sync.scheme"), "groups(4, 3)");
  EXPECT_FALSE(made({}).sync.averages());
  EXPECT_NE(error_of({"sync.scheme=groups(4,5)"}).find("write groups(M)"), std::string::npos);
  EXPECT_NE(error_of({"sync.scheme=gossip", "sync.topology=rong"}).find("ring"), std::string::npos);
  for (const char* setting : {"sync.placement=intent", "sync.placements.factors=nups",
                              "sync.tables.factors=bsp", "sync.sampling=local"}) {
    EXPECT_NE(error_of({"sync.scheme=allreduce", setting}).find("only for sync.scheme = "),
              std::string::npos)
        << setting;
  }
}

TEST(Sync, Runs_equal_bit_by_bit_are_there_for_exact_means_too) {
  for (const char* scheme : {"allreduce", "local(4)", "outer(8)"}) {
    const Job job = made({std::string("sync.scheme=") + scheme, "sync.strict=true"});
    EXPECT_EQ(job.sync.scheme->name(), scheme);
    EXPECT_TRUE(job.sync.strict);
  }
  EXPECT_NE(
      error_of({"sync.scheme=gossip", "sync.strict=true"}).find("only for sync.scheme = \"bsp\""),
      std::string::npos);
}

TEST(Sync, A_codec_is_for_schemes_that_have_it) {
  EXPECT_EQ(made({"sync.scheme=local(8)", "sync.compress=quantise(4)"}).text("sync.compress"),
            "quantise(4)");
  EXPECT_NE(error_of({"sync.scheme=allreduce", "sync.compress=zip"}).find("bf16"),
            std::string::npos);
  EXPECT_NE(error_of({"sync.compress=bf16"}).find("sync.scheme = \"shared\" has only one node"),
            std::string::npos);
  EXPECT_EQ(made({"sync.scheme=gossip", "sync.compress=topk(0.1)"}).text("sync.compress"),
            "topk(0.1)");
  EXPECT_NE(error_of({"sync.scheme=local(8)", "sync.compress=auto"}).find("was removed"),
            std::string::npos);
  EXPECT_EQ(made({"sync.scheme=groups(4)", "sync.compress=bf16"}).text("sync.compress"), "bf16");
  EXPECT_NE(error_of({"sync.scheme=groups(4)", "sync.compress=topk(0.1)"}).find("quantise(8)"),
            std::string::npos);
  EXPECT_NE(error_of({"sync.scheme=backup", "sync.compress=sign"}).find("quantise(2)"),
            std::string::npos);
}

TEST(Sync, Tables_send_rows_in_codecs_that_work_on_one_row) {
  EXPECT_EQ(made({"cluster.nodes=2", "sync.compress=quantise(8)"}).text("sync.compress"),
            "quantise(8)");
  EXPECT_EQ(made({"sync.scheme=ssp(2)", "sync.placement=intent", "sync.compress=bf16"})
                .text("sync.compress"),
            "bf16");
  for (const char* codec : {"topk(0.1)", "sign", "lowrank(2)", "quantise(4, 1024)"}) {
    const std::string setting = std::string("sync.compress=") + codec;
    EXPECT_NE(error_of({"sync.scheme=async", setting}).find("quantise(8)"), std::string::npos);
  }
  EXPECT_NE(error_of({"sync.scheme=bsp strict", "sync.compress=bf16"}).find("bsp strict"),
            std::string::npos);
}

TEST(Sync, Delay_aware_steps_are_for_schemes_that_do_not_wait) {
  EXPECT_EQ(made({"sync.scheme=gossip", "train.delay=drop(30)"}).text("train.delay"), "drop(30)");
  EXPECT_EQ(made({"sync.scheme=groups(4, 3)", "train.delay=adaptive"}).text("train.delay"),
            "adaptive");
  EXPECT_NE(error_of({"sync.scheme=gossip", "train.delay=drop"}).find("drop(R)"),
            std::string::npos);
  for (const char* scheme : {"sync.scheme=allreduce", "sync.scheme=async"}) {
    EXPECT_NE(error_of({"cluster.nodes=2", scheme, "train.delay=adaptive"}).find("gossip"),
              std::string::npos);
  }
}

TEST(Sync, The_placement_decides_how_negatives_are_drawn) {
  EXPECT_EQ(made({}).text("sync.sampling"), "independent");
  EXPECT_EQ(made({"sync.placement=intent"}).text("sync.sampling"), "local");
  EXPECT_EQ(made({"sync.placements.factors=nups(100)"}).text("sync.sampling"), "local");
  EXPECT_EQ(made({"sync.placement=nups", "sync.sampling=pool(4, 100)"}).text("sync.sampling"),
            "pool(4, 100)");
  EXPECT_NE(error_of({"sync.sampling=pools"}).find("unknown sampling `pools`"), std::string::npos);
}

TEST(Sync, A_placement_that_does_not_exist_is_refused_with_those_that_do) {
  for (const char* key : {"sync.placement=relocated", "sync.placements.factors=relocated"}) {
    const std::string error = error_of({key});
    EXPECT_NE(error.find("`relocated`"), std::string::npos) << error;
    EXPECT_NE(error.find("relocate, replicate"), std::string::npos) << error;
  }
}

TEST(Sync, Strict_runs_need_rows_that_stay) {
  const std::string error = error_of({"sync.scheme=bsp strict", "sync.placement=intent"});
  EXPECT_EQ(error,
            "`bsp strict` needs placement \"static\", but it is \"intent\": if rows move or are "
            "copied on demand, runs are not equal bit by bit");
  EXPECT_EQ(error_of({"sync.tables.a=bsp strict", "sync.placements.b=relocate"}), "");
  EXPECT_NE(error_of({"sync.tables.a=bsp strict", "sync.placements.a=relocate"})
                .find("`bsp strict` of table `a`"),
            std::string::npos);
  EXPECT_NE(error_of({"sync.tables.a=bsp strict", "sync.placement=replicate"}), "");
  EXPECT_NE(error_of({"sync.scheme=bsp strict", "sync.placements.a=nups"}), "");
  EXPECT_NE(error_of({"sync.scheme=bsp strict", "sync.sampling=local"}).find("independent or pool"),
            std::string::npos);
  EXPECT_EQ(error_of({"sync.scheme=bsp strict", "sync.sampling=pool"}), "");
}

}  // namespace
}  // namespace hemiola
