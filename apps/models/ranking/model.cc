// model.kind = "ranking": its settings, its data and its recommendations.
#include <algorithm>
#include <cmath>

#include "data/hold_out.h"
#include "data/ratings/ratings_source.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "models/descent.h"
#include "models/list.h"
#include "models/ranking/als.h"
#include "models/ranking/bpr.h"
#include "models/user_items.h"

namespace hemiola {
namespace {

enum class RankingLoss : uint8_t { squared, bpr };

// model.l2, whose default depends on the loss. 0 is a valid weight and does not mean "auto".
struct L2Weight {
  float value = 0;

  std::string name() const { return number_text(value); }
  static L2Weight parse(std::string_view text) {
    L2Weight l2;
    if (parse_all(text, l2.value) && std::isfinite(l2.value) && l2.value >= 0) return l2;
    throw Error("`model.l2` is " + std::string(text) + ", but must be a number of at least 0");
  }
};

// Warns of settings that look as if they were meant for bpr. Earlier versions had only that loss,
// and the values in their job files are too low for least squares.
std::string low_settings_warning(const RankingOptions& options) {
  if (options.l2 >= 0.1F && options.rate >= 0.5F) return "";
  return "; model.l2 or train.learning_rate is low for least squares: if they are from an earlier "
         "version, add model.loss=bpr";
}

// Makes the task, and frees the ratings as early as possible.
std::unique_ptr<RankingTask> make_ranking_task(RatingsSplit& ratings, bool bpr,
                                               const RankingOptions& options) {
  Clicks clicks = options.weighted ? Clicks::with_weights(ratings.train, options.min_rating)
                                   : Clicks(ratings.train, options.min_rating);
  std::optional<Clicks> test;
  if (ratings.test.size() > 0) test.emplace(ratings.test, options.min_rating, clicks);
  ratings.train = Ratings{}, ratings.test = Ratings{};
  if (bpr) return std::make_unique<BprTask>(std::move(clicks), std::move(test), options);
  return std::make_unique<AlsTask>(std::move(clicks), std::move(test), options);
}

// The model's rows, extended so that products of rows also rank unknown users and items as
// UserItems::recommend does. Two columns are added. The first gives an unknown user each item's
// popularity as its score, and the second adds kUnknownItemScore to the scores of unknown items.
Matrix rows_with_baselines(const UserItems& model, uint32_t users, uint32_t items) {
  const uint32_t factors = model.rows().columns, popularity = factors, unknown = factors + 1;
  Matrix rows(users + items, factors + 2);
  std::fill_n(rows.data.data(), size_t{rows.rows} * rows.columns, 0.0F);
  for (uint32_t user = 0; user < users; ++user) {
    const std::span row = rows.row(user);
    if (user < model.users()) std::ranges::copy(model.rows().row(user), row.begin());
    row[popularity] = user < model.users() ? 0 : 1;
    row[unknown] = 1;
  }
  for (uint32_t item = 0; item < items; ++item) {
    const std::span row = rows.row(users + item);
    if (item < model.items())
      std::ranges::copy(model.rows().row(model.users() + item), row.begin());
    row[popularity] = model.popularity(item);
    row[unknown] = item < model.items() ? 0 : kUnknownItemScore;
  }
  return rows;
}

// Evaluates the model on a file's clicks, in the same way as on a test set in training, and puts
// the result into `scored`.
void evaluate_on_clicks(const Ratings& clicks, const UserItems& model, RankingOptions options,
                        const Runner& run, ScoredFile& scored) {
  scored.quality.clear();
  scored.evaluated = 0;
  if (!model.known().available()) return;
  RatingsSplit ratings;
  const auto add = [](Ratings& to, uint32_t user, uint32_t item, float value) {
    to.user.push_back(user), to.item.push_back(item), to.value.push_back(value);
  };
  for (uint32_t user = 0; user < model.users(); ++user) {
    for (const uint32_t item : model.known().of(user)) {
      add(ratings.train, user, item, options.min_rating);
    }
  }
  for (size_t i = 0; i < clicks.size(); ++i) {
    add(ratings.test, clicks.user[i], clicks.item[i], clicks.value[i]);
  }
  if (ratings.test.size() == 0) return;
  ratings.train.users = ratings.test.users = clicks.users;
  ratings.train.items = ratings.test.items = clicks.items;
  const Matrix extended = rows_with_baselines(model, clicks.users, clicks.items);
  options.factors = extended.columns;
  const auto task = make_ranking_task(ratings, false, options);
  const auto tables = task->tables();
  const Parameters::Direct rows{extended.data.data(), extended.columns};
  LocalTables local(tables, std::span(&rows, 1));
  std::vector<std::vector<double>> parts(task->evaluation_parts(),
                                         std::vector<double>(task->metric_sums()));
  run(parts.size(), [&](size_t part) {
    LocalParameters params(local);
    task->evaluate(static_cast<uint32_t>(part), params, parts[part]);
  });
  std::vector<double> sums(task->metric_sums());
  for (const auto& part : parts) {
    for (size_t i = 0; i < sums.size(); ++i) sums[i] += part[i];
  }
  scored.quality = task->metrics(sums);
  scored.evaluated = task->evaluated_clicks();
}

class RankingModel final : public Model {
 public:
  RankingModel() { source_.file.clicks = true; }

