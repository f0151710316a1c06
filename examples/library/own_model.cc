// The whole command line, with one more model: a rating is a user's bias plus an item's.
//
//   own_model train ratings.csv model.kind=biases --nodes 4
//   own_model predict ratings --user 196 --item 242
#include <apps/data/ratings_source.h>
#include <hemiola/hemiola.h>

#include <cmath>

using namespace hemiola;

// Data and arithmetic. All workers of a node share it; all that is learnt is in the table.
class BiasTask : public Task {
 public:
  BiasTask(const RatingsSplit& data, float rate)
      : train_(data.train), test_(data.test.size() > 0 ? data.test : data.train), rate_(rate) {}

  // A row for each user, then one for each item.
  std::vector<TableSpec> tables() const override {
    return {{"biases", train_.users + train_.items, 1, 0, {.a = 1.75}}};
  }
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", train_.users}, {"item", train_.items}}};
  }

  BlockPlan plan(uint32_t) const override {
    BlockPlan plan;
    for (size_t at = 0; at < train_.size(); at += kBlock) {
      plan.blocks.push_back({uint32_t(std::min(kBlock, train_.size() - at))});
    }
    return plan;
  }
  LossSum train(const Work& work, Parameters& params) const override {
    const LossSum loss = go_through(train_, work.block, params, Access::write);
    params.step(loss.examples);
    return loss;
  }

  uint32_t evaluation_parts() const override { return (test_.size() + kBlock - 1) / kBlock; }
  size_t metric_sums() const override { return 1; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override {
    sums[0] += go_through(test_, part, params, Access::read).sum;
  }
  std::vector<Metric> metrics(std::span<const double> sums) const override {
    return {{"rmse", std::sqrt(sums[0] / test_.size())}};
  }

 private:
  static constexpr size_t kBlock = 1000;

  LossSum go_through(const Ratings& set, size_t block, Parameters& params, Access access) const {
    const size_t first = block * kBlock, n = std::min(kBlock, set.size() - first);
    std::vector<Key> keys;
    for (size_t e = first; e < first + n; ++e) {
      keys.insert(keys.end(), {Key{set.user[e]}, Key{set.users + set.item[e]}});
    }
    std::vector<float*> rows(keys.size());
    params.rows(TableId{0}, keys, access, rows);
    LossSum loss{0, double(n)};
    for (size_t i = 0; i < n; ++i) {
      float *user = rows[2 * i], *item = rows[2 * i + 1];
      const LatchGuard guard(params.latches(TableId{0}), user, item);
      const float error = set.value[first + i] - *user - *item;
      loss.sum += error * error;
      if (access == Access::write) *user += rate_ * error, *item += rate_ * error;
    }
    return loss;
  }

  const Ratings &train_, &test_;
  const float rate_;
};

// For `predict --user U --item I`.
struct BiasAnswers : Predictor {
  explicit BiasAnswers(const ModelReader& model)
      : labels(model, model.table("biases")), biases(model.values(model.table("biases"))) {}
  const char* measure() const override { return "rating"; }
  std::vector<Answer> answer(std::span<const std::string> asked, uint32_t) override {
    const auto of = [&](const std::string& name) { return biases.row(labels.find(name))[0]; };
    return {{asked[1], of("user " + asked[0]) + of("item " + asked[1])}};
  }
  RowLabels labels;
  Matrix biases;
};

// Settings, and how they become a task.
struct Biases : Model {
  DataForm form() const override { return DataForm::ratings; }
  void declare(Settings& s, const DataOptions& data) override {
    hemiola::declare(s, source, data);
    s.add("train.learning_rate", rate, "size of a step").from(0, 1);
  }
  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    const auto read = std::make_shared<SourcedRatings>(
        load_ratings(source, data, shape.seed, shape.packed, shape.learnt.rows(0), run));
    return {.data = read,
            .task = std::make_unique<BiasTask>(read->split, rate),
            .description = read->description,
            .names = {row_names(read->split)},
            .evaluated_on = read->evaluated_on,
            .digest = read->digest};
  }
  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    if (question.user && question.item) return std::make_unique<BiasAnswers>(model);
    return Model::predictor(data, question, model);
  }

  RatingsSource source;
  float rate = 0.01f;
};

int main(int argc, char** argv) { return hemiola::main(argc, argv, {model<Biases>("biases")}); }
