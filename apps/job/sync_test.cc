// How the model decides the default scheme and placement. The rest of [sync] is tested with the
// engine (hemiola/config/sync_test.cc).
#include <gtest/gtest.h>

#include "job/job_for_test.h"

namespace hemiola {
namespace {

TEST(JobSync, Table_schemes_rotate_partitions_by_default_where_that_is_possible) {
  const auto placement = [](const char* scheme, const char* more = "job.seed=1") {
    return job_with({"cluster.nodes=4", std::string("sync.scheme=") + scheme, more})
        .engine.text("sync.placement");
  };
  for (const char* scheme : {"bsp", "ssp(3)", "essp(3)", "async"})
    EXPECT_EQ(placement(scheme), "rotate");
  EXPECT_EQ(placement("bsp strict"), "static");
  for (const char* more : {"sync.compress=bf16", "model.kind=linear", "sync.placement=static"}) {
    EXPECT_EQ(placement("ssp(3)", more), "static") << more;
  }
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.placement=rotate", "model.kind=linear"}),
            "\"rotate\" needs blocks of data that each use few partitions of the rows, which "
            "model.kind = \"linear\" does not have");
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.scheme=rotate", "sync.compress=bf16"}),
            "\"rotate\" sends partitions uncompressed; remove sync.compress");
}

TEST(JobSync, Embeddings_follow_intents_by_default_under_essp) {
  const auto job = [](const char* kind, const char* more) {
    return job_with({"cluster.nodes=4", std::string("model.kind=") + kind, "data.train=x", more});
  };
  const auto placement = [](const Job& of) { return of.engine.text("sync.placement"); };
  for (const char* kind : {"kge", "word2vec"}) {
    EXPECT_EQ(placement(without(Avoided::replicas, job(kind, "job.seed=1"))), "intent");
    EXPECT_EQ(placement(job(kind, "sync.scheme=essp(1)")), "intent");
    for (const char* more : {"sync.scheme=async", "sync.scheme=ssp(3)", "sync.placement=static",
                             "sync.tables.a=bsp strict", "sync.placements.a=replicate"}) {
      EXPECT_EQ(placement(job(kind, more)), "static") << more;
    }
  }
  EXPECT_EQ(placement(job("mf", "sync.compress=bf16")), "intent");
  EXPECT_EQ(placement(job("linear", "sync.scheme=essp(3)")), "static");
}

TEST(JobSync, Several_nodes_change_the_default_scheme) {
  EXPECT_EQ(job_with({"cluster.nodes=4"}).engine.text("sync.scheme"), "rotate");
  const Job job = job_with({"cluster.nodes=4", "model.kind=linear"});
  EXPECT_EQ(job.engine.text("sync.scheme"), "merge");
  EXPECT_EQ(job_with({"cluster.nodes=4", "model.kind=count"}).engine.text("sync.scheme"),
            "essp(3)");
  EXPECT_EQ(job_with({"cluster.nodes=4", "model.kind=dense"}).engine.text("sync.scheme"), "merge");
  EXPECT_EQ(job_with({"cluster.nodes=4", "model.kind=dense", "sync.strict=true"})
                .engine.text("sync.scheme"),
            "local(8)");
  EXPECT_EQ(job_with({"cluster.nodes=4", "sync.placement=auto"}).engine.text("sync.scheme"),
            "rotate");
  EXPECT_THROW(job_with({"cluster.nodes=4", "sync.scheme=merge", "sync.strict=true"}), Error);
  EXPECT_EQ(error_of({"cluster.nodes=4", "sync.scheme=shared"}),
            "sync.scheme = \"shared\" supports only one node; with 4 nodes choose bsp, bsp strict, "
            "ssp(S), essp(S) or async");
}

TEST(JobSync, The_default_scheme_of_a_strict_job_is_one_that_can_be_strict) {
  for (const char* nodes : {"cluster.nodes=1", "cluster.nodes=4"}) {
    for (const char* more :
         {"model.kind=mf", "model.kind=linear", "model.kind=count", "sync.cache_mb=10"}) {
      EXPECT_EQ(job_with({nodes, more, "sync.strict=true"}).engine.text("sync.scheme"),
                "bsp strict")
          << nodes << " " << more;
    }
  }
}

TEST(JobSync, Settings_that_apply_only_to_tables_select_a_table_scheme) {
  for (const char* setting :
       {"sync.placement=intent", "sync.placement=static", "sync.sampling=local",
        "sync.tables.factors=bsp", "sync.compress=bf16"}) {
    EXPECT_EQ(job_with({"cluster.nodes=4", setting}).engine.text("sync.scheme"), "essp(3)")
        << setting;
  }
  EXPECT_EQ(job_with({"cluster.nodes=4", "sync.copies=2"}).engine.text("sync.scheme"), "rotate");
  EXPECT_EQ(job_with({"cluster.nodes=4", "sync.copies=1", "model.kind=linear"})
                .engine.text("sync.scheme"),
            "essp(3)");
}

TEST(JobSync, Delay_aware_steps_are_for_schemes_that_do_not_wait) {
  EXPECT_EQ(job_with({"sync.scheme=gossip", "train.delay=drop(30)"}).engine.text("train.delay"),
            "drop(30)");
  EXPECT_EQ(
      job_with({"sync.scheme=groups(4, 3)", "train.delay=adaptive"}).engine.text("train.delay"),
      "adaptive");
  EXPECT_NE(error_of({"sync.scheme=gossip", "train.delay=drop"}).find("drop(R)"),
            std::string::npos);
  for (const char* scheme : {"sync.scheme=allreduce", "sync.scheme=async"}) {
    EXPECT_NE(error_of({"cluster.nodes=2", scheme, "train.delay=adaptive"}).find("gossip"),
              std::string::npos);
  }
}

}  // namespace
}  // namespace hemiola