  DataForm form() const override { return DataForm::ratings; }

  void declare(Settings& s, const DataOptions& data) override {
    hemiola::declare(s, source_, data);
    s.add(
        "model.loss", loss_, {{"squared", RankingLoss::squared}, {"bpr", RankingLoss::bpr}},
        "squared: fit clicks to 1 and all other pairs to 0; bpr: rank clicks above sampled items");
    s.add("model.dim", options_.factors, "dimension of the user and item vectors").from(1, 4096);
    s.add("model.unclicked", options_.unclicked, "weight of a pair without a click; a click has 1")
        .from(1e-6, 1)
        .only("model.loss=squared");
    s.add("model.negatives", options_.negatives,
          "items sampled for each click; the highest-scoring one is the negative")
        .from(1, 1e6)
        .only("model.loss=bpr");
    s.add("model.min_rating", options_.min_rating, "ratings below this do not count as clicks")
        .from(-1e30, 1e30);
    s.add("model.weighted", options_.weighted, "the column of ratings holds the weights of clicks");
    s.add("model.l2", l2_, L2Weight::parse, "weight of the L2 penalty").or_number();
    declare_rate(s, options_.rate).automatic();
    declare_batch(s, options_.batch).automatic();
  }
  void complete(DataOptions& data) override {
    hemiola::check(source_, data);
    const RankingOptions defaults = bpr() ? BprTask::default_options() : RankingOptions();
    if (!l2_) l2_ = {defaults.l2};
    options_.l2 = l2_->value;
    if (options_.rate == 0) options_.rate = defaults.rate;
    if (options_.batch == 0) options_.batch = defaults.batch;
    if (bpr() || options_.rate <= 1.9F) return;
    throw Error("`train.learning_rate` must be at most 1.9, unless model.loss = \"bpr\"");
  }
  bool inherits_pairs() const override { return true; }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    RankingOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    LoadedRatings source =
        load_ratings(source_, data, shape.seed, shape.cache, shape.inherited.rows(0), run);
    if (has_pairs_of_all_learnt_rows(shape.inherited)) source.facts.clear();
    options.knows_test = source.held_out;
    const auto loaded = std::make_shared<RatingsSplit>(std::move(source.split));
    RatingsSplit& ratings = *loaded;
    options.known = known_pairs_of(shape.inherited.pairs, ratings);
    const auto below_min_rating =
        static_cast<size_t>(std::count_if(ratings.train.value.begin(), ratings.train.value.end(),
                                          [&](float value) { return value < options.min_rating; }));
    const RowNames names = row_names(ratings);
    const bool has_test = ratings.test.size() > 0;
    auto task = make_ranking_task(ratings, bpr(), options);
    const size_t test_clicks = has_test ? task->test().size() : 0;
    const size_t evaluated_clicks = has_test ? task->evaluated_clicks() : 0;
    const std::string text =
        human_count(task->clicks().size()) + " clicks to train on, " + human_count(test_clicks) +
        " to test; " + human_count(task->clicks().users()) + " users, " +
        human_count(task->clicks().items()) + " items" +
        (below_min_rating == 0 ? ""
                               : "; " + human_count(below_min_rating) +
                                     " ratings are below model.min_rating and are ignored") +
        ratings.skipped.text() + (bpr() ? "" : low_settings_warning(options));
    return {loaded,
            std::move(task),
            text,
            {names},
            evaluated_on_text(evaluated_clicks, "clicks"),
            source.digest,
            {},
            std::move(source.facts)};
  }

  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    if (!question.user && !question.item) return Model::predictor(data, question, model);
    return std::make_unique<UserItems>(model);
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    const UserItems recommender(model);
    ScoredFile scored;
    const Ratings clicks = recommender.score(data.columns, wanted, scored);
    scored.examples = "clicks";
    evaluate_on_clicks(clicks, recommender, {.min_rating = options_.min_rating}, wanted.run,
                       scored);
    return scored;
  }

 private:
  bool bpr() const { return loss_ == RankingLoss::bpr; }

  RankingLoss loss_ = RankingLoss::squared;
  std::optional<L2Weight> l2_;
  RankingOptions options_{.rate = 0, .batch = 0};
  RatingsSource source_;
};

}  // namespace

std::unique_ptr<Model> ranking_model() { return std::make_unique<RankingModel>(); }

}  // namespace hemiola
