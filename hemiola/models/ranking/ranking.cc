#include "hemiola/models/ranking/ranking.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/models/ranking/kernels.h"
#include "hemiola/models/shuffled_order.h"
#include "hemiola/models/user_items.h"

namespace hemiola {
namespace {

constexpr TableId kFactors{0};
constexpr uint32_t kUsersInPart = 256;
// Users: each is compared with all items. With many items fewer are enough.
uint32_t most_measured(uint32_t items) {
  return static_cast<uint32_t>(std::clamp(2e8 / (items + 1.0), 1000.0, 10'000.0));
}
constexpr uint32_t kFirstOnes = 10;
constexpr float kNoScore = -std::numeric_limits<float>::infinity();

enum Sum : size_t { kUsers, kAuc, kHit, kNdcg, kSums };

void find_rows(std::span<const Key> keys, Access access, Parameters& params,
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

// Steps down the gradient of -log sigmoid(user . clicked - user . wrong) plus l2 / 2 times the
// squares of the three rows. `room`: scratch memory.
void step_down(const RankingKernels& kernels, const std::array<float*, 3>& rows, float pull,
               const RankingStep& step, Latches& latches, std::vector<float>& room) {
  if (!latches.needed()) return kernels.step(rows.data(), pull, step, rows.data());
  const size_t length = step.factors + 1;
  room.assign(3 * length, 0);
  float* const change[] = {&room[0], &room[length], &room[2 * length]};
  kernels.step(rows.data(), pull, step, change);
  for (size_t r = 0; r < 3; ++r) {
    LatchGuard guard(latches, rows[r]);
    vec().add(rows[r], change[r], length);
  }
}

// The place of the highest score that is allowed; scores.size(): there is none.
template <class Allowed>
size_t best_of(std::span<float> scores, Allowed allowed) {
  for (;;) {
    size_t best = 0;
    float most = scores[0];
    for (size_t j = 1; j < scores.size(); ++j) {
      best += (j - best) * (scores[j] > most);
      most = std::max(most, scores[j]);
    }
    if (most == kNoScore) return scores.size();
    if (allowed(best)) return best;
    scores[best] = kNoScore;
  }
}

// Adds to the sums how high a user's wanted items rank: below others of the same score. Both are
// scores; those of `others` that are kNoScore are left out.
void add_ranks(std::vector<float>& wanted, std::span<const float> others, std::span<double> sums) {
  std::sort(wanted.begin(), wanted.end());
  std::vector<double> above(wanted.size() + 1);  // by place among the wanted: others just above it
  double count = 0;
  for (const float score : others) {
    if (score == kNoScore) continue;
    ++count;
    ++above[count_up_to<float>(wanted, score)];
  }
  double better = 0, wrong_pairs = 0, gain = 0, most = 0;
  for (size_t i = 0; i < wanted.size(); ++i) {
    better += above[wanted.size() - i];
    wrong_pairs += better;
    const double rank = better + static_cast<double>(i);
    if (rank < kFirstOnes) gain += 1 / std::log2(rank + 2);
    if (i < kFirstOnes) most += 1 / std::log2(static_cast<double>(i) + 2);
  }
  sums[kUsers] += 1;
  sums[kAuc] += count == 0 ? 1 : 1 - wrong_pairs / (count * static_cast<double>(wanted.size()));
  sums[kHit] += gain > 0;
  sums[kNdcg] += gain / most;
}

}  // namespace

RankingTask::RankingTask(const RatingsSplit& ratings, const RankingOptions& options)
    : options_(options),
      users_(ratings.train.users),
      items_(ratings.train.items),
      clicks_(ratings.train, options.min_rating),
      test_(ratings.test.size() == 0 ? clicks_
                                     : Clicks(ratings.test, options.min_rating, clicks_)) {
  if (clicks_.size() == 0) {
    throw UserError("ranking: there are no clicks to train on; lower model.min_rating");
  }
  pace_ = keep_pace(options_, pace_of_rows(options_.team, options_.batch, true, clicks_.size()));
  // Enough blocks that workers share them evenly, with 16 steps in each where the data allow it.
  const size_t blocks = std::max<size_t>(64, clicks_.size() / (size_t{16} * options_.batch));
  blocks_ = static_cast<uint32_t>(std::min<size_t>(users_, blocks));
  const ShuffledOrder order(users_, options.seed, 0);
  offered_.resize(items_);
  for (uint32_t user = 0; user < users_; ++user) {
    for (const uint32_t item : clicks_.of(user)) offered_[item] = true;
  }
  for (uint32_t i = 0; i < users_ && measured_.size() < most_measured(items_); ++i) {
    const auto user = static_cast<uint32_t>(order[i]);
    if (!test_.of(user).empty()) measured_.push_back(user);
  }
}

std::vector<TableSpec> RankingTask::tables() const {
  TableSpec spec;
  spec.name = "factors";
  spec.rows = users_ + items_;
  spec.value_columns = options_.factors;
  spec.row_length = options_.factors + 1;
  spec.init = {Initialiser::Kind::uniform, -0.1f, 0.1f, 0, options_.seed};
  return {spec};
}

std::map<std::string, double> RankingTask::facts() const {
  return {{"users", users_}, {"items", items_}};
}

void RankingTask::known(const std::function<void(std::string_view)>& write) const {
  auto more = options_.known.begin();
  for (uint32_t user = 0; user < users_; ++user) {
    const auto clicked = clicks_.of(user), tested = test_.of(user);
    std::vector<uint32_t> items(clicked.begin(), clicked.end());
    if (options_.knows_test) items.insert(items.end(), tested.begin(), tested.end());
    for (; more != options_.known.end() && more->user == user; ++more) items.push_back(more->item);
    std::sort(items.begin(), items.end());
    items.erase(std::unique(items.begin(), items.end()), items.end());
    if (!items.empty()) write(KnownItems::line(user, items));
  }
}

std::vector<SamplerSpec> RankingTask::samplers() const {
  return {{"negatives", kFactors, item_key(0), items_, nullptr}};
}

BlockPlan RankingTask::plan(uint32_t) const {
  BlockPlan plan;
  plan.blocks.resize(blocks_);
  for (uint32_t user = 0; user < users_; ++user) {
    plan.blocks[user % blocks_].examples += static_cast<uint32_t>(clicks_.of(user).size());
  }
  return plan;
}

LossSum RankingTask::train(const Work& work, Parameters& params) const {
  std::vector<std::array<Key, 2>> clicks;  // user, item
  for (uint32_t user = work.block; user < users_; user += blocks_) {
    for (const uint32_t item : clicks_.of(user)) clicks.push_back({Key{user}, item_key(item)});
  }
  Random random(mix(options_.seed, work.epoch, work.block));
  shuffle(clicks, random);
  std::vector<Key> keys;  // of a step's clicks, then of the draws for each
  const auto take = [&](size_t step) {
    keys.clear();
    const size_t begin = step * options_.batch, end = begin + options_.batch;
    for (size_t i = begin; i < std::min(end, clicks.size()); ++i) {
      keys.insert(keys.end(), clicks[i].begin(), clicks[i].end());
    }
    return keys.size() / 2;
  };
  const size_t n = options_.negatives;
  std::vector<Parameters::Samples> draws;  // by step
  for (uint32_t s = 0; const size_t batch = take(s); ++s) {
    params.intend(kFactors, keys, s, s + 1);
    draws.push_back(params.prepare_sample(0, static_cast<uint32_t>(batch * n), s, s + 1));
  }
  LossSum loss{0, static_cast<double>(clicks.size())};
  std::vector<float*> rows;
  std::vector<float> room, scores(n);
  const RankingKernels& kernels = kernels_for<RankingKernels>();
  const RankingStep step{options_.factors, options_.rate, options_.l2,
                         first_squares(options_.team)};
  Latches& latches = params.latches(kFactors);
  for (size_t s = 0; s < draws.size(); ++s) {
    const size_t batch = take(s);
    keys.resize(batch * (2 + n));
    params.sample(draws[s], std::span(keys).subspan(2 * batch));
    find_rows(keys, Access::write, params, rows);
    for (size_t i = 0; i < batch; ++i) {
      float *const user = rows[2 * i], *const clicked = rows[2 * i + 1], own = 0;
      const size_t drawn = 2 * batch + i * n;
      kernels.score(user, &rows[drawn], n, step.factors, scores.data());
      kernels.score(user, &clicked, 1, step.factors, &own);
      const size_t wrong = best_of(scores, [&](size_t j) {
        return !clicks_.has(keys[2 * i].value, keys[drawn + j].value - users_);
      });
      if (wrong == n) continue;  // the user clicked all that were drawn
      const float odds = std::exp(scores[wrong] - own);
      loss.sum += std::log(1 + odds);
      step_down(kernels, {user, clicked, rows[drawn + wrong]}, odds / (1 + odds), step, latches,
                room);
    }
    params.step(batch);
  }
  if (!std::isfinite(loss.sum)) {
    throw UserError(
        "ranking: the loss is not a finite number in epoch " + std::to_string(work.epoch + 1) +
        ": training diverged; lower train.rate (it is " + std::to_string(options_.rate) + ")");
  }
  return loss;
}

uint32_t RankingTask::evaluation_parts() const {
  return static_cast<uint32_t>((measured_.size() + kUsersInPart - 1) / kUsersInPart);
}

size_t RankingTask::metric_sums() const { return kSums; }

void RankingTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  std::vector<Key> keys;
  for (uint32_t item = 0; item < items_; ++item) keys.push_back(item_key(item));
  const auto users = std::span(measured_).subspan(size_t{part} * kUsersInPart);
  for (const uint32_t user : users.first(std::min<size_t>(users.size(), kUsersInPart))) {
    keys.push_back(Key{user});
  }
  std::vector<float*> rows;
  find_rows(keys, Access::read, params, rows);
  std::vector<float> scores(items_), wanted;
  for (size_t u = items_; u < keys.size(); ++u) {
    const auto wanted_items = test_.of(keys[u].value), clicked = clicks_.of(keys[u].value);
    kernels_for<RankingKernels>().score(rows[u], rows.data(), items_, options_.factors,
                                        scores.data());
    wanted.clear();
    for (const uint32_t item : wanted_items) wanted.push_back(scores[item]);
    for (uint32_t i = 0; i < items_; ++i) {
      if (!offered_[i]) scores[i] = kNoScore;
    }
    for (const uint32_t item : wanted_items) scores[item] = kNoScore;
    for (const uint32_t item : clicked) scores[item] = kNoScore;
    add_ranks(wanted, scores, sums);
  }
}

std::vector<Metric> RankingTask::metrics(std::span<const double> sums) const {
  if (sums[kUsers] == 0) return {};
  return {{"auc", sums[kAuc] / sums[kUsers]},
          {"hit10", sums[kHit] / sums[kUsers]},
          {"ndcg10", sums[kNdcg] / sums[kUsers]}};
}

}  // namespace hemiola
