#include "hemiola/train/state_options.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

Job made(std::initializer_list<std::string> overrides) {
  JobText text({"data.examples=2000"});
  for (const auto& o : overrides) text.set(o);
  return make_job(text);
}

uint64_t examples_of(const Task& task) {
  uint64_t sum = 0;
  for (const BlockSpec& b : task.plan(1).blocks) sum += b.examples;
  return sum;
}

TEST(StateOptions, Made_data_become_a_task_of_the_asked_model) {
  for (const std::string generator : {"clicks", "sparse"}) {
    const Job job = made({"model.kind=linear", "data.features=500", "data.generator=" + generator});
    const LoadedTask loaded = load_task(job, in_order);
    EXPECT_EQ(examples_of(*loaded.task), 1800u) << generator;
    EXPECT_NE(loaded.description.find("200 to test"), std::string::npos) << loaded.description;
  }
  const LoadedTask lasso =
      load_task(made({"model.kind=linear", "data.features=500", "data.true_weights=20",
                      "data.generator=lasso", "model.loss=squared"}),
                in_order);
  EXPECT_NE(lasso.description.find("planted model's rmse"), std::string::npos);
  const LoadedTask mf = load_task(made({"data.users=50", "data.items=50"}), in_order);
  EXPECT_EQ(examples_of(*mf.task), 1800u);
  EXPECT_EQ(mf.task->tables()[0].rows, 100u);
}

TEST(StateOptions, A_file_without_a_test_set_is_evaluated_on_itself) {
  const test::TempFolder folder;
  const std::string path = folder.write("ratings.txt", "1 1 5\n2 1 3\n2 2 4\n");
  const LoadedTask loaded = load_task(make_job({"data.train=" + path}), in_order);
  EXPECT_EQ(examples_of(*loaded.task), 3u);
  EXPECT_GT(loaded.task->evaluation_parts(), 0u);
}

TEST(StateOptions, A_missing_file_is_named) {
  try {
    load_task(make_job({"data.train=/no/such"}), in_order);
    FAIL();
  } catch (const Error& e) {
    EXPECT_NE(std::string(e.what()).find("/no/such"), std::string::npos);
  }
}

TEST(StateOptions, Tables_take_the_scheme_of_the_job_or_their_own) {
  const Job job = made({"sync.scheme=ssp(3)"});
  const LoadedTask loaded = load_task(job, in_order);
  EXPECT_EQ(table_options(job, *loaded.task)[0].staleness.name(), "ssp(3)");
  EXPECT_TRUE(table_options(job, *loaded.task)[0].exact);
  const Job own = made({"sync.scheme=ssp(3)", "sync.tables.factors=essp(1)"});
  EXPECT_EQ(table_options(own, *loaded.task)[0].staleness.name(), "essp(1)");
  try {
    table_options(made({"sync.scheme=ssp(3)", "sync.tables.itmes=bsp"}), *loaded.task);
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(),
                 "`sync.tables` names `itmes`, but the tables of model mf are: `factors`");
  }
}

TEST(StateOptions, Pieces_hold_each_row_once_with_its_initial_value) {
  for (const char* items : {"data.items=5", "data.items=203"}) {
    const Job job = made({"cluster.nodes=3", "data.users=101", items});
    const LoadedTask loaded = load_task(job, in_order);
    const TableSpec spec = loaded.task->tables().at(0);
    std::vector<int> times(spec.rows);
    const auto check = [&](Key key, std::span<const float> row) {
      std::vector<float> initial(spec.row_length);
      initialise_row(spec, key, initial);
      EXPECT_EQ(std::vector(row.begin(), row.end()), initial);
      ++times.at(key.value);
    };
    for (uint32_t node = 0; node < 3; ++node) {
      const TableSet set(table_options(job, *loaded.task), Place{NodeId{node}, 3, 1});
      ASSERT_TRUE(set.rotated());
      for (const auto& rows : set.holding(TableId{0})) {
        rows->for_each_owned(
            [&](Key key, const float* at) { rows->options().each_in(key, at, check); });
      }
    }
    EXPECT_EQ(times, std::vector(spec.rows, 1));
  }
}

TEST(StateOptions, Tables_take_the_placement_of_the_job_or_their_own) {
  const Job job = made({"sync.placement=nups(50)"});
  const LoadedTask loaded = load_task(job, in_order);
  EXPECT_EQ(table_options(job, *loaded.task)[0].placement.name(), "nups(50)");
  const Job own = made({"sync.placements.factors=intent"});
  EXPECT_EQ(table_options(own, *loaded.task)[0].placement.name(), "intent");
  try {
    table_options(made({"sync.placements.x=intent"}), *loaded.task);
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(),
                 "`sync.placements` names `x`, but the tables of model mf are: `factors`");
  }
}

TEST(StateOptions, What_is_drawn_from_follows_the_rule_of_the_job) {
  const test::TempFolder folder;
  const std::string path = folder.write("train", "a\tlikes\tb\nb\tlikes\tc\nc\thates\td\n");
  const Job job = make_job({"data.kind=triples", "model.kind=kge", "model.dim=4",
                            "data.train=" + path, "sync.sampling=pool(4, 100)"});
  const LoadedTask loaded = load_task(job, in_order);
  const Sampling sampling = sampling_of(job, *loaded.task);
  EXPECT_EQ(sampling.rule.name(), "pool(4, 100)");
  ASSERT_EQ(sampling.sources.size(), 1u);
  EXPECT_EQ(sampling.sources[0].distribution->count(), 4u);
}

}  // namespace
}  // namespace hemiola
