// model.kind = "linear": its settings and its data.
#include "hemiola/core/check.h"
#include "models/descent.h"
#include "models/linear/linear.h"
#include "models/linear/source.h"
#include "models/list.h"

namespace hemiola {
namespace {

using Generator = DataOptions::Generator;

SparseSpans spans(const SparseExamples& e) {
  return {e.offset, e.index, e.value, e.label, e.on_disk() ? &e : nullptr};
}

class LinearModel final : public Model {
 public:
  DataForm form() const override { return DataForm::examples; }

  void declare(Settings& s, const DataOptions& data) override {
    source_.declare(s, data);
    s.add("model.loss", options_.loss,
          {{"logistic", LinearLoss::logistic}, {"squared", LinearLoss::squared}},
          "loss; squared is for numbers, logistic for two classes");
    s.add("model.l1", options_.l1, "weight of the L1 penalty").from(0, 1e300);
    declare_l2(s, options_.l2);
    declare_descent(s, options_);
    declare_batch(s, options_.batch).automatic();
  }

  std::vector<SearchRange> searched() const override {
    return {rates_around(options_.usual_rate()), {"model.l2", 1e-7, 1e-2}};
  }

  void complete(DataOptions& data) override {
    const bool squared = options_.loss == LinearLoss::squared;
    const bool lasso = data.generator == Generator::lasso;
    if (data.kind != DataOptions::Kind::synthetic || lasso == squared) return;
    const std::string made = lasso                                 ? "lasso"
                             : data.generator == Generator::clicks ? "clicks"
                                                                   : "sparse";
    throw Error("data.generator = \"" + made + "\" needs model.loss = \"" +
                (squared ? "logistic" : "squared") + "\"");
  }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    LinearOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.schedule.set_epochs(shape.epochs);
    const LoadedExamples from = source_.load(data, options.loss, shape, run);
    const auto& loaded = from.set;
    const SparseExamples &train = loaded->train, &test = loaded->test;
    LinearData examples{spans(train), spans(test.rows() > 0 ? test : train), train.features};
    examples.unit = static_cast<float>(loaded->spread);
    examples.facts = from.facts;
    examples.form = loaded->form;
    LinearCounts counts;
    read_cached(shape.packed, from.worked_out("uses"), run, counts,
                [&](LinearCounts& into, const Runner&) { count(examples, options, into); });
    LoadedTask task = from.with(std::make_unique<LinearTask>(examples, options, counts));
    task.was_read = memory_limit(
        shape.packed, [set = loaded.get()](DataFields& f) { set->train.fields(f); }, train.rows());
    return task;
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    return source_.score(data, options_.loss, model, wanted);
  }

 private:
  LinearOptions options_{.l2 = 0};
  ExampleSource source_;
};

}  // namespace

std::unique_ptr<Model> linear_model() { return std::make_unique<LinearModel>(); }

}  // namespace hemiola
