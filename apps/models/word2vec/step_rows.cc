#include "models/word2vec/step_rows.h"

#include "hemiola/unstable/kernels/prefetch.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

constexpr size_t kWordsToPrefetch = 6;

Word2VecStepRows::Word2VecStepRows(TableId table, uint32_t words, uint32_t dim)
    : table_(table), dim_(dim), stride_(row_stride(dim)), number_of_(words) {}

void Word2VecStepRows::index_words(std::span<uint32_t> words) {
  keys_.clear();
  for (uint32_t& word : words) {
    uint32_t& number = number_of_[word];
    if (number == 0) {
      keys_.push_back(Key{word});
      number = static_cast<uint32_t>(keys_.size());
    }
    word = number - 1;
  }
  for (const Key key : keys_) number_of_[key.value] = 0;
}

RowPlaces Word2VecStepRows::fetch(Parameters& params, std::span<uint32_t> words) {
  index_words(words);
  rows_.resize(keys_.size());
  params.rows(table_, keys_, Access::write, rows_);
  Latches& latches = params.latches(table_);
  if (!latches.needed()) return {rows_.data()};
  const size_t floats = 2 * rows_.size() * stride_;
  if (floats_.size() < floats) floats_ = Arena<float>(floats + floats / 4);
  const RowPlaces copies{nullptr, floats_.data(), stride_};
  const auto copy = vec().copy;
  for (size_t i = 0; i < rows_.size(); ++i) {
    prefetch_row(rows_, i + kWordsToPrefetch, dim_);
    copy(base(i), rows_[i], dim_);
    copy(copies[i], base(i), dim_);
  }
  return copies;
}

void Word2VecStepRows::write_back(Parameters& params) {
  Latches& latches = params.latches(table_);
  if (!latches.needed()) return;
  const auto refresh = vec().refresh;
  for (size_t i = 0; i < rows_.size(); ++i) {
    prefetch_row(rows_, i + kWordsToPrefetch, dim_);
    const LatchGuard guard(latches, rows_[i]);
    refresh(rows_[i], base(i), &floats_[i * stride_], dim_);
  }
}

}  // namespace hemiola
