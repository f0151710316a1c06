// Tests load_task() for embedding models, mainly on triples and text, whose table rows have names.
#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

std::string file(const std::string& name, const std::string& text) {
  static const test::TempFolder folder;
  return folder.write(name, text);
}

Job job_with(const std::vector<std::string>& overrides) { return make_job(JobText(overrides)); }

std::vector<std::string> triples() {
  return {"data.kind=triples",
          "model.kind=kge",
          "model.dim=4",
          "model.negatives=2",
          "data.train=" + file("train", "a\tlikes\tb\nb\tlikes\tc\nc\thates\ta\n"),
          "data.valid=" + file("valid", "a\tlikes\tc\n"),
          "data.test=" + file("test", "b\thates\td\n")};
}

uint64_t examples_of(const Task& task) {
  uint64_t sum = 0;
  for (const BlockSpec& b : task.plan(1).blocks) sum += b.examples;
  return sum;
}

TEST(LoadVectors, Triples_become_tables_whose_rows_have_names) {
  for (const std::string scorer : {"complex", "distmult", "transe", "rotate", "rescal"}) {
    auto overrides = triples();
    overrides.push_back("model.scorer=" + scorer);
    const LoadedTask loaded = load_task(job_with(overrides), run_sequentially);
    const auto tables = loaded.task->tables();
    ASSERT_EQ(tables.size(), 2u);
    EXPECT_EQ(tables[0].rows, 4u);
    EXPECT_EQ(tables[1].rows, 2u);
    EXPECT_EQ(loaded.row_names(TableId{0})(3), "d");
    EXPECT_EQ(loaded.row_names(TableId{1})(1), "hates");
    EXPECT_EQ(examples_of(*loaded.task), 3u);
    EXPECT_EQ(loaded.task->samplers().size(), 1u);
    EXPECT_NE(loaded.description.find("1 entities are not in the training set"), std::string::npos)
        << loaded.description;
  }
}

std::vector<std::string> metric_names(const std::string& on) {
  auto overrides = triples();
  overrides.push_back("train.evaluate_on=" + on);
  const LoadedTask loaded = load_task(job_with(overrides), run_sequentially);
  const Task& task = *loaded.task;
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  std::vector<double> sums(task.metric_sums());
  for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
  std::vector<std::string> names;
  for (const Metric& m : task.metrics(sums)) names.push_back(m.name);
  return names;
}

TEST(LoadVectors, The_test_set_the_validation_set_both_or_neither_can_be_evaluated) {
  using Names = std::vector<std::string>;
  const Names test = {"mrr", "hits1", "hits3", "hits10"};
  const Names valid = {"valid_mrr", "valid_hits1", "valid_hits3", "valid_hits10"};
  Names both = test;
  both.insert(both.end(), valid.begin(), valid.end());
  EXPECT_EQ(metric_names("test"), test);
  EXPECT_EQ(metric_names("valid"), valid);
  EXPECT_EQ(metric_names("both"), both);
  EXPECT_EQ(metric_names("none"), Names());
}

TEST(LoadVectors, Text_becomes_two_tables_with_a_row_for_each_word) {
  std::string text;
  for (int i = 0; i < 50; ++i) text += "the cat and the dog and a rare" + std::to_string(i) + "\n";
  const auto path = file("text", text);
  const LoadedTask loaded =
      load_task(job_with({"data.kind=text", "model.kind=word2vec", "model.dim=4",
                          "data.train=" + path, "data.min_count=50",
                          "data.analogies=" + file("analogies", ": x\nthe cat the dog\n"),
                          "data.similarity=" + file("similar.txt", "cat dog 7\ncat cow 3\n")}),
                run_sequentially);
  const auto tables = loaded.task->tables();
  ASSERT_EQ(tables.size(), 2u);
  EXPECT_EQ(tables[0].rows, 5u);
  EXPECT_EQ(loaded.row_names(TableId{0})(0), "the");
  EXPECT_EQ(loaded.row_names(TableId{1})(1), "and");
  EXPECT_NE(loaded.description.find("5 distinct words, 1 analogies, 1 pairs of"), std::string::npos)
      << loaded.description;
  EXPECT_NE(loaded.description.find("1 with unknown words"), std::string::npos);
}

TEST(LoadVectors, Tables_of_generated_data_have_no_row_names) {
  const LoadedTask loaded = load_task(
      job_with({"data.examples=1000", "data.users=20", "data.items=20"}), run_sequentially);
  EXPECT_FALSE(loaded.row_names(TableId{0}));
}

TEST(LoadVectors, A_resumed_run_normalises_ratings_with_the_saved_mean_and_unit) {
  const Job job = job_with({"data.examples=1000", "data.users=20", "data.items=20"});
  const auto scale = [&](std::map<std::string, double> before) {
    const auto facts = load_task(job, run_sequentially, {}, {{}, std::move(before)}).task->facts();
    return std::pair(facts.at("mean"), facts.at("unit"));
  };
  EXPECT_EQ(scale({{"mean", 50}, {"unit", 16}}), std::pair(50.0, 16.0));
  EXPECT_EQ(scale({{"mean", 2}}).second, 1) << "an older model that was saved without a unit";
  EXPECT_LT(scale({}).first, 10);
}

TEST(LoadVectors, A_broken_line_is_reported_with_its_file) {
  auto overrides = triples();
  overrides.push_back("data.valid=" + file("bad", "a\tlikes\tb\nx\n"));
  try {
    load_task(job_with(overrides), run_sequentially);
    FAIL();
  } catch (const Error& e) {
    EXPECT_NE(std::string(e.what()).find("bad:2: expected"), std::string::npos);
  }
}

}  // namespace
}  // namespace hemiola
