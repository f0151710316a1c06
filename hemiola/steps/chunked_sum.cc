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

ChunkedSum::ChunkedSum(NodeId self, uint32_t nodes, const Tuning& tuning, const Host& host,
                       Accumulator& accumulator)
    : self_(self),
      tuning_(tuning),
      chunk_values_(values_per_chunk(accumulator.size(), nodes, tuning)),
      parallel_for_(host.parallel_for),
      accumulator_(accumulator),
      machines_(self, nodes, host.memory.get(), tuning.sabotage) {}

NodeId ChunkedSum::delegate_of(uint32_t number, size_t machine) const {
  const std::vector<NodeId>& nodes = machines_.nodes_of(machine);
  return nodes[number / machines_.count() % nodes.size()];
}

void ChunkedSum::begin(const StepOutcome& outcome, std::vector<Range> ranges, bool contributes,
                       Instant now, Outbox& out) {
  require_well_formed(!step_.outcome);
  step_.outcome = outcome;
  step_.ranges = std::move(ranges);
  step_.contributes[self_] = contributes;
  if (contributes && tuning_.sabotage != Sabotage::keeps_stale_sums) {
    accumulator_.zero_missing_sums(outcome);
  }
  wake(now, out);
}

void ChunkedSum::on_message(const Envelope& message, Instant now, Outbox& out) {
  const bool is_from_neighbour = machines_.neighbours().contains(message.from);
  switch (message.kind) {
    case Kind::sums_ready:
      require_well_formed(is_from_neighbour && message.body.size() == sizeof(bool));
      step_.contributes[message.from] = Reader(message.body).get<bool>();
      break;
    case Kind::partial_sum:
      step_.received[message.from].push_back(message.body);
      break;
    case Kind::summed_chunk:
      on_summed_chunk(message.from, message.body);
      break;
    case Kind::slice_ready:
      require_well_formed(is_from_neighbour);
      step_.slices_to_copy.push_back(message.from);
      break;
    case Kind::slice_copied:
      ++step_.finished_readers;
      return;
    default:
      machines_.on_message(message, out);
  }
  wake(now, out);
}

void ChunkedSum::wake(Instant now, Outbox& out) {
  if (!std::exchange(has_timer_, true)) out.wake_at(StateMachineId::steps, now, kTimerTag);
}

void ChunkedSum::on_timer(Instant now, Outbox& out) {
  has_timer_ = false;
  if (!step_.outcome || !machines_.are_known()) return;
  if (!std::exchange(step_.is_planned, true)) {
    plan();
    send_to_neighbours(Kind::sums_ready, std::move(Writer().put(step_.contributes[self_])).take(),
                       out);
  }
  const bool all_are_ready = step_.contributes.size() > machines_.neighbours().size();
  if (!all_are_ready && tuning_.sabotage != Sabotage::ignores_late_neighbours) return;

  begin_chunks(out);
  if (finish_owned_chunks(out) || copy_from_neighbour(out)) wake(now, out);
  const bool has_slice = step_.first_unfinished == step_.slice.size() ||
                         tuning_.sabotage == Sabotage::offers_slice_early;
  if (has_slice && !std::exchange(step_.has_offered_slice, true)) {
    send_to_neighbours(Kind::slice_ready, {}, out);
  }
}

void ChunkedSum::plan() {
  for (size_t first = 0; first < accumulator_.size(); first += chunk_values_) {
    const Chunk chunk{first, std::min(chunk_values_, accumulator_.size() - first)};
    if (!accumulator_.has_sums_in(chunk, *step_.outcome)) continue;
    const auto number = static_cast<uint32_t>(step_.chunks.size());
    if (delegate_of(number, machines_.own()) == self_) step_.slice.push_back(number);
    step_.chunks.push_back(chunk);
  }
  step_.has_result.resize(step_.chunks.size());
}

std::vector<Bytes> ChunkedSum::sums_of_machine(Chunk chunk) const {
  std::vector<Bytes> terms;
  for (const auto& [node, contributes] : step_.contributes) {
    if (!contributes) continue;
    terms.push_back(accumulator_.sums_in(
        node == self_ ? accumulator_.segment() : machines_.neighbours().at(node), chunk));
  }
  return terms;
}

void ChunkedSum::begin_chunks(Outbox& out) {
  std::vector<Addition> additions;
  size_t bytes = 0;
  const size_t end = std::min(step_.slice.size(), step_.first_unfinished + window());
  while (step_.first_unbegun < end) {
    const uint32_t number = step_.slice[step_.first_unbegun++];
    std::vector<Bytes> terms = sums_of_machine(step_.chunks[number]);
    const NodeId owner = owner_of(number);
    if (owner == self_) {
      step_.owned.push_back({number, std::move(terms)});
      continue;
    }
    step_.awaited[owner].push_back(number);
    // A neighbour's sums cannot be lent, because its generation may end before this node's.
    if (terms.empty() || (terms.size() == 1 && step_.contributes[self_])) {
      out.send(owner, Kind::partial_sum, terms.empty() ? Bytes() : terms[0]);
    } else {
      const size_t size = terms[0].size();
      bytes += terms.size() * size;
      additions.push_back({number, std::move(terms), MutableBytes(size)});
    }
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    accumulator_.combine(additions[i].terms, additions[i].message->data());
  });
  for (auto& [number, terms, message] : additions) {
    out.send(owner_of(number), Kind::partial_sum, std::move(*message).freeze());
  }
}

