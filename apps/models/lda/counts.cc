#include "models/lda/counts.h"

#include <algorithm>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

std::vector<Key> keys_between(uint64_t begin, uint64_t end) {
  std::vector<Key> keys;
  for (uint64_t k = begin; k < end; ++k) keys.push_back(Key{k});
  return keys;
}

}  // namespace

std::vector<float*> LdaCounts::rows(TableId table, std::span<const Key> keys, Access access) {
  std::vector<float*> found(keys.size());
  params_.rows(table, keys, access, found);
  return found;
}

std::vector<float*> LdaCounts::rows(TableId table, uint64_t begin, uint64_t end, Access access) {
  return rows(table, keys_between(begin, end), access);
}

void LdaCounts::copy(TableId table, const float* row, std::span<float> into) {
  LatchGuard guard(params_.latches(table), row);
  vec().copy(into.data(), row, into.size());
}

void LdaCounts::add(TableId table, float* row, std::span<const float> change) {
  LatchGuard guard(params_.latches(table), row);
  vec().add(row, change.data(), change.size());
}

void LdaCounts::set(TableId table, float* row, std::span<const float> values) {
  LatchGuard guard(params_.latches(table), row);
  vec().copy(row, values.data(), values.size());
}

std::vector<uint16_t> LdaCounts::topics(uint64_t begin, uint64_t end) {
  const auto found = rows(LdaLayout::kTokens, begin / tokens_per_row(),
                          (end - 1) / tokens_per_row() + 1, Access::read);
  std::vector<uint16_t> topics(found.size() * tokens_per_row());
  std::vector<float> row(LdaLayout::kTokenRow);
  for (size_t r = 0; r < found.size(); ++r) {
    copy(LdaLayout::kTokens, found[r], row);
    layout_.digits().read(row.data(), {&topics[r * tokens_per_row()], tokens_per_row()});
  }
  topics.erase(topics.begin(), topics.begin() + static_cast<ptrdiff_t>(begin % tokens_per_row()));
  topics.resize(end - begin);
  return topics;
}

void LdaCounts::change_topics(uint64_t begin, std::span<const uint16_t> from,
                              std::span<const uint16_t> to) {
  const uint64_t last = (begin + to.size() - 1) / tokens_per_row();
  size_t done = 0;
  for (float* row : rows(LdaLayout::kTokens, begin / tokens_per_row(), last + 1, Access::write)) {
    const auto first = static_cast<uint32_t>((begin + done) % tokens_per_row());
    const size_t count = std::min(tokens_per_row() - first, to.size() - done);
    std::vector<float> change(LdaLayout::kTokenRow);
    layout_.digits().add(change.data(), first, from.subspan(done, count), -1);
    layout_.digits().add(change.data(), first, to.subspan(done, count), 1);
    add(LdaLayout::kTokens, row, change);
    done += count;
  }
}

std::vector<double> LdaCounts::totals() {
  std::vector<double> totals(layout_.topics());
  for (const float* row : rows(LdaLayout::kTotals, 0, layout_.totals_row_count(), Access::read)) {
    copy(LdaLayout::kTotals, row, floats_);
    for (size_t k = 0; k < totals.size(); ++k) totals[k] += floats_[k];
  }
  return totals;
}

void LdaCounts::add_totals(uint64_t begin, std::span<const float> change) {
  const uint64_t row = begin / LdaLayout::kTokensPerTotalsRow;
  add(LdaLayout::kTotals, rows(LdaLayout::kTotals, row, row + 1, Access::write)[0], change);
}

std::vector<float> LdaCounts::row_of_priors() {
  std::vector<float> row(layout_.topics() + 1 + LdaPriorStatistics::length(layout_.topics()));
  copy(LdaLayout::kPriors, rows(LdaLayout::kPriors, 0, 1, Access::read)[0], row);
  return row;
}

LdaPriors LdaCounts::priors() {
  const std::vector<float> row = row_of_priors();
  return {{row.begin(), row.begin() + layout_.topics()}, row[layout_.topics()]};
}

