#include "hemiola/steps/rows/messages.h"

#include <algorithm>
#include <utility>

#include "hemiola/kernels/optimizer.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::steps {

void RowPlan::carry_out_moves() {
  for (const Move& move : std::exchange(moves, {}))
    *std::ranges::find(holders[move.partition], move.replaced) = move.receiver;
}

void RowGradient::set_to_sum(const table::KeyBatch& batch,
                             std::span<const std::span<const float>> terms, size_t dim) {
  keys.assign(batch.keys.begin(), batch.keys.end());
  values.assign(keys.size() * dim, 0);
  std::vector<float*> sums(keys.size());
  for (size_t i = 0; i < sums.size(); ++i) sums[i] = &values[i * dim];
  std::span<const uint32_t> places = batch.places;
  for (const std::span<const float> rows : terms) {
    sum_rows(sums.data(), places.first(rows.size() / dim), rows.data(), dim);
    places = places.subspan(rows.size() / dim);
  }
}

void RowGradient::scale(float factor) {
  float* const all = values.data();
  const size_t count = values.size();
  size_t i = 0;
  for (; i + 8 <= count; i += 8) {  // the compiler vectorises a loop of constant length
    for (size_t lane = 0; lane < 8; ++lane) all[i + lane] *= factor;
  }
  for (; i < count; ++i) all[i] *= factor;
}

bool RowGradient::is_finite() const { return vec().all_finite(values.data(), values.size()); }

}  // namespace hemiola::steps
