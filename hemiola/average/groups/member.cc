#include "hemiola/average/groups/member.h"

#include <algorithm>
#include <array>
#include <utility>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

uint32_t index_in(const std::vector<WorkerId>& workers, WorkerId worker) {
  const auto at = std::lower_bound(workers.begin(), workers.end(), worker);
  if (at == workers.end() || *at != worker)
    refuse("a message from a worker that is not a participant");
  return static_cast<uint32_t>(at - workers.begin());
}

bool strictly_ascending(const std::vector<WorkerId>& workers) {
  return std::adjacent_find(workers.begin(), workers.end(), std::greater_equal{}) == workers.end();
}

}  // namespace

GroupMember::GroupMember(ReplicaGroup& replica_group, GroupSender& sender, WorkerId self,
                         std::shared_ptr<const GroupPlan> plan, LinkCodecContext* context)
    : replica_group_(replica_group), sender_(sender), self_(self) {
  if (context) codec_.emplace(*context, self);
  plan_ = std::move(plan);
  group_ = plan_->group_of(self_);
}

Block GroupMember::chunk_of(const Segment& segment, uint32_t chunk) const {
  const size_t size = replica_group_.chunking().values;
  return overlap(segment.range, {segment.range.from + chunk * size, size});
}

std::span<const float> GroupMember::mean_of(const Work& work, const Block& range) const {
  return std::span(work.mean).subspan(range.from - block(work.index, work.owners).from,
                                      range.count);
}

GroupHead GroupMember::head_to(WorkerId to, const Work& work, uint32_t segment,
                               uint32_t chunk) const {
  GroupHead head = work.head;
  head.from = self_;
  head.to = to;
  head.segment = segment;
  head.chunk = chunk;
  return head;
}

void GroupMember::report_ready(bool idle, uint32_t pass) {
  last_report_ = {last_report_.sequence + 1, pass, idle};
  send_report();
}

void GroupMember::send_report() {
  GroupHead head{.from = self_, .to = controller(), .plan = plan_->number, .group = group_};
  sender_.send(Kind::member_ready, head, std::as_bytes(std::span(&last_report_, 1)));
}

void GroupMember::adopt_plan(std::shared_ptr<const GroupPlan> plan) {
  works_.clear();  // only invalid messages may be left
  plan_ = std::move(plan);
  group_ = plan_->group_of(self_);
  mean_ = {};
  if (codec_) codec_->forget();
  if (replica_group_.waits(self_) || replica_group_.is_idle(self_)) send_report();
}

void GroupMember::on_message(const GroupMessage& message, Outbox& out) {
  const GroupHead& head = message.head;
  if (message.kind == Kind::drained) {
    drained_ = head.id;
    return;
  }
  const WorkKey key{head.work, head.group, head.id};
  const bool announces = message.kind == Kind::begin_round || message.kind == Kind::trade;
  const bool closes = message.kind == Kind::close;
  if (closes || announces) {
    if (head.from != controller()) refuse("the sender is not the controller of its group");
  }
  if (closes) {
    const auto at = works_.find(key);
    if (at == works_.end() || !at->second.announced || at->second.deltas_left > 0) {
      refuse("the end of an exchange that is not complete");
    }
    Work work = std::move(at->second);
    works_.erase(at);
    end(std::move(work), message, out);
    return;
  }
  Work& work = works_[key];
  if (!announces) return work.announced ? on_chunk(work, message) : work.early.push_back(message);
  if (work.announced) refuse("a round that was announced before");
  work.head = head;
  message.kind == Kind::begin_round ? begin_round(work, message) : begin_trade(work, message);
  work.announced = true;
  for (const GroupMessage& early : std::exchange(work.early, {})) on_chunk(work, early);
}

void GroupMember::add_segment(Work& work, const Block& range, WorkerId owner,
                              WorkerId other) const {
  const uint32_t chunks = replica_group_.chunking().count(range.count);
  work.segments.push_back({.range = range, .owner = owner, .other = other, .chunks = chunks});
  work.deltas_left += chunks;
}

