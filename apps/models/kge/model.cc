// model.kind = "kge": its settings, its data and its predictions.
#include "data/graphs/triples.h"
#include "data/hold_out.h"
#include "data/ratings/keep_names.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "models/descent.h"
#include "models/kge/defaults.h"
#include "models/kge/kge.h"
#include "models/kge/predictor.h"
#include "models/kge/scores.h"
#include "models/list.h"

namespace hemiola {
namespace {

TripleSpans spans(const Triples& t) { return {t.head, t.relation, t.tail}; }

std::string description(const TripleData& data) {
  std::string text = human_count(data.train.size()) + " triples to train on, " +
                     human_count(data.valid.size()) + " to validate, " +
                     human_count(data.test.size()) + " to test; " +
                     human_count(data.entities.size()) + " entities, " +
                     human_count(data.relations.size()) + " relations";
  const uint32_t unseen = data.entities.size() - data.trained_entities;
  if (unseen > 0) text += "; " + human_count(unseen) + " entities are not in the training set";
  return text + data.skipped.text();
}

std::string choice_text(const KgeDefaults::Values& chosen) {
  std::string text;
  for (const auto& [key, value] : chosen) text += " " + key + "=" + value;
  return text.empty() ? text : "\nchosen for this graph:" + text;
}

class KgeModel final : public Model {
 public:
  DataForm form() const override { return DataForm::triples; }
  bool gains_from_intents() const override { return true; }

  void declare(Settings& s, const DataOptions&) override {
    KgeOptions& o = options_;
    s.add("model.loss", o.loss,
          {{"softmax", KgeLoss::softmax},
           {"logistic", KgeLoss::logistic},
           {"self_adversarial", KgeLoss::self_adversarial}},
          "loss of a true triple against negative samples");
    declare_l2(s, o.l2);
    s.add("model.scorer", o.scorer,
          {{"complex", KgeScorer::complex},
           {"distmult", KgeScorer::distmult},
           {"transe", KgeScorer::transe},
           {"rotate", KgeScorer::rotate},
           {"rescal", KgeScorer::rescal}},
          "score of a triple");
    s.add("model.dim", o.dim,
          "embedding dimension (in complex numbers for complex and rotate); auto: larger for a "
          "graph with many entities")
        .from(1, KgeOptions::kMaxDim)
        .automatic();
    s.add("model.norm", o.norm, "norm of the distance")
        .from(1, 2)
        .only("model.scorer=transe|rotate");
    s.add("model.reciprocal", o.reciprocal,
          "learn a second vector per relation, for predicting heads");
    defaults_.declare(s);
    s.add("model.sharing", o.sharing, {{"shared", KgeSharing::shared}, {"own", KgeSharing::own}},
          "negative samples are shared by a batch, or drawn for each query");
    s.add("model.margin", o.margin, "distance at which a triple has a probability of 0.5")
        .from(0, 1e6)
        .only("model.loss=self_adversarial");
    s.add("model.temperature", o.temperature,
          "how strongly hard negatives are weighted; 0: all negatives have the same weight")
        .from(0, 1e6)
        .only("model.loss=self_adversarial");
    s.add("model.init_scale", o.init_scale, "standard deviation of the initial values")
        .from(0, 1e6)
        .automatic();
    declare_descent(s, o);
    s.add("train.state", o.state,
          {{"value", KgeAdagradState::value}, {"row", KgeAdagradState::row}},
          "AdaGrad keeps squared gradients per value, or their mean per row")
        .only("train.optimizer=adagrad");
    declare_batch(s, o.batch);
    declare_lookahead(s, o.lookahead);
    s.add("train.evaluate_on", evaluated_sets_,
          {{"test", EvaluatedSets::test},
           {"valid", EvaluatedSets::valid},
           {"both", EvaluatedSets::both},
           {"none", EvaluatedSets::none}},
          "which held-out file is evaluated")
        .only("data.kind=triples");
  }

  bool chooses_from_data(std::string_view key) const override { return KgeDefaults::covers(key); }

