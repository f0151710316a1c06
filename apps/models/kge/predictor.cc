#include "models/kge/predictor.h"

#include <algorithm>
#include <array>

#include "data/graphs/triples.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/kge/known_triples.h"
#include "models/kge/questions.h"
#include "models/kge/saved.h"

namespace hemiola {
namespace {

// A set of facts (true triples), whose entities and relations are given as the model's row numbers.
class KnownFacts {
 public:
  KnownFacts() = default;
  explicit KnownFacts(const Triples& facts) {
    for (size_t i = 0; i < facts.size(); ++i) {
      facts_.push_back({facts.relation[i], facts.head[i], facts.tail[i]});
    }
    std::sort(facts_.begin(), facts_.end());
  }

  bool empty() const { return facts_.empty(); }
  bool has(uint32_t head, uint32_t relation, uint32_t tail) const {
    return std::binary_search(facts_.begin(), facts_.end(), Fact{relation, head, tail});
  }

 private:
  using Fact = std::array<uint32_t, 3>;
  std::vector<Fact> facts_;  // sorted
};

// The facts that --new leaves out.
Triples facts_to_leave_out(const PredictOptions& o, const DataOptions& data,
                           const ModelReader& model, const SavedGraph& graph) {
  if (!o.facts.empty())
    return graph.to_row_numbers(
        read_triples(o.facts, "", "", run_sequentially, {.columns = data.columns}));
  KnownTriples known = known_triples(model, data, graph);
  if (known.training.size() > 0) return std::move(known.training);
  throw Error("--new needs the known facts, but the model in " + model.folder() +
              " was saved without them; name a file with --facts");
}

class LinkPredictor : public Predictor {
 public:
  LinkPredictor(const KgeOptions& options, const ModelReader& model, KgeSide side,
                const PredictOptions& question, const DataOptions& data)
      : side_(side), graph_(options, model), questions_(graph_.shape, KgeKernels::baseline) {
    if (question.only_new) known_ = KnownFacts(facts_to_leave_out(question, data, model, graph_));
  }

  const char* score_name() const override { return "score"; }

  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override {
    const bool for_tail = side_ == KgeSide::tail;
    const uint32_t from = graph_.entity_labels.find(parts[for_tail ? 0 : 1]);
    const uint32_t relation = graph_.relation_labels.find(parts[for_tail ? 1 : 0]);
    if (relation >= graph_.shape.relations) {
      throw Error("`" + parts[for_tail ? 1 : 0] +
                  "` is the inverse of a relation, which the "
                  "model uses to predict heads; give the relation itself");
    }
    std::vector<float> expanded(graph_.shape.expanded_relation_values),
        question(graph_.shape.values), scores(graph_.entities.rows);
    const uint32_t row = graph_.shape.relation_row(side_, relation);
    questions_.expand_relation(graph_.relations.row(row).data(), expanded.data());
    questions_.compute_vector(side_, graph_.entities.row(from).data(), expanded.data(),
                              question.data());
    const RowPlaces all{nullptr, graph_.entities.data.data(), graph_.entities.columns};
    KgeKernels::baseline.match(graph_.shape.match, question.data(), all, graph_.entities.rows,
                               graph_.shape.values, scores.data());
    for (uint32_t e = 0; e < graph_.entities.rows && !known_.empty(); ++e) {
      const bool known = for_tail ? known_.has(from, relation, e) : known_.has(e, relation, from);
      if (known) scores[e] = kLeftOut;
    }
    return best_rows(scores, 0, top, graph_.entity_labels);
  }

 private:
  const KgeSide side_;
  const SavedGraph graph_;
  const KgeQuestions questions_;
  KnownFacts known_;
};

}  // namespace

std::unique_ptr<Predictor> link_predictor(const KgeOptions& options, const DataOptions& data,
                                          const PredictOptions& o, const ModelReader& model) {
  if (!o.relation) throw Error("--head and --tail need --relation too");
  if (!o.head && !o.tail) throw Error("--relation needs --head or --tail too");
  if (o.head && o.tail) {
    throw Error("give only one of --head and --tail; the other is predicted");
  }
  return std::make_unique<LinkPredictor>(options, model, o.head ? KgeSide::tail : KgeSide::head, o,
                                         data);
}

}  // namespace hemiola
