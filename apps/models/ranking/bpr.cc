#include "models/ranking/bpr.h"

#include <array>
#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

// Takes a gradient step on -log sigmoid(user . clicked - user . negative) plus l2 / 2 times the
// squared norms of the three rows. `buffer` is scratch memory.
void apply_bpr_step(const RankingKernels& kernels, const std::array<float*, 3>& rows, float pull,
                    const RankingStep& step, Latches& latches, std::vector<float>& buffer) {
  if (!latches.needed()) return kernels.step(rows.data(), pull, step, rows.data());
  const size_t length = step.factors + 1;
  buffer.assign(3 * length, 0);
  float* const change[] = {&buffer[0], &buffer[length], &buffer[2 * length]};
  kernels.step(rows.data(), pull, step, change);
  for (size_t r = 0; r < 3; ++r) {
    LatchGuard guard(latches, rows[r]);
    vec().add(rows[r], change[r], length);
  }
}

// The index of the highest score that is allowed, or scores.size() if there is none.
template <class Allowed>
size_t best_allowed_index(std::span<float> scores, Allowed allowed) {
  for (;;) {
    size_t best = 0;
    float highest = scores[0];
    for (size_t j = 1; j < scores.size(); ++j) {
      best += (j - best) * (scores[j] > highest);
      highest = std::max(highest, scores[j]);
    }
    if (highest == kLeftOut) return scores.size();
    if (allowed(best)) return best;
    scores[best] = kLeftOut;
  }
}

}  // namespace

std::vector<TableSpec> BprTask::tables() const {
  std::vector<TableSpec> all = RankingTask::tables();
  all[0].value_columns = all[0].row_length++;
  return all;
}

std::vector<SamplerSpec> BprTask::samplers() const {
  return {{"negatives", kFactors, item_key(0), items_, nullptr}};
}

BlockPlan BprTask::plan(uint32_t) const {
  BlockPlan plan;
  plan.blocks.resize(blocks_);
  for (uint32_t user = 0; user < users_; ++user) {
    plan.blocks[user % blocks_].examples += static_cast<uint32_t>(clicks_.of(user).size());
  }
  return plan;
}

LossSum BprTask::train(const Work& work, Parameters& params) const {
  std::vector<std::array<Key, 2>> clicks;  // user, item
  for (uint32_t user = work.block; user < users_; user += blocks_) {
    for (const uint32_t item : clicks_.of(user)) clicks.push_back({Key{user}, item_key(item)});
  }
  Random random(mix(options_.seed, work.epoch, work.block));
  shuffle(clicks, random);
  std::vector<Key> keys;  // of a step's clicks, followed by those of their negative samples
  const auto list_batch_keys = [&](size_t step) {
    keys.clear();
    const size_t begin = step * options_.batch, end = begin + options_.batch;
    for (size_t i = begin; i < std::min(end, clicks.size()); ++i) {
      keys.insert(keys.end(), clicks[i].begin(), clicks[i].end());
    }
    return keys.size() / 2;
  };
  const size_t n = options_.negatives;
  std::vector<Parameters::Samples> samples;  // by step
  for (uint32_t s = 0; const size_t batch = list_batch_keys(s); ++s) {
    params.prefetch(kFactors, keys, s, s + 1);
    samples.push_back(params.prepare_sample(0, static_cast<uint32_t>(batch * n), s, s + 1));
  }
  LossSum loss{0, static_cast<double>(clicks.size())};
  std::vector<float*> rows;
  std::vector<float> buffer, scores(n);
  const RankingKernels& kernels = kernels_for<RankingKernels>();
  const RankingStep step{options_.factors, options_.rate, options_.l2,
                         adagrad_initial_sum_factor(options_.parallelism)};
  Latches& latches = params.latches(kFactors);
  for (size_t s = 0; s < samples.size(); ++s) {
    const size_t batch = list_batch_keys(s);
    keys.resize(batch * (2 + n));
    params.sample(samples[s], std::span(keys).subspan(2 * batch));
    find_rows(keys, Access::write, params, rows);
    for (size_t i = 0; i < batch; ++i) {
      float *const user = rows[2 * i], *const clicked = rows[2 * i + 1], clicked_score = 0;
      const size_t first_sample = 2 * batch + i * n;
      kernels.score(user, &rows[first_sample], n, step.factors, scores.data());
      kernels.score(user, &clicked, 1, step.factors, &clicked_score);
      const size_t negative = best_allowed_index(scores, [&](size_t j) {
        return !clicks_.has(keys[2 * i].value, keys[first_sample + j].value - users_);
      });
      if (negative == n) continue;  // the user has clicked all sampled items
      const float odds = std::exp(scores[negative] - clicked_score);
      const float weight = clicks_.weight(keys[2 * i].value, keys[2 * i + 1].value - users_);
      loss.sum += weight * std::log(1 + odds);
      apply_bpr_step(kernels, {user, clicked, rows[first_sample + negative]},
                     weight * odds / (1 + odds), step, latches, buffer);
    }
    params.step(batch);
  }
  return require_finite(loss, work);
}

}  // namespace hemiola