  void complete(DataOptions& data) override {
    const bool has_test = !data.test.empty() || data.hold_out > 0;
    chooses_sets_ = evaluated_sets_ == EvaluatedSets::chosen;
    if (chooses_sets_) {
      evaluated_sets_ = !data.test.empty()    ? EvaluatedSets::test
                        : !data.valid.empty() ? EvaluatedSets::valid
                        : has_test            ? EvaluatedSets::test
                                              : EvaluatedSets::none;
    }
    if (!wants(EvaluatedSets::test)) data.hold_out = 0;
    const bool no_valid = wants(EvaluatedSets::valid) && data.valid.empty();
    const bool no_test = wants(EvaluatedSets::test) && !has_test;
    if (!no_valid && !no_test) return;
    const std::string on = evaluated_sets_ == EvaluatedSets::both ? "both"
                           : no_valid                             ? "valid"
                                                                  : "test";
    throw Error("train.evaluate_on = \"" + on + "\" needs `data." + (no_valid ? "valid" : "test") +
                "`, which is missing");
  }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    KgeOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.schedule.set_epochs(shape.epochs);
    auto triples = std::make_shared<TripleData>();
    const TripleOptions read_options{.columns = data.columns, .skip_bad = data.skip_bad};
    uint64_t digest =
        read_cached(shape.cache, cache_source_of_job(data), run, *triples,
                    [&](TripleData& into, const Runner& r) {
                      read_triples(data.train, data.valid, data.test, r, read_options, into);
                      if (data.test.empty()) hold_out(into, data.hold_out);
                    });
    keep_names(shape.inherited.rows(0), "", triples->entities, digest);
    keep_names(shape.inherited.rows(1), "", triples->relations, digest);
    // The size includes the triples that were held out of the training file, so that a final fit on
    // all data chooses the same settings.
    const GraphSize size{triples->train.size() + (data.test.empty() ? triples->test.size() : 0),
                         triples->trained_entities};
    auto chosen = defaults_.choose(size, shape.inherited.settings, options);
    std::string summary = description(*triples) + choice_text(chosen);
    if (wants(EvaluatedSets::test) && !data.test.empty() && data.valid.empty()) {
      summary +=
          "\nif there is a validation set, set data.valid; otherwise the filtered ranking counts "
          "its triples as wrong answers";
    }
    options.evaluate_test = wants(EvaluatedSets::test);
    // Early stopping must not be decided by the test data, so it uses the validation set.
    options.evaluate_valid = wants(EvaluatedSets::valid) ||
                             (chooses_sets_ && shape.epochs == 0 && triples->valid.size() > 0);
    const uint64_t evaluated_triples = (options.evaluate_test ? triples->test.size() : 0) +
                                       (options.evaluate_valid ? triples->valid.size() : 0);
    const KgeData graph{spans(triples->train),    spans(triples->valid),     spans(triples->test),
                        triples->entities.size(), triples->relations.size(), data.test.empty()};
    LoadedTask loaded{
        triples,
        std::make_unique<KgeTask>(graph, options),
        std::move(summary),
        {names_of(triples->entities), names_of(triples->relations)},
        evaluated_on_text(evaluated_triples, "triples"),
        digest,
        memory_limit(
            shape.cache, [set = triples.get()](DataFields& f) { set->train.fields(f); },
            triples->train.size())};
    loaded.chosen_settings = std::move(chosen);
    return loaded;
  }

  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    return question.head || question.relation || question.tail
               ? link_predictor(options_, data, question, model)
               : Model::predictor(data, question, model);
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    return link_scores(options_, data, model, wanted);
  }

 private:
  enum class EvaluatedSets : uint8_t { chosen, test, valid, both, none };

  bool wants(EvaluatedSets set) const {
    return evaluated_sets_ == set || evaluated_sets_ == EvaluatedSets::both;
  }

  KgeOptions options_{.dim = 0};  // 0 stands for "auto"
  KgeDefaults defaults_;
  EvaluatedSets evaluated_sets_ = EvaluatedSets::chosen;
  bool chooses_sets_ = false;  // train.evaluate_on was not set
};

}  // namespace

std::unique_ptr<Model> kge_model() { return std::make_unique<KgeModel>(); }

}  // namespace hemiola
