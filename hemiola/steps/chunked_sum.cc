#include "hemiola/steps/chunked_sum.h"

#include <algorithm>
#include <array>
#include <utility>

namespace hemiola::steps {
namespace {

constexpr size_t kChunksPerEvent = 32;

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

void ChunkedSum::begin(const StepOutcome& outcome, OpenStep open, bool contributes, Instant now,
                       Outbox& out) {
  require_well_formed(!step_.outcome);
  step_.outcome = outcome;
  step_.open = std::move(open);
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

  const bool has_stored = store_results(), has_begun = begin_chunks(out);
  if (finish_owned_chunks(out) || copy_from_neighbour(out) || has_stored || has_begun)
    wake(now, out);
  const bool has_slice = step_.first_unfinished == step_.slice.size() ||
                         tuning_.sabotage == Sabotage::offers_slice_early;
  if (has_slice && !std::exchange(step_.has_offered_slice, true)) {
    send_to_neighbours(Kind::slice_ready, {}, out);
  }
}

void ChunkedSum::plan() {
  for (size_t first = 0, end = 0; first < accumulator_.size(); first = end) {
    end = accumulator_.end_of_chunk(first + chunk_values_);
    const Chunk chunk{first, end - first};
    if (!accumulator_.has_sums_in(chunk, *step_.outcome)) continue;
    const auto number = static_cast<uint32_t>(step_.chunks.size());
    if (delegate_of(number, machines_.own()) == self_) step_.slice.push_back(number);
    step_.chunks.push_back(chunk);
  }
  step_.has_result.resize(step_.chunks.size());
  step_.bytes_sent.resize(step_.chunks.size());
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

bool ChunkedSum::begin_chunks(Outbox& out) {
  std::vector<Addition> additions;
  size_t bytes = 0, unpacked = 0;  // to read, and to send at most
  const size_t first = step_.first_unbegun;
  const auto has_room = [&] {
    return step_.bytes_in_flight + unpacked < tuning_.window_bytes ||
           step_.first_unbegun < step_.first_unfinished + machines_.count();
  };
  while (step_.first_unbegun < std::min(step_.slice.size(), first + kChunksPerEvent) &&
         has_room()) {
    const uint32_t number = step_.slice[step_.first_unbegun++];
    std::vector<Bytes> terms = sums_of_machine(step_.chunks[number]);
    if (owner_of(number) == self_) {
      step_.owned.push_back({number, std::move(terms)});
      continue;
    }
    Addition& addition = additions.emplace_back(number, std::move(terms));
    const size_t count = addition.terms.size(), size = count > 0 ? addition.terms[0].size() : 0;
    unpacked += size;
    // A neighbour's sums cannot be lent, because its generation may end before this node's.
    if (count == 0 || (count == 1 && step_.contributes[self_] && !accumulator_.is_compressed())) {
      addition.message = count == 0 ? Bytes() : addition.terms[0];
    } else {
      bytes += count * size;
    }
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    auto& [number, terms, partial_sums, message] = additions[i];
    if (!message) message = accumulator_.partial_sum(step_.chunks[number], terms, *step_.outcome);
  });
  for (auto& [number, terms, partial_sums, message] : additions) {
    step_.awaited[owner_of(number)].push_back(number);
    step_.bytes_in_flight += step_.bytes_sent[number] = message->size();
    out.send(owner_of(number), Kind::partial_sum, std::move(*message));
  }
  return step_.first_unbegun > first;
}

// Moves partial sums into the terms of the first owned chunk, and returns whether it has all.
bool ChunkedSum::gather_first_owned() {
  Addition& first = step_.owned.front();
  for (size_t& machine = step_.machines_in_first_owned; machine < machines_.count(); ++machine) {
    if (machine == machines_.own()) continue;
    std::list<Bytes>& received = step_.received[delegate_of(first.number, machine)];
    if (received.empty()) return false;
    if (!received.front().empty()) first.partial_sums.push_back(std::move(received.front()));
    received.pop_front();
  }
  step_.machines_in_first_owned = 0;
  return true;
}

bool ChunkedSum::finish_owned_chunks(Outbox& out) {
  std::vector<Addition> additions;
  size_t bytes = 0;
  for (; additions.size() < kChunksPerEvent && !step_.owned.empty() && gather_first_owned();
       step_.owned.pop_front()) {
    const Addition& addition = additions.emplace_back(std::move(step_.owned.front()));
    bytes += (addition.terms.size() + addition.partial_sums.size()) *
             step_.chunks[addition.number].count * accumulator_.bytes_per_value();
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    auto& [number, terms, partial_sums, message] = additions[i];
    message = accumulator_.finish(step_.chunks[number], std::move(terms), partial_sums,
                                  *step_.outcome, step_.open, machines_.count() > 1);
    accumulator_.keep_result(step_.chunks[number]);
  });
  for (auto& [number, terms, partial_sums, message] : additions) {
    require_well_formed(message.has_value());
    mark_finished(number);
    for (size_t machine = 0; machine < machines_.count(); ++machine) {
      if (machine == machines_.own()) continue;
      out.send(delegate_of(number, machine), Kind::summed_chunk, *message);
    }
  }
  return !additions.empty();
}

void ChunkedSum::on_summed_chunk(NodeId owner, const Bytes& values) {
  std::list<uint32_t>& awaited = step_.awaited[owner];
  require_well_formed(!awaited.empty());
  step_.results.emplace_back(awaited.front(), values);
  awaited.pop_front();
}

bool ChunkedSum::store_results() {
  const size_t count = std::min(step_.results.size(), kChunksPerEvent);
  std::array<bool, kChunksPerEvent> is_well_formed{};
  parallel_for_(
      count, count * chunk_values_ * accumulator_.bytes_per_value(), [&](size_t i, size_t) {
        const auto& [number, message] = step_.results[i];
        is_well_formed[i] =
            accumulator_.take_result(step_.chunks[number], message, *step_.outcome, step_.open);
        accumulator_.keep_result(step_.chunks[number]);
      });
  for (size_t i = 0; i < count; ++i, step_.results.pop_front()) {
    require_well_formed(is_well_formed[i]);
    mark_finished(step_.results.front().first);
  }
  return count > 0;
}

void ChunkedSum::mark_finished(uint32_t number) {
  step_.has_result[number] = true;
  size_t& first = step_.first_unfinished;
  for (; first < step_.slice.size() && step_.has_result[step_.slice[first]]; ++first)
    step_.bytes_in_flight -= step_.bytes_sent[step_.slice[first]];
}

bool ChunkedSum::copy_from_neighbour(Outbox& out) {
  if (step_.slices_to_copy.empty()) return false;
  const NodeId neighbour = step_.slices_to_copy.front();
  std::vector<Chunk> chunks;
  uint32_t& number = step_.next_to_copy;
  for (; number < step_.chunks.size() && chunks.size() < kChunksPerEvent; ++number) {
    if (delegate_of(number, machines_.own()) == neighbour) chunks.push_back(step_.chunks[number]);
  }
  const MappedSegment& segment = machines_.neighbours().at(neighbour);
  parallel_for_(chunks.size(), chunks.size() * chunk_values_ * sizeof(float),
                [&](size_t i, size_t) {
                  accumulator_.copy_result(segment, chunks[i]);
                  accumulator_.keep_result(chunks[i]);
                });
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
