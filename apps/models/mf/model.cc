// model.kind = "mf": its settings, its data and its predictions.
#include <fmt/format.h>

#include <algorithm>

#include "data/ratings/ratings_source.h"
#include "models/descent.h"
#include "models/list.h"
#include "models/mf/mf.h"
#include "models/mf/predictor.h"

namespace hemiola {
namespace {

RatingSpans spans(const Ratings& r) { return {r.user, r.item, r.value}; }

// The range of all ratings that the model has learnt from, to which its predictions are clipped. It
// is unknown if the run starts from a model of an earlier version.
void add_rating_range(const MfBlockGrid& grid, const InheritedState& inherited,
                      std::map<std::string, double>& facts) {
  double lowest = grid.lowest(), highest = grid.highest();
  if (!inherited.facts.empty()) {
    if (!inherited.facts.contains(kLowestRating) || !inherited.facts.contains(kHighestRating))
      return;
    lowest = std::min(lowest, inherited.facts.at(kLowestRating));
    highest = std::max(highest, inherited.facts.at(kHighestRating));
  }
  facts[kLowestRating] = lowest;
  facts[kHighestRating] = highest;
}

// If one row has more than a node's share of the ratings, several nodes must update copies of it at
// once. They all correct the same error, and together overshoot.
std::string why_not_rotate(const MfData& data, const MfOptions& options) {
  constexpr size_t kSampleSize = 4096;
  const uint32_t nodes = options.parallelism.rotating_nodes;
  if (nodes == 1) return "";
  const bool users_move = items_stay(data, options);
  const auto ids = users_move ? data.train.users : data.train.items;
  const size_t sampled = std::min(ids.size(), kSampleSize);
  std::map<uint32_t, size_t> counts;
  size_t most = 0;
  for (size_t i = 0; i < sampled; ++i)
    most = std::max(most, ++counts[ids[i * ids.size() / sampled]]);
  if (most * nodes <= sampled) return "";
  return fmt::format("one {} has {:.0f} % of the ratings, so {} nodes would overshoot under rotate",
                     users_move ? "user" : "item",
                     100.0 * static_cast<double>(most) / static_cast<double>(sampled), nodes);
}

class MfModel final : public Model {
 public:
  DataForm form() const override { return DataForm::ratings; }

  void declare(Settings& s, const DataOptions& data) override {
    hemiola::declare(s, source_, data);
    s.add("model.dim", options_.factors, "dimension of the user and item vectors").from(1, 4096);
    s.add("model.bias", options_.biases, "learn a bias for each user and item");
    declare_l2(s, options_.l2);
    declare_descent(s, options_);
    declare_batch(s, options_.batch).automatic();
  }
  bool rotates() const override { return true; }
  bool gains_from_intents() const override { return true; }
  void complete(DataOptions& data) override { hemiola::check(source_, data); }
  bool inherits_pairs() const override { return true; }
  std::vector<std::string> inherited_facts() const override { return {"mean", "unit"}; }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    MfOptions options = options_;
    options.workers = shape.workers;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.schedule.set_epochs(shape.epochs);
    if (const auto& facts = shape.inherited.facts; facts.contains("mean")) {
      const auto unit = facts.find("unit");
      options.scale = {static_cast<float>(facts.at("mean")),
                       unit == facts.end() ? 1 : static_cast<float>(unit->second)};
    }
    LoadedRatings loaded =
        load_ratings(source_, data, shape.seed, shape.cache, shape.inherited.rows(0), run);
    if (has_pairs_of_all_learnt_rows(shape.inherited)) loaded.facts.clear();
    auto ratings = std::make_shared<RatingsSplit>(std::move(loaded.split));
    const Ratings& train = ratings->train;
    const bool has_test = ratings->test.size() > 0;
    const MfData mf_data{spans(train),    spans(has_test ? ratings->test : train),
                         train.users,     train.items,
                         loaded.held_out, known_pairs_of(shape.inherited.pairs, *ratings)};
    const auto [users, items] = groups_for(mf_data, options);
    const std::string grid_name = fmt::format("cut-{}x{}-{}", users, items, options.seed);
    const uint64_t bytes = loaded.digest != 0 ? train.size() * sizeof(MfRating) : 0;
    MfBlockGrid grid;
    read_cached(
        shape.cache, cache_source_of_set(grid_name, loaded.digest, bytes), run, grid,
        [&](MfBlockGrid& into, const Runner&) { build_train_grid(mf_data, options, into); });
    add_rating_range(grid, shape.inherited, loaded.facts);
    MfBlockGrid test;
    if (has_test) {
      const uint64_t test_bytes = loaded.digest != 0 ? ratings->test.size() * sizeof(MfRating) : 0;
      const char* prefix = options.parallelism.rotating_nodes > 1 ? "test-in-pieces-" : "test-";
      read_cached(
          shape.cache, cache_source_of_set(prefix + grid_name, loaded.digest, test_bytes), run,
          test, [&](MfBlockGrid& into, const Runner&) { build_test_grid(mf_data, options, into); });
    }
    auto task = std::make_unique<MfTask>(mf_data, options, std::move(grid), std::move(test));
    const auto on_examples_read = memory_limit(
        shape.cache, [grid = &task->grid()](DataFields& f) { grid->fields(f); }, train.size());
    std::string why_not = why_not_rotate(mf_data, options);
    // The task has its own reordered copy of the ratings, so these can be freed. An evaluation on
    // the training data uses only their number.
    ratings->train.user = {}, ratings->train.item = {}, ratings->train.value = {};
    return {.data = ratings,
            .task = std::move(task),
            .description = std::move(loaded.description),
            .names = {row_names(*ratings)},
            .evaluated_on = std::move(loaded.evaluated_on),
            .digest = loaded.digest,
            .on_examples_read = on_examples_read,
            .facts = std::move(loaded.facts),
            .why_not_rotate = std::move(why_not)};
  }

  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    if (!question.user && !question.item) return Model::predictor(data, question, model);
    return rating_predictor(model);
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    ScoredFile scored;
    rating_predictor(model)->score(data.columns, wanted, scored);
    return scored;
  }

 private:
  MfOptions options_;
  RatingsSource source_;
};

}  // namespace

std::unique_ptr<Model> mf_model() { return std::make_unique<MfModel>(); }

}  // namespace hemiola
