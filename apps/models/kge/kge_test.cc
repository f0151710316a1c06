#include "models/kge/kge.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola {
namespace {

struct Set {
  std::vector<uint32_t> head, relation, tail;

  void add(uint32_t h, uint32_t r, uint32_t t) {
    head.push_back(h), relation.push_back(r), tail.push_back(t);
  }
  TripleSpans spans() const { return {head, relation, tail}; }
};

struct PlantedGraph {
  Set train, valid, test;
  uint32_t entities = 0, relations = 0;

  KgeData data() const { return {train.spans(), valid.spans(), test.spans(), entities, relations}; }
};

// There are 100 head entities of five kinds. Each of four relations leads from a head to a tail
// that depends only on the head's kind, so one triple of a head implies its other three. About a
// tenth of the triples is for validation, and another tenth for testing.
PlantedGraph planted() {
  PlantedGraph graph;
  graph.entities = 120, graph.relations = 4;
  Random random(1);
  for (uint32_t r = 0; r < 4; ++r) {
    for (uint32_t e = 0; e < 100; ++e) {
      const uint64_t where = random.below(10);
      Set& set = where < 8 ? graph.train : where < 9 ? graph.valid : graph.test;
      set.add(e, r, 100 + 5 * r + e % 5);
    }
  }
  return graph;
}

KgeOptions small_kge_options(KgeScorer scorer) {
  KgeOptions options;
  options.scorer = scorer;
  options.dim = 16;
  options.negatives = 40;
  options.batch = 32;
  return options;
}

void train(const KgeTask& task, Parameters& params, uint32_t epochs) {
  const auto blocks = static_cast<uint32_t>(task.plan(1).blocks.size());
  for (uint32_t e = 0; e < epochs; ++e) {
    for (uint32_t b = 0; b < blocks; ++b) {
      Work work{b, e, {}};
      if (b + 1 < blocks) work.next = b + 1;
      task.train(work, params);
    }
  }
}

std::map<std::string, double> evaluate_metrics(const KgeTask& task, Parameters& params) {
  std::vector<double> sums(task.metric_sums());
  for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
  std::map<std::string, double> found;
  for (const Metric& m : task.metrics(sums)) found[m.name] = m.value;
  return found;
}

double mrr_after(const PlantedGraph& graph, const KgeOptions& options, uint32_t epochs) {
  const KgeTask task(graph.data(), options);
  const auto tables = task.tables();
  const auto samplers = task.samplers();
  LocalTables rows(tables, false);
  LocalParameters params(rows, samplers, 5);
  EXPECT_LT(evaluate_metrics(task, params)["mrr"], 0.2);
  train(task, params, epochs);
  return evaluate_metrics(task, params)["mrr"];
}

TEST(Kge, Each_scorer_finds_the_facts_that_a_planted_graph_implies) {
  const PlantedGraph graph = planted();
  for (const KgeSharing sharing : {KgeSharing::shared, KgeSharing::own}) {
    for (const KgeScorer scorer : {KgeScorer::complex, KgeScorer::distmult, KgeScorer::rescal,
                                   KgeScorer::transe, KgeScorer::rotate}) {
      for (const uint32_t norm : {1U, 2U}) {
        KgeOptions options = small_kge_options(scorer);
        options.norm = norm, options.sharing = sharing;
        if (norm == 2 && scorer != KgeScorer::transe && scorer != KgeScorer::rotate) continue;
        const double mrr = mrr_after(graph, options, 60);
        EXPECT_GT(mrr, 0.6) << "scorer " << static_cast<int>(scorer) << " norm " << norm
                            << " sharing " << static_cast<int>(sharing);
      }
    }
  }
}

TEST(Kge, Each_loss_learns_with_each_optimiser) {
  const PlantedGraph graph = planted();
  for (const KgeLoss loss : {KgeLoss::softmax, KgeLoss::logistic, KgeLoss::self_adversarial}) {
    for (const int variant : {0, 1, 2, 3}) {
      KgeOptions options = small_kge_options(KgeScorer::rotate);
      options.loss = loss, options.margin = 4;
      options.state = variant == 1 ? KgeAdagradState::row : KgeAdagradState::value;
      if (variant == 2) options.optimizer = Optimizer::sgd, options.rate = 0.05f;
      if (variant == 3) options.negatives = 0, options.reciprocal = true;
      EXPECT_GT(mrr_after(graph, options, 100), 0.4)
          << "loss " << static_cast<int>(loss) << " variant " << variant;
    }
  }
}

// Two workers take turns, each with its own samples.
std::vector<float> two_workers(const KgeTask& task, bool by_pointer) {
  const auto specs = task.tables();
  const auto samplers = task.samplers();
  LocalTables tables(specs, true);
  LocalParameters one(tables, samplers, 1, by_pointer), two(tables, samplers, 2, by_pointer);
  const auto blocks = static_cast<uint32_t>(task.plan(2).blocks.size());
  for (uint32_t e = 0; e < 3; ++e) {
    for (uint32_t b = 0; b < blocks; ++b) {
      Work work{b, e, {}};
      if (b + 2 < blocks) work.next = b + 2;
      task.train(work, b % 2 == 0 ? one : two);
    }
  }
  EXPECT_EQ(one.examples() + two.examples(), 3 * 300);
  EXPECT_EQ(one.prefetched() > 0, by_pointer);
  std::vector<float> all;
  for (const TableId table : {TableId{0}, TableId{1}}) {
    for (uint32_t k = 0; k < tables.row_count(table); ++k) {
      const auto row = tables.row(table, Key{k});
      all.insert(all.end(), row.begin(), row.end());
    }
  }
  return all;
}

TEST(Kge, Access_by_pointer_gives_bitwise_the_same_rows_as_direct_access) {
  PlantedGraph graph = planted();
  for (Set* set : {&graph.train}) {
    set->head.resize(300, 3), set->relation.resize(300, 1), set->tail.resize(300, 5);
  }
  for (const KgeSharing sharing : {KgeSharing::shared, KgeSharing::own}) {
    for (const KgeScorer scorer : {KgeScorer::complex, KgeScorer::transe, KgeScorer::rotate}) {
      KgeOptions options = small_kge_options(scorer);
      options.sharing = sharing, options.batch = 16, options.dropout = 0.2f, options.n3 = 0.01f;
      options.norm = scorer == KgeScorer::transe ? 2 : 1;
      const KgeTask task(graph.data(), options);
      EXPECT_EQ(two_workers(task, false), two_workers(task, true));
    }
  }
}

TEST(Kge, Threads_on_the_same_rows_learn_with_latches_and_without) {
  const PlantedGraph graph = planted();
  for (const bool latched : {false, true}) {
    for (const KgeSharing sharing : {KgeSharing::shared, KgeSharing::own}) {
      KgeOptions options = small_kge_options(KgeScorer::complex);
      options.sharing = sharing, options.batch = 8, options.block = 4;
      const KgeTask task(graph.data(), options);
      const auto specs = task.tables();
      const auto samplers = task.samplers();
      LocalTables tables(specs, latched);
      const auto work = [&](uint32_t worker) {
        LocalParameters params(tables, samplers, worker, latched);
        const auto blocks = static_cast<uint32_t>(task.plan(2).blocks.size());
        for (uint32_t e = 0; e < 60; ++e) {
          for (uint32_t b = worker; b < blocks; b += 2) task.train({b, e, {}}, params);
        }
      };
      std::thread other(work, 1);
      work(0);
      other.join();
      LocalParameters params(tables, samplers, 3);
      EXPECT_GT(evaluate_metrics(task, params)["mrr"], 0.6);
    }
  }
}

TEST(Kge, Blocks_hold_all_triples_whatever_their_size) {
  const PlantedGraph graph = planted();
  for (const uint32_t batch : {1U, 7U, 1'000U}) {
    KgeOptions options = small_kge_options(KgeScorer::complex);
    options.batch = batch;
    const KgeTask task(graph.data(), options);
    uint64_t examples = 0;
    for (const BlockSpec& block : task.plan(3).blocks) examples += block.examples;
    EXPECT_EQ(examples, graph.train.head.size());
  }
}

TEST(Kge, Metrics_are_reported_for_exactly_the_requested_sets) {
  const PlantedGraph graph = planted();
  for (const int variant : {0, 1, 2, 3}) {
    KgeOptions options = small_kge_options(KgeScorer::distmult);
    options.evaluate_test = variant & 1, options.evaluate_valid = variant & 2;
    const KgeTask task(graph.data(), options);
    const auto specs = task.tables();
    LocalTables tables(specs, false);
    LocalParameters params(tables);
    const auto found = evaluate_metrics(task, params);
    EXPECT_EQ(found.size(), (variant & 1 ? 4 : 0) + (variant & 2 ? 4 : 0));
    for (const char* name : {"mrr", "hits1", "hits3", "hits10"}) {
      EXPECT_EQ(found.contains(name), (variant & 1) != 0);
      EXPECT_EQ(found.contains(std::string("valid_") + name), (variant & 2) != 0);
    }
    for (const char* prefix : {"", "valid_"}) {
      if (!found.contains(std::string(prefix) + "mrr")) continue;
      EXPECT_LE(found.at(std::string(prefix) + "hits1"), found.at(std::string(prefix) + "mrr"));
      EXPECT_LE(found.at(std::string(prefix) + "hits1"), found.at(std::string(prefix) + "hits10"));
    }
  }
}

TEST(Kge, Divergence_is_reported_with_the_learning_rate) {
  const PlantedGraph graph = planted();
  KgeOptions options = small_kge_options(KgeScorer::complex);
  options.optimizer = Optimizer::sgd;
  options.rate = 1'000;
  const std::string message = test::error_of([&] { mrr_after(graph, options, 20); });
  EXPECT_NE(message.find("lower train.learning_rate (it is 1000"), std::string::npos) << message;
}

TEST(Kge, Invalid_data_and_settings_are_rejected_with_the_cause) {
  const auto make = [&](auto change) {
    PlantedGraph graph = planted();
    KgeOptions options = small_kge_options(KgeScorer::complex);
    change(graph, options);
    return test::error_of([&] { KgeTask(graph.data(), options); });
  };
  const auto expect = [&](const char* part, auto change) {
    const std::string message = make(change);
    EXPECT_NE(message.find(part), std::string::npos) << message;
  };
  expect("tail 120 of the test set is out of range: there are 120",
         [](PlantedGraph& g, KgeOptions&) { g.test.tail[2] = 120; });
  expect("relation 9 of the training set",
         [](PlantedGraph& g, KgeOptions&) { g.train.relation[0] = 9; });
  expect("no triples", [](PlantedGraph& g, KgeOptions&) { g.train = {}; });
  expect("model.dim", [](PlantedGraph&, KgeOptions& o) { o.dim = 0; });
  expect("model.norm", [](PlantedGraph&, KgeOptions& o) { o.norm = 3; });
  expect("model.sharing",
         [](PlantedGraph&, KgeOptions& o) { o.negatives = 0, o.sharing = KgeSharing::own; });
  expect("model.dropout", [](PlantedGraph&, KgeOptions& o) { o.dropout = 1; });
  expect("train.learning_rate", [](PlantedGraph&, KgeOptions& o) { o.rate = -1; });
  expect("train.batch_size", [](PlantedGraph&, KgeOptions& o) { o.batch = 0; });
  expect("model.n3", [](PlantedGraph&, KgeOptions& o) { o.n3 = std::nanf(""); });
}

}  // namespace
}  // namespace hemiola
