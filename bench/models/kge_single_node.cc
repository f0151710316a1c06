// How fast does a knowledge graph model train on one core, how long does it take to reach a known
// quality, and how fast does the evaluation rank entities?
//
// The data are fb15k-237 if it is at ../shared/data. Otherwise triples are generated, and only the
// training speed is measured. The model is ComplEx with 128 complex numbers per row and AdaGrad, as
// in the simple PyTorch script on which the budgets are based. That script trains 51.5 k triples/s
// with 64 shared negatives and 7.4 k with 10 + 10 negatives per triple, and needs 59 s to reach a
// validation MRR of 0.29 with 1,000 shared negatives.
#include <cstdio>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "data/graphs/triples.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "models/kge/kge.h"

namespace hemiola::bench {
namespace {

const std::string kFolder = "../shared/data/fb15k-237/";

struct Graph {
  Triples train, valid, test;
  uint32_t entities = 0, relations = 0;
  bool is_real_data = false;
};

Graph read_graph() {
  Graph graph;
  if (std::filesystem::exists(kFolder)) {
    TripleData data = read_triples(kFolder + "train.txt.zst", kFolder + "valid.txt.zst",
                                   kFolder + "test.txt.zst");
    graph = {data.train, data.valid, data.test, data.entities.size(), data.relations.size(), true};
    return graph;
  }
  std::printf("no %s: generated triples instead\n", kFolder.c_str());
  graph.entities = 14'541, graph.relations = 237;
  Random random(1);
  const auto popular = [&](uint32_t n) {
    return static_cast<uint32_t>(static_cast<double>(n) * random.uniform() * random.uniform());
  };
  for (int i = 0; i < 272'115; ++i) {
    graph.train.add(popular(graph.entities), popular(graph.relations), popular(graph.entities));
  }
  return graph;
}

TripleSpans spans(const Triples& t) { return {t.head, t.relation, t.tail}; }

class Trial {
 public:
  Trial(const Graph& graph, const KgeOptions& options)
      : task_({spans(graph.train), spans(graph.valid), spans(graph.test), graph.entities,
               graph.relations},
              options),
        specs_(task_.tables()),
        samplers_(task_.samplers()),
        tables_(specs_, false),
        params_(tables_, samplers_, 1) {}

  // Returns the CPU seconds of one epoch.
  double epoch() {
    const double start = cpu_seconds();
    const auto blocks = static_cast<uint32_t>(task_.plan(1).blocks.size());
    for (uint32_t b = 0; b < blocks; ++b) {
      Work work{b, epochs_, {}};
      if (b + 1 < blocks) work.next = b + 1;
      task_.train(work, params_);
    }
    ++epochs_;
    return cpu_seconds() - start;
  }

  std::map<std::string, double> evaluate() {
    std::vector<double> sums(task_.metric_sums());
    for (uint32_t p = 0; p < task_.evaluation_parts(); ++p) task_.evaluate(p, params_, sums);
    std::map<std::string, double> found;
    for (const Metric& m : task_.metrics(sums)) found[m.name] = m.value;
    return found;
  }

 private:
  KgeTask task_;
  std::vector<TableSpec> specs_;
  std::vector<SamplerSpec> samplers_;
  LocalTables tables_;
  LocalParameters params_;
  uint32_t epochs_ = 0;
};

// Thousands of triples per CPU second, in the best of three epochs.
double speed(const Graph& graph, const KgeOptions& options) {
  Trial trial(graph, options);
  double best = 1e9;
  for (int i = 0; i < 3; ++i) best = std::min(best, trial.epoch());
  return 1e-3 * static_cast<double>(graph.train.size()) / best;
}

void measure_speed(const Graph& graph) {
  KgeOptions options;
  options.negatives = 64;
  result("kge_shared_64", speed(graph, options), "k_triples/s/core", ">=103");
  options.negatives = 1'000;
  result("kge_shared_1000", speed(graph, options), "k_triples/s/core", ">=15.4");
  options.sharing = KgeSharing::own;
  options.negatives = 10;
  result("kge_own_10", speed(graph, options), "k_triples/s/core", ">=37");
}

void measure_quality(const Graph& graph) {
  KgeOptions options;
  options.n3 = 0.05f;
  options.evaluate_test = false, options.evaluate_valid = true;
  Trial trial(graph, options);
  double seconds = 0, ranking = 0, mrr = 0;
  for (int e = 0; e < 8 && mrr < 0.29; ++e) {
    seconds += trial.epoch();
    const double start = cpu_seconds();
    mrr = trial.evaluate()["valid_mrr"];
    ranking = cpu_seconds() - start;
  }
  result("kge_valid_mrr", mrr, "mrr", ">=0.29");
  result("kge_seconds_to_0.29", seconds, "cpu_s", "<=41");
  result("kge_ranking", 2e-3 * static_cast<double>(graph.valid.size()) / ranking,
         "k_questions/s/core");
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  const Graph graph = read_graph();
  measure_speed(graph);
  if (graph.is_real_data) measure_quality(graph);
}