// Moves partial sums into the terms of the first owned chunk, and returns whether it has all.
bool ChunkedSum::gather_first_owned() {
  Addition& first = step_.owned.front();
  const size_t size = step_.chunks[first.number].count * accumulator_.bytes_per_value();
  for (size_t& machine = step_.machines_in_first_owned; machine < machines_.count(); ++machine) {
    if (machine == machines_.own()) continue;
    std::list<Bytes>& received = step_.received[delegate_of(first.number, machine)];
    if (received.empty()) return false;
    require_well_formed(received.front().empty() || received.front().size() == size);
    if (!received.front().empty()) first.terms.push_back(std::move(received.front()));
    received.pop_front();
  }
  require_well_formed(!first.terms.empty());
  step_.machines_in_first_owned = 0;
  return true;
}

bool ChunkedSum::finish_owned_chunks(Outbox& out) {
  std::vector<Addition> additions;
  size_t bytes = 0;
  for (; !step_.owned.empty() && gather_first_owned(); step_.owned.pop_front()) {
    auto& [number, terms, message] = additions.emplace_back(std::move(step_.owned.front()));
    bytes += terms.size() * terms[0].size();
    // The result cannot be lent, because the program may change it while it is being resent.
    if (machines_.count() > 1) message.emplace(step_.chunks[number].count * sizeof(float));
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    auto& [number, terms, message] = additions[i];
    const Chunk chunk = step_.chunks[number];
    accumulator_.finish(chunk, terms, *step_.outcome, step_.ranges);
    if (message) std::memcpy(message->data(), accumulator_.result(chunk).data(), message->size());
  });
  for (auto& [number, terms, message] : additions) {
    mark_finished(number);
    if (!message) continue;
    const Bytes body = std::move(*message).freeze();
    for (size_t machine = 0; machine < machines_.count(); ++machine) {
      if (machine == machines_.own()) continue;
      out.send(delegate_of(number, machine), Kind::summed_chunk, body);
    }
  }
  return !additions.empty();
}

void ChunkedSum::on_summed_chunk(NodeId owner, const Bytes& values) {
  std::list<uint32_t>& awaited = step_.awaited[owner];
  require_well_formed(!awaited.empty());
  const std::span<float> result = accumulator_.result(step_.chunks[awaited.front()]);
  require_well_formed(values.size() == result.size_bytes());
  std::memcpy(result.data(), values.data(), values.size());
  mark_finished(awaited.front());
  awaited.pop_front();
}

void ChunkedSum::mark_finished(uint32_t number) {
  step_.has_result[number] = true;
  size_t& first = step_.first_unfinished;
  while (first < step_.slice.size() && step_.has_result[step_.slice[first]]) ++first;
}

bool ChunkedSum::copy_from_neighbour(Outbox& out) {
  if (step_.slices_to_copy.empty()) return false;
  const NodeId neighbour = step_.slices_to_copy.front();
  std::vector<Chunk> chunks;
  uint32_t& number = step_.next_to_copy;
  for (; number < step_.chunks.size() && chunks.size() < window(); ++number) {
    if (delegate_of(number, machines_.own()) == neighbour) chunks.push_back(step_.chunks[number]);
  }
  const MappedSegment& segment = machines_.neighbours().at(neighbour);
  parallel_for_(chunks.size(), chunks.size() * chunk_values_ * sizeof(float),
                [&](size_t i, size_t) { accumulator_.copy_result(segment, chunks[i]); });
  if (number == step_.chunks.size()) {
    number = 0;
    step_.slices_to_copy.pop_front();
    ++step_.slices_copied;
    out.send(neighbour, Kind::slice_copied, {});
  }
  return true;
}

void ChunkedSum::send_to_neighbours(Kind kind, const Bytes& body, Outbox& out) const {
  for (const auto& [node, segment] : machines_.neighbours()) out.send(node, kind, body);
}

bool ChunkedSum::take_finished() {
  const size_t neighbours = machines_.neighbours().size();
  const bool has_result =
      step_.first_unfinished == step_.slice.size() && step_.slices_copied == neighbours;
  const bool has_readers =
      step_.finished_readers < neighbours && tuning_.sabotage != Sabotage::finishes_before_readers;
  if (!step_.has_offered_slice || !has_result || has_readers) return false;
  accumulator_.mark_not_finite(*step_.outcome);
  step_ = {};
  return true;
}

}  // namespace hemiola::steps
