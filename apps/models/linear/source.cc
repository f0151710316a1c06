#include "models/linear/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>

#include "data/memory_data.h"
#include "data/tabular/table.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "models/linear/scores.h"

namespace hemiola {
namespace {

RowNames row_names(const Dictionary& names) {
  if (names.size() == 0) return {};
  return [&names](uint32_t row) { return row < names.size() ? names.name(row) : "bias"; };
}

std::string form_text_for_classes(const Classes& classes) {
  ExamplesForm form;
  form.negative = std::to_string(static_cast<int>(classes.negative));
  form.positive = std::to_string(static_cast<int>(classes.positive));
  return form.text();
}

// The mean that an earlier run has subtracted from its labels, if this run must use it too. The
// Lasso (TableUse::plain) need not, because it solves its problem exactly from any start.
std::optional<double> earlier_mean_of(const InheritedState& inherited, TableUse use) {
  const auto mean = inherited.facts.find("mean");
  if (use == TableUse::plain || mean == inherited.facts.end()) return std::nullopt;
  return mean->second;
}

// A resumed run must encode numeric columns and labels as it did before, so it gets a cache entry
// of its own.
CacheSource examples_cache_source(const DataOptions& data, const Dictionary& before,
                                  std::optional<double> mean, TableUse use) {
  CacheSource from = cache_source_of_job(data);
  if (mean) from.name += fmt::format("-{:x}", std::bit_cast<uint64_t>(*mean));
  if (data.kind != DataOptions::Kind::table) return from;
  if (use == TableUse::plain) from.name += "-plain";
  if (use == TableUse::plain || before.size() == 0) return from;
  uint64_t digest = before.size();
  for (uint32_t f = 0; f < before.size(); ++f) digest = mix(digest, hash_of(before.name(f)));
  from.name += fmt::format("-{}", digest);
  return from;
}

// Replaces each missing value by the mean of its feature in the training set.
void fill_missing(NamedExamples& all) {
  std::vector<double> sum(all.train.features), count(sum.size());
  for (size_t i = 0; i < all.train.value.size(); ++i) {
    if (std::isnan(all.train.value[i])) continue;
    sum[all.train.index[i]] += all.train.value[i], ++count[all.train.index[i]];
  }
  for (SparseExamples* set : {&all.train, &all.test}) {
    for (size_t i = 0; i < set->value.size(); ++i) {
      if (!std::isnan(set->value[i])) continue;
      const uint32_t j = set->index[i];
      set->value[i] = static_cast<float>(sum[j] / std::max(count[j], 1.0));
    }
  }
}

}  // namespace

CacheSource LoadedExamples::derived_source(const std::string& name) const {
  return cache_source_of_set(name, digest,
                             from_file ? set->train.nonzeros() * sizeof(uint32_t) : 0);
}

LoadedTask LoadedExamples::with_task(std::unique_ptr<const Task> task) const {
  const SparseExamples &train = set->train, &test = set->test;
  return {set,
          std::move(task),
          human_count(train.rows()) + " examples to train on, " + human_count(test.rows()) +
              " to test; " + human_count(train.features) + " features, " +
              human_count(train.nonzeros()) + " values" + set->description_suffix +
              set->skipped.text(),
          {row_names(set->names)},
          evaluated_on_text(test.rows(), "examples"),
          digest};
}

void ExampleSource::declare(Settings& s, const DataOptions& data) {
  if (data.kind == DataOptions::Kind::libsvm) {
    hemiola::declare(s, file_);
  } else if (data.generator == Generator::clicks) {
    hemiola::declare(s, clicks_);
  } else if (data.generator == Generator::lasso) {
    hemiola::declare(s, lasso_);
  } else {
    hemiola::declare(s, sparse_);
  }
}

LoadedExamples ExampleSource::load(const DataOptions& data, LinearLoss loss, const RunShape& shape,
                                   const Runner& run) const {
  auto loaded = std::make_shared<NamedExamples>();
  uint64_t digest = 0;
  const bool from_file = data.kind != DataOptions::Kind::synthetic;
  if (from_file) {
    const Dictionary& before = shape.inherited.rows(0);
    const auto read_with = [&](std::optional<double> mean) {
      loaded = std::make_shared<NamedExamples>();
      digest = read_cached(
          shape.cache, examples_cache_source(data, before, mean, use_), run, *loaded,
          [&](NamedExamples& into, const Runner& r) { read(data, loss, before, mean, r, into); });
    };
    // A run that resumes on the same data has the same mean, and can use the cache that it has.
    read_with(std::nullopt);
    const auto earlier_mean = earlier_mean_of(shape.inherited, use_);
    if (earlier_mean && *earlier_mean != loaded->mean) read_with(earlier_mean);
  } else {
    GeneratedExamples generated = make(data.generator, shape.seed, run);
    loaded->description_suffix = data.generator == Generator::lasso
                                     ? floor_text("rmse", std::sqrt(generated.floor))
                                     : floor_text("log_loss", generated.floor);
    static_cast<SparseSplit&>(*loaded) = std::move(generated);
    loaded->form = form_text_for_classes({-1, 1});
  }
  SparseExamples &train = loaded->train, &test = loaded->test;
  train.features = test.features = std::max(train.features, test.features);
  if (train.features == 0) {
    throw Error("the examples of " + data.train +
                " have no features, so there is nothing to learn from");
  }
  std::map<std::string, double> facts;
  if (from_file && loss == LinearLoss::squared) facts["mean"] = loaded->mean;
  if (data.kind != DataOptions::Kind::table) facts["first_index"] = file_.first_index;
  const bool plain = data.kind == DataOptions::Kind::table && use_ == TableUse::plain;
  return {
      loaded, from_file, digest, std::move(facts),
      plain
          ? plan_from_saved_model(ExamplesForm(loaded->form), loaded->names, use_).numeric_features
          : 0};
}

LoadedClasses ExampleSource::load_classes(const DataOptions& data, const RunShape& shape,
                                          const Runner& run) const {
  const auto set = std::make_shared<WeightedExamples>();
  const std::map<std::string, double> facts = {{"first_index", file_.first_index}};
  // Without a test set to split off, the caller's arrays are used where they are.
  if (data.memory && data.hold_out == 0) {
    return {set, ExampleRows(data.memory->examples, data.train), 0, facts};
  }
  const uint64_t digest =
      read_cached(shape.cache, cache_source_of_job(data), run, *set,
                  [&](WeightedExamples& into, const Runner& r) { read_classes(data, r, into); });
  return {set, ExampleRows(set->train, set->weight), digest, facts};
}

ScoredFile ExampleSource::score(const DataOptions& data, LinearLoss loss, const ModelReader& model,
                                const ScoreRequest& wanted) const {
  return data.kind == DataOptions::Kind::table ? table_scores(loss, model, wanted)
                                               : sparse_scores(loss, file_, model, wanted);
}

void ExampleSource::read(const DataOptions& data, LinearLoss loss, const Dictionary& before,
                         std::optional<double> mean, const Runner& run, NamedExamples& into) const {
  const bool classify = loss == LinearLoss::logistic;
  if (data.kind == DataOptions::Kind::table) {
    read_table(
        data.train, data.test,
        {.columns = data.columns,
         .skip_bad = data.skip_bad,
         .use = use_,
         .classify = classify,
         .hold_out = data.hold_out,
         .previous_features = use_ == TableUse::linear && before.size() > 0 ? &before : nullptr},
        run, into);
    if (use_ == TableUse::plain) fill_missing(into);
  } else {
    const LibsvmOptions options = file_options(data, classify);
    const auto classes = read_libsvm(data.train, data.test, options, run, into);
    if (classes) into.form = form_text_for_classes(*classes);
    name_sparse_features(into, options.first_index);
  }
  if (!classify) centre_labels(into, mean);
}

void ExampleSource::read_classes(const DataOptions& data, const Runner& run,
                                 WeightedExamples& into) const {
  if (data.memory) {
    ExampleRows(data.memory->examples, data.train).add_to(into, data.hold_out);
  } else if (holds_arrays(data.train)) {
    read_example_arrays(data.train, data.test.empty() ? data.hold_out : 0, into);
    if (!data.test.empty()) read_example_arrays(data.test, 1, into);
  } else {
    read_libsvm(data.train, data.test, file_options(data, false), run, into);
  }
}

LibsvmOptions ExampleSource::file_options(const DataOptions& data, bool two_classes) const {
  LibsvmOptions options = file_;
  options.classify = two_classes;
  options.hold_out = data.hold_out;
  options.skip_bad = data.skip_bad;
  return options;
}

GeneratedExamples ExampleSource::make(Generator generator, uint64_t seed, const Runner& run) const {
  const auto seeded = [seed](auto settings) { return settings.seed = seed, settings; };
  if (generator == Generator::clicks) return make_clicks(seeded(clicks_), run);
  if (generator == Generator::sparse) return make_logistic(seeded(sparse_), run);
  return make_regression(seeded(lasso_), run);
}

}  // namespace hemiola
