#include "hemiola/average/groups/member.h"

#include <algorithm>
#include <array>
#include <utility>

#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

float* floats_in(std::byte* at) { return reinterpret_cast<float*>(at); }

uint32_t index_in(const std::vector<WorkerId>& workers, WorkerId worker) {
  const auto at = std::lower_bound(workers.begin(), workers.end(), worker);
  if (at == workers.end() || *at != worker) refuse("a message of a worker that does not take part");
  return static_cast<uint32_t>(at - workers.begin());
}

bool rising(const std::vector<WorkerId>& workers) {
  return std::adjacent_find(workers.begin(), workers.end(), std::greater_equal{}) == workers.end();
}

}  // namespace

GroupMember::GroupMember(ReplicaGroup& replica_group, GroupSender& sender, WorkerId self,
                         std::shared_ptr<const GroupPlan> plan, LinkBasis* basis)
    : replica_group_(replica_group), sender_(sender), self_(self) {
  if (basis) codec_.emplace(*basis, self);
  plan_ = std::move(plan);
  group_ = plan_->group_of(self_);
}

GroupHead GroupMember::head_to(WorkerId to, const GroupHead& of) const {
  GroupHead head = of;
  head.from = self_;
  head.to = to;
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

void GroupMember::enter(std::shared_ptr<const GroupPlan> plan) {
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
    if (head.from != controller()) refuse("a worker that is not the controller of its group");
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
  if (announces) {
    if (work.announced) refuse("a round that was announced before");
    message.kind == Kind::begin_round ? begin_round(work, message) : begin_trade(work, message);
  } else if (!work.announced) {
    work.early.push_back(message);
  } else if (message.kind == Kind::block_delta) {
    on_delta(work, message);
  } else {
    on_part(work, message);
  }
}

// Every owner whose block is not empty sends a delta.
void GroupMember::announce(Work& work) {
  work.announced = true;
  work.deltas.resize(work.owners.size());
  for (uint32_t b = 0; b < work.owners.size(); ++b)
    work.deltas_left += block(b, work.owners).count > 0;
}

void GroupMember::begin_round(Work& work, const GroupMessage& message) {
  Reader reader(message.tail);
  const auto participants = reader.get_all<Participant>();
  for (const Participant& s : participants) {
    (s.sequence == kTakesAll ? work.overwritten : work.owners).push_back(s.worker);
    if (s.worker != self_) continue;
    work.sequence = s.sequence;
    if (s.sequence != kTakesAll) work.index = static_cast<uint32_t>(work.owners.size()) - 1;
  }
  if (!reader.finished() || work.owners.empty() || !rising(work.owners))
    refuse("a round without members");
  announce(work);
  if (work.index == kNobody) return take_early(work);
  const auto values = replica_group_.values(self_);
  work.parts.resize(work.owners.size());
  if (block(work.index, work.owners).count > 0) work.parts_left = work.owners.size();
  for (uint32_t b = 0; b < work.owners.size(); ++b) {
    const Block part = block(b, work.owners);
    if (part.count == 0) continue;
    if (b != work.index) {
      send_block(work.owners[b], part, message.head);
    } else {
      work.parts[b] = Bytes::copy_of(std::as_bytes(values.subspan(part.from, part.count)));
      --work.parts_left;
    }
  }
  if (work.parts_left == 0 && !work.parts[work.index].empty()) average(work, message.head);
  take_early(work);
}

void GroupMember::send_block(WorkerId to, const Block& of, const GroupHead& head) {
  const auto values = replica_group_.values(self_).subspan(of.from, of.count);
  if (!encoded(to)) return sender_.send(Kind::block, head_to(to, head), std::as_bytes(values));
  sender_.send(Kind::block, head_to(to, head), codec_->encode_block(to, of, values));
}

void GroupMember::begin_trade(Work& work, const GroupMessage& message) {
  Reader reader(message.tail);
  const auto tail = reader.get<TradeTail>();
  work.owners = reader.get_all<WorkerId>();
  work.others = reader.get_all<WorkerId>();
  const bool fits = reader.finished() && !work.owners.empty() && !work.others.empty() &&
                    rising(work.owners) && rising(work.others) && tail.own_size > 0;
  if (!fits) refuse("a trade without members");
  announce(work);
  work.weight = double(tail.other_size) / (double(tail.other_size) + double(tail.own_size));
  if (std::binary_search(work.owners.begin(), work.owners.end(), self_)) {
    work.index = index_in(work.owners, self_);
    const Block own = block(work.index, work.owners);
    if (mean_.round != tail.round || mean_.owners != work.owners.size() ||
        mean_.index != work.index) {
      refuse("a trade of a mean that this worker does not have");
    }
    work.mean = std::exchange(mean_, {}).values;
    work.parts.resize(work.others.size());
    for (uint32_t j = 0; j < work.others.size(); ++j) {
      const Block shared = overlap(own, block(j, work.others));
      if (shared.count == 0) continue;
      ++work.parts_left;
      const auto part = floats_of(work.mean).subspan(shared.from - own.from, shared.count);
      sender_.send(Kind::block_mean, head_to(work.others[j], message.head), std::as_bytes(part));
    }
  }
  take_early(work);
}

void GroupMember::take_early(Work& work) {
  for (const GroupMessage& message : std::exchange(work.early, {})) {
    message.kind == Kind::block_delta ? on_delta(work, message) : on_part(work, message);
  }
}

void GroupMember::on_part(Work& work, const GroupMessage& message) {
  const bool trade = message.head.work == GroupWork::trade;
  if (work.index == kNobody || message.kind != (trade ? Kind::block_mean : Kind::block)) {
    refuse("a block that this worker does not own");
  }
  const auto& senders = trade ? work.others : work.owners;
  const uint32_t i = index_in(senders, message.head.from);
  Block wanted = block(work.index, work.owners);
  if (trade) wanted = overlap(wanted, block(i, work.others));
  const bool is_encoded = !trade && encoded(message.head.from);
  const bool fits = wanted.count > 0 && work.parts[i].empty() &&
                    (is_encoded || message.tail.size() == wanted.count * sizeof(float));
  if (!fits) refuse("a block of a wrong size, or a repeated one");
  work.parts[i] = is_encoded ? codec_->decode_block(message.head.from, wanted, message.tail.span())
                             : message.tail;
  if (--work.parts_left == 0)
    trade ? send_trade_deltas(work, message.head) : average(work, message.head);
}

void GroupMember::on_delta(Work& work, const GroupMessage& message) {
  const uint32_t i = index_in(work.owners, message.head.from);
  const Block of = block(i, work.owners);
  const bool trade = message.head.work == GroupWork::trade;
  const bool is_encoded = trade ? codec_.has_value() : encoded(message.head.from);
  const bool fits = of.count > 0 && work.deltas[i].empty() &&
                    (is_encoded || message.tail.size() == of.count * sizeof(float));
  if (!fits) refuse("a delta of a wrong size, or a repeated one");
  if (!is_encoded) {
    work.deltas[i] = message.tail;
  } else if (trade) {
    work.deltas[i] = trade_delta(work, i, message);
  } else {
    MutableBytes delta(of.count * sizeof(float));
    codec_->unpack(message.tail.span(), {floats_in(delta.data()), of.count});
    work.deltas[i] = std::move(delta).freeze();
  }
  if (--work.deltas_left == 0) sender_.send(Kind::done, head_to(controller(), message.head));
}

// Averages the block, in order of owners, and sends each the delta from its part to the mean.
void GroupMember::average(Work& work, const GroupHead& head) {
  const size_t n = work.owners.size(), count = block(work.index, work.owners).count;
  constexpr size_t kStretch = 512;
  std::array<double, kStretch> sum;
  MutableBytes mean(count * sizeof(float));
  for (size_t at = 0; at < count; at += kStretch) {
    const size_t length = std::min(kStretch, count - at);
    std::fill_n(sum.begin(), length, 0.0);
    for (const Bytes& part : work.parts) {
      const float* from = floats_of(part).data() + at;
      for (size_t i = 0; i < length; ++i) sum[i] += from[i];
    }
    float* to = floats_in(mean.data()) + at;
    for (size_t i = 0; i < length; ++i) to[i] = static_cast<float>(sum[i] / double(n));
  }
  work.mean = std::move(mean).freeze();
  codec_ ? send_encoded_deltas(work, head) : send_deltas(work, head);
  for (const WorkerId w : work.overwritten) {
    sender_.send(Kind::block_delta, head_to(w, head), work.mean.span());
  }
  work.parts.clear();
}

void GroupMember::send_deltas(const Work& work, const GroupHead& head) {
  const auto mean = floats_of(work.mean);
  for (size_t to = 0; to < work.owners.size(); ++to) {
    const float* sent = floats_of(work.parts[to]).data();
    const auto fill = [&](std::byte* at) {
      for (size_t i = 0; i < mean.size(); ++i) floats_in(at)[i] = mean[i] - sent[i];
    };
    sender_.send(Kind::block_delta, head_to(work.owners[to], head), mean.size_bytes(), fill);
  }
}

// This worker's own delta makes the sum of all deltas zero.
void GroupMember::send_encoded_deltas(const Work& work, const GroupHead& head) {
  const auto mean = floats_of(work.mean);
  std::vector<float> delta(mean.size()), own(mean.size());
  for (size_t to = 0; to < work.owners.size(); ++to) {
    if (to == work.index) continue;
    std::copy(mean.begin(), mean.end(), delta.begin());
    vec().subtract(delta.data(), floats_of(work.parts[to]).data(), delta.size());
    const GroupHead to_it = head_to(work.owners[to], head);
    if (encoded(work.owners[to])) {
      sender_.send(Kind::block_delta, to_it, codec_->pack(delta));
    } else {
      sender_.send(Kind::block_delta, to_it, std::as_bytes(std::span<const float>(delta)));
    }
    vec().subtract(own.data(), delta.data(), own.size());
  }
  sender_.send(Kind::block_delta, head_to(self_, head), std::as_bytes(std::span<const float>(own)));
}

// Computes the delta that moves this group to the mean of both groups, and sends it to all members.
void GroupMember::send_trade_deltas(Work& work, const GroupHead& head) {
  if (codec_) return send_encoded_trade_deltas(work, head);
  const Block own = block(work.index, work.owners);
  MutableBytes change(work.mean.size());
  float* to = floats_in(change.data());
  const float* mine = floats_of(work.mean).data();
  for (uint32_t j = 0; j < work.others.size(); ++j) {
    const Block shared = overlap(own, block(j, work.others));
    const float* theirs = floats_of(work.parts[j]).data();
    for (size_t i = 0, at = shared.from - own.from; i < shared.count; ++i, ++at) {
      to[at] = static_cast<float>(work.weight * (double{theirs[i]} - mine[at]));
    }
  }
  const Bytes delta = std::move(change).freeze();
  work.parts.clear();
  for (const uint32_t w : plan_->groups[group_]) {
    sender_.send(Kind::block_delta, head_to(WorkerId{w}, head), delta.span());
  }
}

// Encodes, for each range that two owners share, the mean of the lower-numbered group minus that of
// the other.
void GroupMember::send_encoded_trade_deltas(Work& work, const GroupHead& head) {
  const Block own = block(work.index, work.owners);
  const bool low = group_ < plan_->group_of(work.others[0]);
  const float* mine = floats_of(work.mean).data();
  std::vector<float> difference;
  Writer tail;
  for (uint32_t j = 0; j < work.others.size(); ++j) {
    const Block shared = overlap(own, block(j, work.others));
    if (shared.count == 0) continue;
    const float* here = mine + (shared.from - own.from);
    const float* there = floats_of(work.parts[j]).data();
    difference.assign(low ? here : there, (low ? here : there) + shared.count);
    vec().subtract(difference.data(), low ? there : here, shared.count);
    Random draws = codec_->draws_of(mix(head.group, head.id), shared.from);
    const auto stretch = codec_->pack(difference, draws);
    tail.put_all(std::span<const std::byte>(stretch));
  }
  work.parts.clear();
  const Bytes delta = std::move(tail).take();
  for (const uint32_t w : plan_->groups[group_]) {
    sender_.send(Kind::block_delta, head_to(WorkerId{w}, head), delta.span());
  }
}

Bytes GroupMember::trade_delta(const Work& work, uint32_t owner,
                               const GroupMessage& message) const {
  const Block of = block(owner, work.owners);
  const bool low = group_ < plan_->group_of(work.others[0]);
  const auto share = static_cast<float>(low ? -work.weight : work.weight);
  MutableBytes delta(of.count * sizeof(float));
  Reader reader(message.tail);
  for (uint32_t j = 0; j < work.others.size(); ++j) {
    const Block shared = overlap(of, block(j, work.others));
    if (shared.count == 0) continue;
    float* const to = floats_in(delta.data()) + (shared.from - of.from);
    codec_->unpack(reader.get_all<std::byte>(), {to, shared.count});
    for (size_t i = 0; i < shared.count; ++i) to[i] *= share;
  }
  if (!reader.finished()) refuse("a delta of a trade with extra bytes");
  return std::move(delta).freeze();
}

void GroupMember::end(Work work, const GroupMessage& message, Outbox& out) {
  const auto values = replica_group_.values(self_);
  const bool overwritten = message.head.work == GroupWork::round && work.index == kNobody;
  for (uint32_t b = 0; b < work.owners.size(); ++b) {
    const Block of = block(b, work.owners);
    const float* delta = floats_of(work.deltas[b]).data();
    if (of.count == 0) continue;
    (overwritten ? vec().copy : vec().add)(&values[of.from], delta, of.count);
  }
  replica_group_.others_changed(self_);
  sender_.send(Kind::ended, head_to(controller(), message.head));
  if (message.head.work == GroupWork::trade || overwritten) return;
  Reader reader(message.tail);
  if (reader.get<uint32_t>() > 0) {
    mean_ = {message.head.id, work.index, work.owners.size(), std::move(work.mean)};
  }
  if (work.sequence == last_report_.sequence && replica_group_.waits(self_))
    replica_group_.release(self_, out);
}

}  // namespace hemiola