void GroupMember::on_chunk(Work& work, const GroupMessage& message) {
  const GroupHead& head = message.head;
  if (head.segment >= work.segments.size() || head.chunk >= work.segments[head.segment].chunks) {
    refuse("a chunk that the model does not have");
  }
  if (message.kind == Kind::block_delta) return on_delta(work, message);
  const bool is_trade = head.work == GroupWork::trade;
  if (work.segments[head.segment].owner != self_ || is_trade == (message.kind == Kind::block)) {
    refuse("a block that this worker does not own");
  }
  if (message.kind == Kind::block) return on_block(work, message);
  message.kind == Kind::block_mean ? on_block_mean(work, message) : on_chunk_taken(work, message);
}

void GroupMember::on_delta(Work& work, const GroupMessage& message) {
  const GroupHead& head = message.head;
  Segment& segment = work.segments[head.segment];
  const std::span<float> values = values_of(chunk_of(segment, head.chunk));
  const bool is_trade = head.work == GroupWork::trade;
  const bool is_encoded = is_trade ? codec_.has_value() : encoded(head.from);
  const bool is_valid = head.from == segment.owner && head.chunk == segment.added &&
                        (is_encoded || message.tail.size() == values.size_bytes());
  if (!is_valid) refuse("a delta that has the wrong size or is out of order");
  if (is_encoded) {
    chunk_delta_.resize(values.size());
    codec_->decompress(message.tail.span(), chunk_delta_);
  }
  if (is_encoded && is_trade) {
    const auto share = static_cast<float>(work.is_lower ? -work.weight : work.weight);
    for (float& difference : chunk_delta_) difference *= share;
  }
  const float* delta = is_encoded ? chunk_delta_.data() : floats_of(message.tail).data();
  const bool is_overwritten = !is_trade && work.index == kNotAnOwner;
  (is_overwritten ? vec().copy : vec().add)(values.data(), delta, values.size());
  count_delta(work, segment);
  if (!is_trade && !is_overwritten) send_block_window(work, head.segment);
  // A delta is confirmed only if the owner needs the confirmation to send a further chunk, so that
  // no confirmation is in flight after `close`.
  if (is_trade && head.chunk + replica_group_.chunking().window < segment.chunks) {
    sender_.send(Kind::chunk_taken, head_to(segment.owner, work, head.segment, head.chunk));
  }
}

void GroupMember::count_delta(Work& work, Segment& segment) {
  ++segment.added;
  if (--work.deltas_left == 0) sender_.send(Kind::done, head_to(controller(), work));
}

void GroupMember::end(Work work, const GroupMessage& message, Outbox& out) {
  replica_group_.count_change_by_others(self_);
  sender_.send(Kind::ended, head_to(controller(), work));
  if (message.head.work == GroupWork::trade || work.index == kNotAnOwner) return;
  Reader reader(message.tail);
  if (reader.get<uint32_t>() > 0) {
    mean_ = {message.head.id, work.index, work.owners.size(), std::move(work.mean)};
  }
  if (work.sequence == last_report_.sequence && replica_group_.waits(self_))
    replica_group_.release(self_, out);
}

void GroupMember::begin_round(Work& work, const GroupMessage& message) {
  for (const Participant& participant : decode_or_refuse<std::vector<Participant>>(message.tail)) {
    (participant.sequence == kOverwritten ? work.overwritten : work.owners)
        .push_back(participant.worker);
    if (participant.worker != self_) continue;
    work.sequence = participant.sequence;
    if (participant.sequence != kOverwritten)
      work.index = static_cast<uint32_t>(work.owners.size()) - 1;
  }
  if (work.owners.empty() || !strictly_ascending(work.owners))
    refuse("a round with an invalid list of members");
  for (uint32_t b = 0; b < work.owners.size(); ++b) {
    add_segment(work, block(b, work.owners), work.owners[b]);
  }
  if (work.index == kNotAnOwner) return;
  work.parts.resize(work.owners.size());
  for (uint32_t b = 0; b < work.owners.size(); ++b) {
    if (b != work.index) send_block_window(work, b);
  }
  average_arrived(work);
}

