#include "hemiola/steps/chunked_sum.h"

#include <algorithm>
#include <array>
#include <utility>

namespace hemiola::steps {
namespace {

constexpr size_t kChunksPerEvent = 32;
// A range is long enough for an efficient copy, unless a node would then have too few to overlap.
constexpr size_t kMostChunksPerRange = 128, kRangesPerNode = 4;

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
      nodes_(nodes),
      tuning_(tuning),
      chunk_values_(values_per_chunk(accumulator.size(), nodes, tuning)),
      parallel_for_(host.parallel_for),
      accumulator_(accumulator),
      machines_(self, nodes, host.memory.get(), tuning.sabotage) {
  reset();
}

void ChunkedSum::reset() {
  machine_sum_.emplace(self_, machines_, accumulator_, parallel_for_, tuning_.sabotage);
  step_ = {};
}

void ChunkedSum::begin(const StepOutcome& outcome, OpenStep open, OwnSum own, Instant now,
                       Outbox& out) {
  require_well_formed(!step_.outcome);
  step_.outcome = outcome;
  step_.open = std::move(open);
  step_.own = std::move(own);
  step_.last_work = now;
  wake_by(now, out);
}

void ChunkedSum::on_message(const Envelope& message, Instant now, Outbox& out) {
  switch (message.kind) {
    case Kind::partial_sum:
      step_.received[message.from].push_back(message.body);
      break;
    case Kind::summed_chunk:
      on_summed_chunk(message.from, message.body);
      break;
    case Kind::memory_address:
    case Kind::memory_addresses:
      machines_.on_message(message, out);
      break;
    default:
      machine_sum_->on_message(message);
  }
  wake_by(now, out);
}

void ChunkedSum::wake_by(Instant when, Outbox& out) {
  if (timer_ && *timer_ <= when) return;
  timer_ = when;
  out.wake_at(StateMachineId::steps, when, kTimerTag);
}

void ChunkedSum::on_timer(Instant now, Outbox& out) {
  if (timer_ && *timer_ <= now) timer_.reset();
  if (!step_.outcome || !machines_.are_known()) return;
  if (!step_.plan) plan();
  // This comes first, because the device may finish between the poll and the end of this call.
  const bool has_waited = waits_for_device(), has_polled = machine_sum_->poll(out);
  const bool has_stored = store_results(out), has_begun = begin_chunks(out);
  if (finish_owned_chunks(out) || has_polled || has_stored || has_begun) {
    wake_by(step_.last_work = now, out);
  } else if (has_waited) {
    wake_by(next_poll(step_.last_work, now), out);
  }
}

void ChunkedSum::plan() {
  SumPlan& plan = step_.plan.emplace();
  const bool is_exchanged = step_.outcome->totals.place != ResultPlace::device_sums;
  for (size_t first = 0, end = 0; is_exchanged && first < accumulator_.size(); first = end) {
    end = accumulator_.end_of_chunk(first + chunk_values_);
    const Chunk chunk{first, end - first};
    if (!accumulator_.results_in(chunk, *step_.outcome).empty()) plan.chunks.push_back(chunk);
  }
  // With a chunk for each machine, every delegate of a range also owns a part of it.
  plan.chunks_per_range =
      std::max(machines_.count(),
               std::min(plan.chunks.size() / (kRangesPerNode * nodes_), kMostChunksPerRange));
  for (uint32_t number = 0; number < plan.chunks.size(); ++number) {
    if (delegate_of(number, machines_.own()) == self_) step_.slice.push_back(number);
  }
  step_.has_result.resize(plan.chunks.size());
  step_.bytes_sent.resize(plan.chunks.size());
  machine_sum_->begin(plan, *step_.outcome, step_.own);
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
    const uint32_t number = step_.slice[step_.first_unbegun];
    std::optional<std::vector<Bytes>> terms = machine_sum_->terms(number);
    if (!terms) break;
    ++step_.first_unbegun;
    if (owner_of(number) == self_) {
      step_.owned.push_back({number, std::move(*terms)});
      continue;
    }
    Addition& addition = additions.emplace_back(number, std::move(*terms));
    const size_t count = addition.terms.size(), size = count > 0 ? addition.terms[0].size() : 0;
    unpacked += size;
    // A neighbour's sums cannot be lent, because its generation may end before this node's.
    if (count == 0 || (count == 1 && step_.own.contributes && !accumulator_.is_compressed())) {
      addition.message = count == 0 ? Bytes() : addition.terms[0];
    } else {
      bytes += count * size;
    }
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    auto& [number, terms, partial_sums, message] = additions[i];
    if (!message) message = accumulator_.partial_sum(chunk_of(number), terms, *step_.outcome);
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
             chunk_of(addition.number).count * accumulator_.bytes_per_value();
  }
  parallel_for_(additions.size(), bytes, [&](size_t i, size_t) {
    auto& [number, terms, partial_sums, message] = additions[i];
    message = accumulator_.finish(chunk_of(number), std::move(terms), partial_sums, *step_.outcome,
                                  step_.open, machines_.count() > 1);
    accumulator_.keep_result(chunk_of(number));
  });
  for (auto& [number, terms, partial_sums, message] : additions) {
    require_well_formed(message.has_value());
    mark_finished(number, out);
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

bool ChunkedSum::store_results(Outbox& out) {
  const size_t count = std::min(step_.results.size(), kChunksPerEvent);
  std::array<bool, kChunksPerEvent> is_well_formed{};
  parallel_for_(
      count, count * chunk_values_ * accumulator_.bytes_per_value(), [&](size_t i, size_t) {
        const auto& [number, message] = step_.results[i];
        is_well_formed[i] =
            accumulator_.take_result(chunk_of(number), message, *step_.outcome, step_.open);
        accumulator_.keep_result(chunk_of(number));
      });
  for (size_t i = 0; i < count; ++i, step_.results.pop_front()) {
    require_well_formed(is_well_formed[i]);
    mark_finished(step_.results.front().first, out);
  }
  return count > 0;
}

void ChunkedSum::mark_finished(uint32_t number, Outbox& out) {
  step_.has_result[number] = true;
  size_t& first = step_.first_unfinished;
  for (; first < step_.slice.size() && step_.has_result[step_.slice[first]]; ++first) {
    step_.bytes_in_flight -= step_.bytes_sent[step_.slice[first]];
    machine_sum_->publish(step_.slice[first], out);
  }
}

bool ChunkedSum::take_finished() {
  if (!machine_sum_->is_finished()) return false;
  if (step_.outcome->totals.place == ResultPlace::host)
    accumulator_.mark_not_finite(*step_.outcome);
  reset();
  return true;
}

}  // namespace hemiola::steps
