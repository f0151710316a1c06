#include "models/ranking/ranking.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/memory/arena.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/ranking/kernels.h"
#include "models/shuffled_order.h"
#include "models/user_items.h"

namespace hemiola {
namespace {

constexpr uint32_t kUsersInPart = 256;
// An evaluation holds the rows of only this many items at a time, so that it also works for a
// model that does not fit into one node's memory.
constexpr uint32_t kItemsAtOnce = 64 * kRankedAtOnce;
// The number of users to evaluate. Each is scored against all items, so with many items fewer users
// are taken.
uint32_t max_evaluated(uint32_t items) {
  return static_cast<uint32_t>(std::clamp(2e8 / (items + 1.0), 1000.0, 10'000.0));
}
constexpr uint32_t kTopK = 10;
constexpr float kNoScore = -std::numeric_limits<float>::infinity();

enum RankingSum : size_t { kUsers, kAuc, kHit, kNdcg, kRankingSums };

// Computes the ranks of a user's test items. In a tie they rank below the other items.
class Ranks {
 public:
  explicit Ranks(std::vector<float> test_scores)
      : test_scores_(std::move(test_scores)), better_(test_scores_.size()) {
    std::ranges::sort(test_scores_, std::greater());
  }

  // Compares the test items with the scores of some other items, ignoring those that are kNoScore.
  void compare_with(std::span<const float> others, const RankingKernels& kernels) {
    const auto count = [&](float least) {
      return kernels.count(others.data(), others.size(), least);
    };
    others_ += count(std::numeric_limits<float>::lowest());
    for (size_t i = 0; i < test_scores_.size(); ++i) better_[i] += count(test_scores_[i]);
  }

  void add_to(std::span<double> sums) const {
    double wrong_pairs = 0, dcg = 0, ideal_dcg = 0;
    for (size_t i = 0; i < test_scores_.size(); ++i) {
      wrong_pairs += static_cast<double>(better_[i]);
      const auto rank = static_cast<double>(better_[i] + i);
      if (rank < kTopK && test_scores_[i] > kUnknownItemScore) dcg += 1 / std::log2(rank + 2);
      if (i < kTopK) ideal_dcg += 1 / std::log2(static_cast<double>(i) + 2);
    }
    sums[kUsers] += 1;
    sums[kAuc] +=
        others_ == 0 ? 1 : 1 - wrong_pairs / static_cast<double>(others_ * test_scores_.size());
    sums[kHit] += dcg > 0;
    sums[kNdcg] += dcg / ideal_dcg;
  }

 private:
  std::vector<float> test_scores_;  // in descending order
  std::vector<size_t> better_;      // by test item: the other items that score at least as high
  size_t others_ = 0;
};

// Excludes `items`, which are sorted. `scores` are those of the items from `first` on.
void leave_out(std::span<const uint32_t> items, uint32_t first, std::span<float> scores) {
  auto at = std::ranges::lower_bound(items, first);
  for (; at != items.end() && *at - first < scores.size(); ++at) scores[*at - first] = kNoScore;
}

}  // namespace

RankingTask::RankingTask(Clicks clicks, std::optional<Clicks> tested, const RankingOptions& options)
    : options_(options),
      users_(clicks.users()),
      items_(clicks.items()),
      clicks_(std::move(clicks)),
      test_(std::move(tested)),
      has_training_click_(items_) {
  if (clicks_.size() == 0) {
    throw Error("ranking: there are no clicks to train on; lower model.min_rating");
  }
  for (uint32_t user = 0; user < users_; ++user) {
    for (const uint32_t item : clicks_.of(user)) has_training_click_[item] = true;
  }
  step_scaling_note_ = apply_step_scaling(
      options_, step_scaling_for_rows(options_.parallelism, options_.batch, true, clicks_.size()));
  // Enough blocks that workers share them evenly, with 16 steps in each where the data allow it.
  const size_t blocks = std::max<size_t>(64, clicks_.size() / (size_t{16} * options_.batch));
  blocks_ = static_cast<uint32_t>(std::min({size_t{users_}, clicks_.size(), blocks}));
  const ShuffledOrder order(users_, options.seed, 0);
  // An evaluation on the training clicks shows only that something was learnt, so a few users are
  // enough.
  const uint32_t max_users = test_ ? max_evaluated(items_) : kUsersInPart;
  for (uint32_t i = 0; i < users_ && evaluated_users_.size() < max_users; ++i) {
    const auto user = static_cast<uint32_t>(order[i]);
    if (!test().of(user).empty()) evaluated_users_.push_back(user);
  }
}

std::vector<TableSpec> RankingTask::tables() const {
  TableSpec spec;
  spec.name = "factors";
  spec.rows = users_ + items_;
  spec.row_length = options_.factors;
  spec.init = {Initialiser::Kind::uniform, -0.1f, 0.1f, 0, options_.seed};
  return {spec};
}

std::map<std::string, double> RankingTask::facts() const {
  return {{"users", users_}, {"items", items_}};
}

void RankingTask::known(const std::function<void(std::string_view)>& write) const {
  TrainedIds trained(users_, items_);
  for (const UserItem pair : options_.known) trained.add(pair);
  for (uint32_t user = 0; user < users_; ++user) {
    for (const uint32_t item : clicks_.of(user)) trained.add({user, item});
  }
  auto earlier = options_.known.begin();
  for (uint32_t user = 0; user < users_; ++user) {
    const auto clicked = clicks_.of(user);
    std::vector<uint32_t> items(clicked.begin(), clicked.end());
    for (const uint32_t item : test().of(user)) {
      if (options_.knows_test && trained.has_both({user, item})) items.push_back(item);
    }
    for (; earlier != options_.known.end() && earlier->user == user; ++earlier)
      items.push_back(earlier->item);
    if (items.size() > clicked.size()) std::sort(items.begin(), items.end());
    items.erase(std::unique(items.begin(), items.end()), items.end());
    if (!items.empty()) write(KnownItems::line(user, items));
  }
}

void RankingTask::find_rows(std::span<const Key> keys, Access access, Parameters& params,
                            std::vector<float*>& out) {
  out.resize(keys.size());
  if (const auto direct = params.direct(kFactors)) {
    for (size_t i = 0; i < keys.size(); ++i) {
      out[i] = direct->base + size_t{keys[i].value} * direct->stride;
    }
  } else {
    params.rows(kFactors, keys, access, out);
  }
}

LossSum RankingTask::require_finite(LossSum loss, const Work& work) {
  if (!std::isfinite(loss.sum)) {
    throw Error(fmt::format("ranking: the loss is not a finite number in epoch {}: training "
                            "diverged; lower train.learning_rate",
                            work.epoch + 1),
                ErrorCode::diverged);
  }
  return loss;
}

size_t RankingTask::evaluated_clicks() const {
  size_t clicks = 0;
  for (const uint32_t user : evaluated_users_) clicks += test().of(user).size();
  return clicks;
}

uint32_t RankingTask::evaluation_parts() const {
  return static_cast<uint32_t>((evaluated_users_.size() + kUsersInPart - 1) / kUsersInPart);
}

size_t RankingTask::metric_sums() const { return kRankingSums; }

void RankingTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  std::vector<uint32_t> unclicked_items;
  for (uint32_t item = 0; item < items_; ++item) {
    if (!has_training_click_[item]) unclicked_items.push_back(item);
  }
  const auto rest = std::span(evaluated_users_).subspan(size_t{part} * kUsersInPart);
  const auto users = rest.first(std::min<size_t>(rest.size(), kUsersInPart));
  const size_t m = users.size(), factors = options_.factors;
  // The rows of the users come first, and are followed by those of some items.
  std::vector<Key> keys;
  std::vector<float*> rows;
  for (const uint32_t user : users) keys.push_back(Key{user});
  for (const uint32_t user : users) {
    for (const uint32_t item : test().of(user)) keys.push_back(item_key(item));
  }
  find_rows(keys, Access::read, params, rows);
  const RankingKernels& kernels = kernels_for<RankingKernels>();
  const Arena<float> buffer(kRankedAtOnce * factors), scores(kRankedAtOnce * m);
  std::vector<Ranks> ranks;
  for (size_t u = 0, next = m; u < m; next += test().of(users[u++]).size()) {
    std::vector<float> test_scores(test().of(users[u]).size());
    for (size_t i = 0; i < test_scores.size(); i += kRankedAtOnce) {
      kernels.score_all(&rows[u], 1, &rows[next + i],
                        std::min(kRankedAtOnce, test_scores.size() - i), factors, buffer.data(),
                        &test_scores[i]);
    }
    ranks.emplace_back(std::move(test_scores));
  }
  for (uint32_t first = 0; first < items_; first += kRankedAtOnce) {
    if (first % kItemsAtOnce == 0) {
      params.release_rows();
      keys.resize(m);
      for (uint32_t i = 0; i < std::min(kItemsAtOnce, items_ - first); ++i) {
        keys.push_back(item_key(first + i));
      }
      find_rows(keys, Access::read, params, rows);
    }
    const size_t n = std::min<size_t>(kRankedAtOnce, items_ - first);
    kernels.score_all(rows.data(), m, &rows[m + first % kItemsAtOnce], n, factors, buffer.data(),
                      scores.data());
    for (size_t u = 0; u < m; ++u) {
      const std::span user_scores(&scores[u * kRankedAtOnce], n);
      leave_out(unclicked_items, first, user_scores);
      leave_out(test().of(users[u]), first, user_scores);
      leave_out(clicks_.of(users[u]), first, user_scores);
      ranks[u].compare_with(user_scores, kernels);
    }
  }
  for (const Ranks& of_user : ranks) of_user.add_to(sums);
}

std::vector<Metric> RankingTask::metrics(std::span<const double> sums) const {
  if (sums[kUsers] == 0) return {};
  return {{"auc", sums[kAuc] / sums[kUsers]},
          {"hit10", sums[kHit] / sums[kUsers]},
          {"ndcg10", sums[kNdcg] / sums[kUsers]}};
}

}  // namespace hemiola