void GroupMember::send_block_window(Work& work, uint32_t segment) {
  Segment& s = work.segments[segment];
  for (; s.sent < std::min(s.chunks, s.added + replica_group_.chunking().window); ++s.sent) {
    const Block range = chunk_of(s, s.sent);
    const GroupHead head = head_to(s.owner, work, segment, s.sent);
    if (encoded(s.owner)) {
      sender_.send(Kind::block, head, codec_->encode_block(s.owner, range, values_of(range)));
    } else {
      sender_.send(Kind::block, head, std::as_bytes(values_of(range)));
    }
  }
}

void GroupMember::on_block(Work& work, const GroupMessage& message) {
  const GroupHead& head = message.head;
  const Segment& own = work.segments[work.index];
  const Block range = chunk_of(own, head.chunk);
  std::deque<Bytes>& parts = work.parts[index_in(work.owners, head.from)];
  const bool is_valid = head.from != self_ && head.chunk == own.added + parts.size() &&
                        (encoded(head.from) || message.tail.size() == range.count * sizeof(float));
  if (!is_valid) refuse("a block that has the wrong size or is out of order");
  parts.push_back(encoded(head.from) ? codec_->decode_block(head.from, range, message.tail.span())
                                     : message.tail);
  average_arrived(work);
}

void GroupMember::average_arrived(Work& work) {
  Segment& own = work.segments[work.index];
  // This worker's own entry in `parts` is always empty, so exactly one empty entry means that the
  // next chunk has arrived from all other participants.
  const auto is_empty = [](const std::deque<Bytes>& parts) { return parts.empty(); };
  while (own.added < own.chunks && std::ranges::count_if(work.parts, is_empty) == 1) {
    average_next(work);
    count_delta(work, own);
  }
}

void GroupMember::average_next(Work& work) {
  const Segment& segment = work.segments[work.index];
  const std::span<float> own = values_of(chunk_of(segment, segment.added));
  const size_t n = work.owners.size();
  std::array<double, 512> sum;
  chunk_mean_.resize(own.size());
  for (size_t at = 0; at < own.size(); at += sum.size()) {
    const size_t length = std::min(sum.size(), own.size() - at);
    std::fill_n(sum.begin(), length, 0.0);
    for (size_t p = 0; p < n; ++p) {
      const float* part = p == work.index ? own.data() : floats_of(work.parts[p].front()).data();
      for (size_t i = 0; i < length; ++i) sum[i] += part[at + i];
    }
    for (size_t i = 0; i < length; ++i)
      chunk_mean_[at + i] = static_cast<float>(sum[i] / double(n));
  }
  send_deltas(work, chunk_mean_, own);
  for (const WorkerId w : work.overwritten) {
    sender_.send(Kind::block_delta, head_to(w, work, work.index, segment.added),
                 std::as_bytes(std::span(chunk_mean_)));
  }
  if (plan_->groups.size() > 1 && replica_group_.options().group_trade_every > 0) {
    work.mean.reserve(segment.range.count);
    work.mean.insert(work.mean.end(), chunk_mean_.begin(), chunk_mean_.end());
  }
}

// With a codec, this worker's own delta is chosen so that all deltas add up to zero.
void GroupMember::send_deltas(Work& work, std::span<const float> mean, std::span<float> own) {
  for (size_t p = 0; p < work.owners.size(); ++p) {
    if (p == work.index) continue;
    chunk_delta_.assign(mean.begin(), mean.end());
    vec().subtract(chunk_delta_.data(), floats_of(work.parts[p].front()).data(), mean.size());
    work.parts[p].pop_front();
    const GroupHead head =
        head_to(work.owners[p], work, work.index, work.segments[work.index].added);
    if (encoded(head.to)) {
      sender_.send(Kind::block_delta, head, codec_->compress(chunk_delta_));
    } else {
      sender_.send(Kind::block_delta, head, std::as_bytes(std::span(chunk_delta_)));
    }
    if (codec_) vec().subtract(own.data(), chunk_delta_.data(), own.size());
  }
  if (codec_) return;
  // Add a delta instead of assigning the mean, so that the rounding is the same as for the others.
  for (size_t i = 0; i < own.size(); ++i) own[i] += mean[i] - own[i];
}