std::vector<float> LdaCounts::prior_statistics() {
  const std::vector<float> row = row_of_priors();
  return {row.begin() + layout_.topics() + 1, row.end()};
}

void LdaCounts::add_prior_statistics(std::span<const float> sums) {
  std::vector<float> change(layout_.topics() + 1);
  change.insert(change.end(), sums.begin(), sums.end());
  add(LdaLayout::kPriors, rows(LdaLayout::kPriors, 0, 1, Access::write)[0], change);
}

void LdaCounts::set_priors(const LdaPriors& priors) {
  std::vector<float> row = priors.alpha;
  row.push_back(priors.beta);
  row.resize(row.size() + LdaPriorStatistics::length(layout_.topics()));
  set(LdaLayout::kPriors, rows(LdaLayout::kPriors, 0, 1, Access::write)[0], row);
}

// Consecutive words that share a row get one key.
std::vector<Key> LdaCounts::keys_of(std::span<const uint32_t> words, bool rare) const {
  std::vector<Key> keys;
  for (const uint32_t w : words) {
    if (layout_.is_rare(w) != rare) continue;
    if (keys.empty() || keys.back() != layout_.word(w).row) keys.push_back(layout_.word(w).row);
  }
  return keys;
}

void LdaCounts::prefetch(std::span<const uint32_t> words, uint32_t step) {
  if (params_.direct(LdaLayout::kWords)) return;
  params_.prefetch(LdaLayout::kWords, keys_of(words, false), step, step + 1);
  params_.prefetch(LdaLayout::kRare, keys_of(words, true), step, step + 1);
  params_.prefetch(LdaLayout::kTotals, keys_between(0, layout_.totals_row_count()), step, step + 1);
}

std::vector<float*> LdaCounts::rows_of(std::span<const uint32_t> words, Access access) {
  const std::vector<Key> keys[] = {keys_of(words, false), keys_of(words, true)};
  const std::vector<float*> found[] = {rows(LdaLayout::kWords, keys[0], access),
                                       rows(LdaLayout::kRare, keys[1], access)};
  size_t at[] = {0, 0};
  std::vector<float*> word_rows;
  for (const uint32_t w : words) {
    const bool rare = layout_.is_rare(w);
    at[rare] += keys[rare][at[rare]] != layout_.word(w).row;
    word_rows.push_back(found[rare][at[rare]]);
  }
  return word_rows;
}

std::span<const float> LdaCounts::counts(uint32_t word, const float* row) {
  if (layout_.is_rare(word)) {
    std::fill(counts_.begin(), counts_.end(), 0.0F);
    for (const uint16_t k : list(word, row)) ++counts_[k];
  } else {
    copy(LdaLayout::kWords, row, counts_);
  }
  return counts_;
}

std::span<const uint16_t> LdaCounts::list(uint32_t word, const float* row) {
  const LdaLayout::Word& entry = layout_.word(word);
  const std::span topics(list_.data(), entry.tokens);
  LatchGuard guard(params_.latches(LdaLayout::kRare), row);
  layout_.digits().read(row + entry.column, topics);
  for (const uint16_t k : topics) HEMIOLA_CHECK(k < layout_.topics());
  return topics;
}

void LdaCounts::change_list(uint32_t word, float* row, uint32_t first,
                            std::span<const uint16_t> from, std::span<const uint16_t> to) {
  // Each float is changed only once, so that no reader sees a token between its old and its new
  // topic.
  const size_t floats = layout_.digits().floats(first + to.size());
  std::fill_n(floats_.begin(), floats, 0.0F);
  layout_.digits().add(floats_.data(), first, from, -1);
  layout_.digits().add(floats_.data(), first, to, 1);
  LatchGuard guard(params_.latches(LdaLayout::kRare), row);
  vec().add(row + layout_.word(word).column, floats_.data(), floats);
}

}  // namespace hemiola
