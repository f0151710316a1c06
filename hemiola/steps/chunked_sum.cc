#include "hemiola/steps/chunked_sum.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace hemiola::steps {
namespace {

// A small model is spread over all nodes, but chunks have a minimum size so that the overhead per
// message does not dominate.
size_t values_per_chunk(size_t values, uint32_t nodes, const Tuning& tuning) {
  const size_t even_share = (values + nodes - 1) / nodes;
  return std::clamp(even_share, std::max<size_t>(tuning.chunk_values / 16, 1), tuning.chunk_values);
}

}  // namespace

ChunkedSum::ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, Accumulator& accumulator)
    : self_(self),
      nodes_(nodes),
      window_(std::max(tuning.window, nodes)),
      chunk_values_(values_per_chunk(accumulator.size(), nodes, tuning)),
      accumulator_(accumulator) {}

void ChunkedSum::begin(const StepOutcome& outcome, std::vector<Range> ranges, bool contributes,
                       Outbox& out) {
  is_running_ = true;
  contributes_ = contributes;
  outcome_ = outcome;
  ranges_ = std::move(ranges);
  chunks_.clear();
  for (size_t first = 0; first < accumulator_.size(); first += chunk_values_) {
    const Chunk chunk{first, std::min(chunk_values_, accumulator_.size() - first)};
    if (accumulator_.has_sums_in(chunk, outcome_)) chunks_.push_back(chunk);
  }
  has_result_.assign(chunks_.size(), false);
  first_unsent_ = first_unfinished_ = 0;
  send_within_window(out);
}

void ChunkedSum::send_within_window(Outbox& out) {
  while (is_running_ && first_unsent_ < chunks_.size() &&
         first_unsent_ < first_unfinished_ + window_) {
    const uint32_t number = first_unsent_++;
    const size_t bytes = contributes_ ? chunks_[number].count * accumulator_.bytes_per_value() : 0;
    Writer message(sizeof(number) + bytes);
    message.put(number);
    if (contributes_) accumulator_.copy_sums(chunks_[number], message.skip(bytes));
    Bytes body = std::move(message).take();
    if (owner_of(number) == self_) {
      add_to_total(number, body.span().subspan(sizeof(number)), out);
    } else {
      out.send(owner_of(number), Kind::partial_sum, std::move(body));
    }
  }
}

void ChunkedSum::on_partial_sum(const Bytes& body, Outbox& out) {
  Reader in(body);
  const auto number = in.get<uint32_t>();
  require_well_formed(in.ok() && owner_of(number) == self_);
  add_to_total(number, body.span().subspan(sizeof(number)), out);
  send_within_window(out);
}

void ChunkedSum::add_to_total(uint32_t number, std::span<const std::byte> sums, Outbox& out) {
  Total& total = totals_[number];
  if (!sums.empty() && total.sums) {
    require_well_formed(sums.size() == total.sums->size());
    accumulator_.combine(total.sums->span(), sums.data());
  } else if (!sums.empty()) {
    std::memcpy(total.sums.emplace(sums.size()).data(), sums.data(), sums.size());
  }
  if (++total.nodes < nodes_) return;

  require_well_formed(is_running_ && number < first_unsent_ && total.sums &&
                      total.sums->size() == chunks_[number].count * accumulator_.bytes_per_value());
  accumulator_.finish(chunks_[number], total.sums->data(), outcome_, ranges_);
  totals_.erase(number);
  mark_finished(number);
  if (nodes_ == 1) return;
  const auto result = std::as_bytes(accumulator_.result(chunks_[number]));
  Writer message(sizeof(number) + result.size());
  std::memcpy(message.put(number).skip(result.size()), result.data(), result.size());
  const Bytes body = std::move(message).take();
  for (NodeId node{0}; node.value < nodes_; ++node.value) {
    if (node != self_) out.send(node, Kind::summed_chunk, body);
  }
}

void ChunkedSum::on_summed_chunk(const Bytes& body, Outbox& out) {
  Reader in(body);
  const auto number = in.get<uint32_t>();
  require_well_formed(is_running_ && number < first_unsent_);
  const auto result = std::as_writable_bytes(accumulator_.result(chunks_[number]));
  const std::byte* values = in.skip(result.size());
  require_well_formed(in.finished());
  std::memcpy(result.data(), values, result.size());
  mark_finished(number);
  send_within_window(out);
}

void ChunkedSum::mark_finished(uint32_t number) {
  has_result_[number] = true;
  while (first_unfinished_ < chunks_.size() && has_result_[first_unfinished_]) ++first_unfinished_;
}

bool ChunkedSum::take_finished() {
  if (!is_running_ || first_unfinished_ < chunks_.size()) return false;
  is_running_ = false;
  accumulator_.mark_not_finite(outcome_);
  return true;
}

}  // namespace hemiola::steps