// Both groups list the segments in the order of the values, so they give them the same numbers.
void GroupMember::begin_trade(Work& work, const GroupMessage& message) {
  const auto tail = decode_or_refuse<TradeTail>(message.tail);
  work.owners = tail.owners;
  const std::vector<WorkerId>& other_owners = tail.other_owners;
  const bool is_valid = !work.owners.empty() && !other_owners.empty() &&
                        strictly_ascending(work.owners) && strictly_ascending(other_owners) &&
                        tail.own_size > 0 && other_owners.back().value < replica_group_.size();
  if (!is_valid) refuse("a trade with an invalid list of members");
  work.weight = double(tail.other_size) / (double(tail.other_size) + double(tail.own_size));
  work.is_lower = group_ < plan_->group_of(other_owners[0]);
  if (std::binary_search(work.owners.begin(), work.owners.end(), self_)) {
    work.index = index_in(work.owners, self_);
    if (mean_.round != tail.round || mean_.owners != work.owners.size() ||
        mean_.index != work.index || mean_.values.size() != block(work.index, work.owners).count) {
      refuse("a trade of a mean that this worker does not have");
    }
    work.mean = std::exchange(mean_, {}).values;
  }
  for (uint32_t b = 0; b < work.owners.size(); ++b) {
    for (uint32_t j = 0; j < other_owners.size(); ++j) {
      const Block shared = overlap(block(b, work.owners), block(j, other_owners));
      if (shared.count == 0) continue;
      add_segment(work, shared, work.owners[b], other_owners[j]);
      if (b != work.index) continue;
      work.segments.back().confirmed.resize(plan_->groups[group_].size());
      send_mean_window(work, static_cast<uint32_t>(work.segments.size() - 1));
    }
  }
}

void GroupMember::send_mean_window(Work& work, uint32_t segment) {
  Segment& s = work.segments[segment];
  const uint32_t allowed = std::ranges::min(s.confirmed) + replica_group_.chunking().window;
  for (; s.sent < std::min(s.chunks, allowed); ++s.sent) {
    sender_.send(Kind::block_mean, head_to(s.other, work, segment, s.sent),
                 std::as_bytes(mean_of(work, chunk_of(s, s.sent))));
  }
}

// Sends all members the delta that moves this group to the mean of both groups. With a codec it
// sends the mean of the lower-numbered group minus that of the other, which both groups encode
// alike.
void GroupMember::on_block_mean(Work& work, const GroupMessage& message) {
  const GroupHead& head = message.head;
  Segment& segment = work.segments[head.segment];
  const Block range = chunk_of(segment, head.chunk);
  const bool is_valid = head.from == segment.other && head.chunk == segment.received &&
                        message.tail.size() == range.count * sizeof(float);
  if (!is_valid) refuse("a block that has the wrong size or is out of order");
  ++segment.received;
  const std::span<const float> mine = mean_of(work, range), theirs = floats_of(message.tail);
  chunk_delta_.resize(range.count);
  std::span<const std::byte> delta = std::as_bytes(std::span(chunk_delta_));
  GroupCodec::Message compressed;
  if (codec_) {
    std::ranges::copy(work.is_lower ? mine : theirs, chunk_delta_.begin());
    vec().subtract(chunk_delta_.data(), (work.is_lower ? theirs : mine).data(), range.count);
    Random random = codec_->shared_random(mix(head.group, head.id), range.from);
    compressed = codec_->compress(chunk_delta_, random);
    delta = compressed;
  } else {
    for (size_t i = 0; i < range.count; ++i) {
      chunk_delta_[i] = static_cast<float>(work.weight * (double{theirs[i]} - mine[i]));
    }
  }
  for (const uint32_t w : plan_->groups[group_]) {
    sender_.send(Kind::block_delta, head_to(WorkerId{w}, work, head.segment, head.chunk), delta);
  }
}

void GroupMember::on_chunk_taken(Work& work, const GroupMessage& message) {
  const GroupHead& head = message.head;
  Segment& segment = work.segments[head.segment];
  const std::vector<uint32_t>& members = plan_->groups[group_];
  const auto member =
      static_cast<size_t>(std::ranges::find(members, head.from.value) - members.begin());
  if (member == members.size() || head.chunk != segment.confirmed[member] ||
      !message.tail.empty()) {
    refuse("an answer to a delta that was not sent");
  }
  ++segment.confirmed[member];
  send_mean_window(work, head.segment);
}

}  // namespace hemiola
