#include "models/lda/lda.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola {
namespace {

// Each subject has 200 words of its own, of which some are common and others rare.
DocumentSet documents_on_five_subjects() {
  DocumentSet set;
  for (int w = 0; w < 1000; ++w) set.vocabulary.words.add(std::to_string(w));
  Random random(1);
  for (uint32_t d = 0; d < 203; ++d) {
    Documents& into = d < 3 ? set.test : set.train;
    for (uint64_t left = 2 + random.below(80); left > 0; --left) {
      into.tokens.push_back(d % 5 * 200 + uint32_t(200 * std::pow(random.uniform(), 5)));
    }
    into.end_document();
  }
  return set;
}

struct LdaRun {
  LdaRun(DocumentSet documents, uint32_t topics)
      : set(std::move(documents)),
        layout(set.train, set.vocabulary.words, topics),
        task(set, {.topics = topics, .batch = 200, .workers = 3}) {
    run_hooks(Hook::When::start);
  }

  void run_hooks(Hook::When when) {
    for (uint32_t round = 0; round < task.hook_rounds(when); ++round) {
      for (uint32_t w = 0; w < 2; ++w) task.run_hook({when, round, w, 2}, params);
    }
  }
  void train(uint32_t epoch) {
    for (uint32_t b = 0; b < task.plan(3).blocks.size(); ++b) task.train({b, epoch}, params);
    run_hooks(Hook::When::epoch);
  }
  double miscounted() {
    std::vector<double> sums(task.metric_sums());
    for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
    return task.metrics(sums).back().value;
  }
  std::vector<uint16_t> topics() { return counts.topics(0, layout.tokens()); }
  bool counts_match_tokens() {
    run_hooks(Hook::When::save);
    std::vector words(layout.words(), std::vector<float>(layout.topics()));
    std::vector<double> totals(layout.topics());
    size_t i = 0;
    for (const uint16_t k : topics()) ++words[set.train.tokens[i++]].at(k), ++totals[k];
    for (uint32_t w = 0; w < words.size(); ++w) {
      if (!std::ranges::equal(words[w], tables.row(LdaLayout::kWords, Key{w}))) return false;
    }
    return totals == counts.totals();
  }

  DocumentSet set;
  LdaLayout layout;
  LdaTask task;
  LocalTables tables{task.tables(), false};
  LocalParameters params{tables, true};
  LdaCounts counts{layout, params};
};

TEST(Lda, Counts_match_the_topics_of_the_tokens_however_many_topics_are_packed_into_a_float) {
  for (const uint32_t topics : {1U, 5U, 127U, 128U, 2047U, 2048U}) {
    LdaRun run(documents_on_five_subjects(), topics);
    for (const uint32_t epoch : {0U, LdaTask::kBurnIn}) {
      const auto before = run.topics();
      run.train(epoch);
      EXPECT_EQ(run.topics() != before, topics > 1);
      EXPECT_TRUE(run.counts_match_tokens()) << topics;
    }
    EXPECT_EQ(run.params.examples(), 2 * run.layout.tokens());
    EXPECT_EQ(run.miscounted(), 0);
  }
}

TEST(Lda, The_start_hook_repairs_the_counts_after_updates_that_reached_only_some_rows) {
  LdaRun run(documents_on_five_subjects(), 5), before(documents_on_five_subjects(), 5);
  run.train(0);
  for (const TableId t : {LdaLayout::kWords, LdaLayout::kRare, LdaLayout::kTokens}) {
    for (uint32_t k = 0; k < run.tables.row_count(t); k += 2) {
      std::ranges::copy(before.tables.row(t, Key{k}), run.tables.row(t, Key{k}).begin());
    }
  }
  EXPECT_GT(run.miscounted(), 0);
  EXPECT_FALSE(run.counts_match_tokens());
  const auto topics = run.topics();
  run.run_hooks(Hook::When::start);
  EXPECT_EQ(run.topics(), topics);
  EXPECT_TRUE(run.counts_match_tokens());
}

TEST(Lda, The_start_hook_repairs_lost_rows_that_resent_updates_have_made_negative) {
  LdaRun run(documents_on_five_subjects(), 5);
  for (uint32_t t = 0; t < run.tables.size(); ++t)
    std::ranges::fill(run.tables.row(TableId{t}, Key{0}), -16'385.0F);
  run.run_hooks(Hook::When::start);
  run.train(0);
  EXPECT_TRUE(run.counts_match_tokens());
  EXPECT_EQ(run.counts.priors().beta, 0.01F);
}

TEST(Lda, Rows_that_are_lost_during_an_evaluation_are_not_reported_as_miscounted) {
  LdaRun run(documents_on_five_subjects(), 5);
  run.train(0);
  std::vector<double> sums(run.task.metric_sums());
  run.task.evaluate(0, run.params, sums);
  std::ranges::fill(run.tables.row(LdaLayout::kTokens, Key{0}), 0.0F);
  run.run_hooks(Hook::When::start);
  for (uint32_t p = 1; p < run.task.evaluation_parts(); ++p) run.task.evaluate(p, run.params, sums);
  EXPECT_EQ(run.task.metrics(sums).back().value, 0);
}

TEST(Lda, A_topic_may_have_more_tokens_than_a_float_can_count_but_a_word_may_not) {
  constexpr uint32_t kTokens = (1 << 24) + 1;
  DocumentSet set;
  set.vocabulary.words.add("a"), set.vocabulary.words.add("b");
  set.train.tokens.resize(kTokens);
  for (uint32_t end = 1; end <= kTokens; end += 1 << 16) set.train.begin.push_back(end);
  EXPECT_THROW(LdaTask(set, {}), Error);
  set.train.tokens[0] = 1;
  EXPECT_EQ(LdaRun(std::move(set), 1).counts.totals()[0], kTokens);
}

}  // namespace
}  // namespace hemiola
