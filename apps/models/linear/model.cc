// model.kind = "linear": its settings and its data.
#include <array>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "models/descent.h"
#include "models/linear/linear.h"
#include "models/linear/softmax.h"
#include "models/linear/source.h"
#include "models/list.h"

namespace hemiola {
namespace {

using Generator = DataOptions::Generator;

SparseSpans spans(const SparseExamples& e) {
  return {e.offset, e.index, e.value, e.label, e.on_disk() ? &e : nullptr};
}

LoadedTask softmax_task(LoadedClasses from, const LinearOptions& options,
                        const InheritedState& inherited) {
  const WeightedExamples& set = *from.set;
  auto task = std::make_unique<SoftmaxTask>(std::move(from.train), ExampleRows(set.test), options);
  const std::string text = human_count(task->examples().rows()) + " examples to train on, " +
                           human_count(set.test.rows()) + " to test; " +
                           human_count(task->examples().features()) + " features, " +
                           human_count(task->form().classes.size()) + " classes";
  std::vector<std::string> classes;
  for (const float label : task->form().classes) classes.push_back(number_text(label));
  LoadedTask loaded{.data = from.set,
                    .task = std::move(task),
                    .description = text + set.skipped.text(),
                    .evaluated_on = evaluated_on_text(set.test.rows(), "examples"),
                    .digest = from.digest,
                    .facts = std::move(from.facts)};
  record_and_check_classes(classes, inherited, loaded);
  return loaded;
}

class LinearModel final : public Model {
 public:
  DataForm form() const override { return DataForm::examples; }

  void declare(Settings& s, const DataOptions& data) override {
    source_.declare(s, data);
    s.add("model.loss", options_.loss,
          {{"logistic", LinearLoss::logistic},
           {"squared", LinearLoss::squared},
           {"softmax", LinearLoss::softmax}},
          "loss; logistic is for two classes, squared for regression, softmax for any number of "
          "classes");
    s.add("model.l1", options_.l1, "weight of the L1 penalty").from(0, 1e300);
    declare_l2(s, options_.l2);
    s.add("model.c", options_.c, "weight of the summed loss against the L2 penalty")
        .from(1e-12, 1e30)
        .only("model.loss=softmax");
    declare_descent(s, options_);
    declare_batch(s, options_.batch).automatic();
    for (const char* key :
         {"model.l1", "model.l2", "train.optimizer", "train.decay", "train.warmup"}) {
      s.find(key).setting->only("model.loss=logistic|squared");
    }
  }

  // Under the softmax loss the learning rate falls to 0 over the run, whose length must be known.
  uint32_t default_epochs() const override { return is_softmax() ? 10 : 0; }

  std::vector<std::string> inherited_facts() const override { return {"mean"}; }

  void complete(DataOptions& data) override {
    if (is_softmax()) {
      if (options_.batch == 0) options_.batch = kSoftmaxBatch;
      if (data.kind == DataOptions::Kind::libsvm) return;
      throw Error(
          "model.loss = \"softmax\" needs data.kind = \"libsvm\" and a file in data.train; for a "
          "table with more than two classes use model.kind = \"dense\"");
    }
    const bool squared = options_.loss == LinearLoss::squared;
    const bool lasso = data.generator == Generator::lasso;
    if (data.kind != DataOptions::Kind::synthetic || lasso == squared) return;
    const std::string generator_name = lasso                                 ? "lasso"
                                       : data.generator == Generator::clicks ? "clicks"
                                                                             : "sparse";
    throw Error("data.generator = \"" + generator_name + "\" needs model.loss = \"" +
                (squared ? "logistic" : "squared") + "\"");
  }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    LinearOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.schedule.set_epochs(shape.epochs);
    if (is_softmax()) {
      return softmax_task(source_.load_classes(data, shape, run), options, shape.inherited);
    }
    const LoadedExamples from = source_.load(data, options.loss, shape, run);
    const auto& loaded = from.set;
    const SparseExamples &train = loaded->train, &test = loaded->test;
    LinearData examples{spans(train), spans(test.rows() > 0 ? test : train), train.features};
    examples.unit = static_cast<float>(loaded->deviation);
    examples.facts = from.facts;
    examples.form = loaded->form;
    LinearCounts counts;
    read_cached(shape.cache, from.derived_source("counts"), run, counts,
                [&](LinearCounts& into, const Runner&) { count(examples, options, into); });
    LoadedTask task = from.with_task(std::make_unique<LinearTask>(examples, options, counts));
    task.on_examples_read = memory_limit(
        shape.cache, [set = loaded.get()](DataFields& f) { set->train.fields(f); }, train.rows());
    if (options.loss == LinearLoss::logistic) {
      const ExamplesForm form(loaded->form);
      record_and_check_classes(std::array{form.negative, form.positive}, shape.inherited, task);
    }
    return task;
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    return source_.score(data, options_.loss, model, wanted);
  }

 private:
  bool is_softmax() const { return options_.loss == LinearLoss::softmax; }

  LinearOptions options_{.l2 = 0};
  ExampleSource source_;
};

}  // namespace

std::unique_ptr<Model> linear_model() { return std::make_unique<LinearModel>(); }

}  // namespace hemiola
