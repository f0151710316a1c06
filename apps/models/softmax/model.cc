// model.kind = "softmax": its settings, its data, and its scores.
#include <algorithm>

#include "data/memory_data.h"
#include "hemiola/core/text/human.h"
#include "hemiola/kernels/vec.h"
#include "models/descent.h"
#include "models/list.h"
#include "models/softmax/softmax.h"

namespace hemiola {
namespace {

// Writes the likeliest class of each example, and its probability. Returns SoftmaxQuality's sums.
std::vector<double> write_classes(const SparseExamples& set, const ModelReader& model,
                                  const ScoreRequest& wanted) {
  const Matrix weights = model.values(model.table("weights"));
  const uint32_t features = weights.rows - 1;
  const SoftmaxForm form = SoftmaxForm::parse(model.known(), features);
  if (form.columns() != weights.columns) manifest_contradicts(model, "it has other classes");
  const auto add = [&](std::span<float> scores, float x, uint32_t row) {
    vec().axpy(scores.last(weights.columns).data(), x, weights.row(row).data(), weights.columns);
  };
  std::vector<float> at_zero(form.classes.size());
  for (uint32_t f = 0; f <= features; ++f) add(at_zero, f < features ? -form.centre[f] : 1, f);
  const ScoreLines lines({"class", "probability"}, wanted.json);
  const auto score = [&](size_t e, size_t end, std::string& text, std::span<double> sums) {
    for (std::vector<float> scores; e < end; ++e) {
      scores = at_zero;
      for (uint64_t i = set.offset[e]; i < set.offset[e + 1] && set.index[i] < features; ++i) {
        add(scores, set.value.empty() ? 1 : set.value[i], set.index[i]);
      }
      to_chances(scores);
      const auto best = std::ranges::max_element(scores);
      lines.add(text, {form.classes[best - scores.begin()], *best});
      SoftmaxQuality::add(sums, scores, form.class_of(set.label[e]));
    }
  };
  return write_scores(set.rows(), 4096, SoftmaxQuality::kSums, wanted, score);
}

class SoftmaxModel final : public Model {
 public:
  DataForm form() const override { return DataForm::examples; }
  bool learns_from(const DataOptions& data) const override {
    return data.kind == DataOptions::Kind::libsvm;
  }
  // The rate falls to its end over all epochs, so that their number must be known.
  uint32_t usual_epochs() const override { return 10; }

  void declare(Settings& s, const DataOptions&) override {
    hemiola::declare(s, file_);
    s.add("model.c", options_.c, "weight of the summed loss against the L2 penalty")
        .from(1e-12, 1e30);
    declare_rate(s, options_.rate).automatic();
    declare_batch(s, options_.batch);
  }
  std::vector<SearchRange> searched() const override { return {{"model.c", 0.01, 100}}; }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    SoftmaxOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.epochs = shape.epochs;
    const auto set = std::make_shared<WeightedExamples>();
    const bool borrows = data.memory && data.hold_out == 0;
    const uint64_t digest =
        borrows
            ? 0
            : read_cached(shape.packed, packed_from(data), run, *set,
                          [&](WeightedExamples& into, const Runner& r) { read(data, r, into); });
    auto task =
        std::make_unique<SoftmaxTask>(borrows ? ExampleRows(data.memory->examples, data.train)
                                              : ExampleRows(set->train, set->weight),
                                      ExampleRows(set->test), options);
    const std::string text = human_count(task->examples().rows()) + " examples to train on, " +
                             human_count(set->test.rows()) + " to test; " +
                             human_count(task->examples().features()) + " features, " +
                             human_count(task->form().classes.size()) + " classes";
    return {.data = set,
            .task = std::move(task),
            .description = text + set->skipped.text(),
            .evaluated_on = measured_text(set->test.rows(), "examples"),
            .digest = digest,
            .facts = {{"first_index", file_.first_index}}};
  }

  ScoredFile score(const DataOptions&, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    LibsvmOptions options = file_;
    options.to_score = true;
    const LibsvmFile file = read_libsvm(wanted.path, options, wanted.run);
    const auto sums = write_classes(file.examples, model, with_gaps(wanted, *file.skipped.gaps));
    const auto measured = static_cast<uint64_t>(sums[0]);
    return {.examples = "examples",
            .quality = SoftmaxQuality::metrics(sums),
            .measured = measured,
            .unlabelled = measured > 0 ? file.examples.rows() - measured : 0};
  }

 private:
  void read(const DataOptions& data, const Runner& run, WeightedExamples& into) const {
    if (data.memory)
      return ExampleRows(data.memory->examples, data.train).add_to(into, data.hold_out);
    if (holds_arrays(data.train)) {
      read_example_arrays(data.train, data.test.empty() ? data.hold_out : 0, into);
      if (!data.test.empty()) read_example_arrays(data.test, 1, into);
      return;
    }
    LibsvmOptions options = file_;
    options.hold_out = data.hold_out;
    options.skip_bad = data.skip_bad;
    read_libsvm(data.train, data.test, options, run, into);
  }

  SoftmaxOptions options_;
  LibsvmOptions file_{.classify = false};
};

}  // namespace

std::unique_ptr<Model> softmax_model() { return std::make_unique<SoftmaxModel>(); }

}  // namespace hemiola
