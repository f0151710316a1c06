// model.kind = "lasso": its settings and its data.

#include <fmt/format.h>

#include "hemiola/unstable/core/check.h"
#include "models/descent.h"
#include "models/lasso/lasso.h"
#include "models/linear/scores.h"
#include "models/linear/source.h"
#include "models/list.h"

namespace hemiola {
namespace {

class LassoModel final : public Model {
 public:
  DataForm form() const override { return DataForm::examples; }
  // Averaging would destroy sparsity, because a mean is 0 only if the weight is 0 in all replicas.
  bool can_average() const override { return false; }

  void declare(Settings& s, const DataOptions& data) override {
    source_.declare(s, data);
    s.add("model.l1", options_.l1,
          "weight of the L1 penalty; auto: 1/100 of the smallest penalty that makes all weights 0")
        .from(1e-30, 1e300)
        .automatic();
    declare_l2(s, options_.l2);
    s.add("train.learning_rate", options_.rate,
          "fraction of the optimal coordinate update that is applied; auto: 1, reduced when the "
          "objective rises")
        .from(1e-6, 1)
        .automatic();
    s.add("train.batch_size", options_.batch,
          "number of features that a worker updates in one step")
        .from(1, 1e9)
        .automatic();
  }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    const LoadedExamples examples = source_.load(data, LinearLoss::squared, shape, run);
    const SparseExamples& train = examples.set->train;
    train.label.check(0, train.rows());
    FeatureColumns columns;
    read_cached(shape.cache, examples.derived_source("columns"), run, columns,
                [&](FeatureColumns& into, const Runner& r) { into.fill(train, r); });
    auto facts = examples.facts;
    facts.erase("mean");  // the bias already includes the mean label
    for (uint32_t j = 0; j < examples.plain_numbers; ++j) facts[mean_fact(j)] = columns.mean[j];
    LassoOptions options = options_;
    options.workers = shape.workers;
    options.epochs = shape.epochs;
    auto task = std::make_unique<LassoTask>(*examples.set, std::move(columns), options);
    const std::string penalty = fmt::format(
        "; model.l1 is {:.3g} (all weights are 0 at {:.3g} or more)", task->l1(), task->l1_max());
    LoadedTask loaded = examples.with_task(std::move(task));
    loaded.description += penalty;
    loaded.facts = std::move(facts);
    loaded.solves_to_convergence = true;
    return loaded;
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    return source_.score(data, LinearLoss::squared, model, wanted);
  }

 private:
  LassoOptions options_;
  ExampleSource source_{TableUse::plain};
};

}  // namespace

std::unique_ptr<Model> lasso_model() { return std::make_unique<LassoModel>(); }

}  // namespace hemiola
