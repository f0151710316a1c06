#include "hemiola/average/schemes/reduction.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr size_t kCacheLineFloats = 16;

const float* payload_floats(const Bytes& body) {
  return reinterpret_cast<const float*>(body.data() + sizeof(ChunkHead));
}

std::span<const std::byte> payload_bytes(const Bytes& body) {
  return body.span().subspan(sizeof(ChunkHead));
}

double weight_of(const Bytes& body) {
  ChunkHead head;
  if (!body.empty()) std::memcpy(&head, body.data(), sizeof head);
  return head.weight;
}

// Adds up the parts in their order, multiplies the sum by `scale`, and writes the result to both
// `mean` and `mean_copy`. `mean_copy` may be one of the parts.
void write_mean(std::span<const float* const> parts, float scale, float* mean, float* mean_copy,
                size_t n) {
  if (parts.size() == 1) {
    for (size_t i = 0; i < n; ++i) mean[i] = parts[0][i] * scale;
    if (mean_copy != parts[0] || scale != 1) vec().copy(mean_copy, mean, n);
    return;
  }
  // More than two parts are added in short tiles, so that the partial sum stays in the cache.
  constexpr size_t kTile = 1024;
  float sum[kTile];
  const VecKernels& kernels = vec();
  for (size_t at = 0; at < n; at += kTile) {
    const size_t count = std::min(kTile, n - at);
    const float* so_far = parts[0] + at;
    if (parts.size() > 2) {
      kernels.copy(sum, so_far, count);
      for (size_t p = 1; p + 1 < parts.size(); ++p) kernels.add(sum, parts[p] + at, count);
      so_far = sum;
    }
    kernels.add_and_scale(mean + at, mean_copy + at, so_far, parts.back() + at, scale, count);
  }
}

// In a large job a short vector has fewer owners than there are nodes, so that the number of
// messages does not grow with n². That is possible only if all nodes begin a round of their own
// accord.
uint32_t blocks_to_use(uint32_t blocks, uint32_t nodes, uint32_t lane, size_t floats,
                       size_t chunk_floats) {
  constexpr uint32_t kSmallJob = 8;
  const size_t shortest_block = std::max(chunk_floats / 16, kCacheLineFloats);
  if (nodes <= kSmallJob || lane == kLaneOfRounds) return blocks;
  return static_cast<uint32_t>(std::clamp<size_t>(floats / shortest_block, 1, blocks));
}

}  // namespace

Reduction::Reduction(const Place& place, uint32_t lane, size_t floats, const Codec* codec,
                     uint64_t seed, size_t chunk_floats, std::span<const uint64_t> machine_ids)
    : place_(place),
      lane_(lane),
      machines_(place.nodes, machine_ids),
      used_blocks_(
          blocks_to_use(machines_.pieces_for_all(), place.nodes, lane, floats, chunk_floats)),
      is_short_(!machines_.has_shared_machine() && used_blocks_ == place.nodes &&
                (floats < place.nodes ||
                 (floats <= chunk_floats &&
                  (codec ? floats <= kMaxShortEncodedFloats
                         : floats * (std::max(place.nodes, 2u) - 1) <= kMaxShortFloats)))),
      window_(std::max<size_t>(
          1, kWindowBytes / (codec ? codec->bytes_for(kChunk) : kChunk * sizeof(float)))),
      codec_(is_short_ ? nullptr : codec),
      seed_(mix(seed, lane, place.self.value)),
      blocks_(machines_.pieces_for_all()) {
  HEMIOLA_CHECK(machine_ids.empty() || (lane != kLaneOfRounds && !codec));
  const auto add = [&](uint32_t block, size_t from, size_t count) {
    Chunk& chunk = chunks_.emplace_back(Chunk{block, from, count, {}});
    if (codec_ && codec_->biased()) chunk.feedback.emplace(*codec_);
  };
  if (is_short_) {
    add(0, 0, floats);
    for (Block& block : blocks_) block.end = 1;
  } else {
    // In kLaneOfRounds no block may be empty, because its owner would not learn that a round began.
    const size_t align = floats / used_blocks_ >= kCacheLineFloats ? kCacheLineFloats : 1;
    const auto begin_of = [&](size_t block) {
      return block == used_blocks_ ? floats : block * floats / used_blocks_ / align * align;
    };
    for (uint32_t block = 0; block < used_blocks_; ++block) {
      blocks_[block].first = static_cast<uint32_t>(chunks_.size());
      const size_t end = begin_of(block + 1);
      for (size_t at = begin_of(block); at < end; at += chunk_floats) {
        add(block, at, std::min(chunk_floats, end - at));
      }
      blocks_[block].end = static_cast<uint32_t>(chunks_.size());
    }
  }
  ended_.resize(chunks_.size());
}

bool Reduction::begin(std::span<float> values, double weight, Outbox& out) {
  HEMIOLA_CHECK(!busy_);
  busy_ = true;
  values_ = values;
  own_weight_ = weight;
  open_chunks_ = chunks_.size();
  std::fill(ended_.begin(), ended_.end(), false);
  send_parts(out);
  Round& round = rounds_[round_];
  bool is_complete = false;
  for (uint32_t p = 0; p < chunks_.size(); ++p) {
    if (!adds_up(chunks_[p])) continue;
    Gathered& gathered = round[p];
    gathered.parts.resize(place_.nodes);
    is_complete = count_part(p, gathered, out);
  }
  return is_complete;
}

// The codec's random numbers depend only on the round and the chunk, and so not on timing.
Bytes Reduction::make_message(const ChunkHead& head, std::span<const float> floats) {
  const size_t max_bytes = codec_ ? codec_->bytes_for(floats.size()) : floats.size_bytes();
  MutableBytes body(sizeof head + (floats.empty() ? 0 : max_bytes));
  std::memcpy(body.data(), &head, sizeof head);
  if (floats.empty()) return std::move(body).freeze();
  const std::span<std::byte> payload = body.span().subspan(sizeof head);
  size_t used = max_bytes;
  if (codec_) {
    Chunk& chunk = chunks_[head.chunk];
    Random random(mix(seed_, head.round, head.chunk));
    used = chunk.feedback ? chunk.feedback->encode(floats, random, payload)
                          : codec_->encode(floats, random, payload);
  } else {
    std::memcpy(payload.data(), floats.data(), max_bytes);
  }
  return std::move(body).freeze(sizeof head + used);
}

void Reduction::send_parts(Outbox& out) {
  // Each node sends to its successor first, so that they do not all start with node 0.
  for (uint32_t step = 1; step <= blocks_.size(); ++step) {
    const auto block = static_cast<uint32_t>((place_.self.value + step) % blocks_.size());
    blocks_[block].next = blocks_[block].first;
    for (size_t i = 0; i < window_; ++i) send_next_part(block, out);
  }
}

void Reduction::send_next_part(uint32_t block, Outbox& out) {
  if (gathers(block) || blocks_[block].next == blocks_[block].end) return;
  const uint32_t p = blocks_[block].next++;
  const NodeId to = machines_.parent(place_.self, block);
  const size_t count = own_weight_ == 0 ? 0 : chunks_[p].count;
  const ChunkHead head{lane_, round_, p, 0, own_weight_};
  out.send(to, Kind::chunk_part, make_message(head, {&values_[chunks_[p].from], count}));
}

bool Reduction::fits(const Chunk& chunk, const Bytes& body, double weight) const {
  if (!std::isfinite(weight) || weight < 0) return false;
  const size_t size = payload_bytes(body).size();
  if (weight == 0) return size == 0;
  return codec_ ? size <= codec_->bytes_for(chunk.count) : size == chunk.count * sizeof(float);
}

bool Reduction::expects_part(const Chunk& chunk, NodeId from) const {
  return from != place_.self && (is_short_ || machines_.parent(from, chunk.block) == place_.self);
}

bool Reduction::on_message(const Envelope& message, Outbox& out) {
  Reader reader(message.body);
  const auto head = reader.get<ChunkHead>();
  if (!reader.ok() || head.chunk >= chunks_.size() || message.from.value >= place_.nodes ||
      place_.leaves()) {
    refuse("an invalid chunk of a mean");
  }
  const Chunk& chunk = chunks_[head.chunk];
  if (!fits(chunk, message.body, head.weight)) {
    refuse("a chunk of a mean with a wrong size or weight");
  }
  if (message.kind == Kind::chunk_mean) return take_mean(message, head, out);
  const bool is_open =
      head.round == round_ ? !(busy_ && ended_[head.chunk]) : head.round == round_ + 1;
  if (!expects_part(chunk, message.from) || !is_open) {
    refuse("an unexpected contribution to a mean");
  }
  Gathered& gathered = rounds_[head.round][head.chunk];
  gathered.parts.resize(place_.nodes);
  Bytes& part = gathered.parts[message.from.value];
  if (!part.empty()) refuse("a duplicate contribution from a node");
  part = message.body;
  return count_part(head.chunk, gathered, out);
}

bool Reduction::take_mean(const Envelope& message, const ChunkHead& head, Outbox& out) {
  const Chunk& chunk = chunks_[head.chunk];
  const bool is_parent = !owns(chunk) && message.from == machines_.parent(place_.self, chunk.block);
  if (!is_parent || head.weight == 0 || head.round != round_ || !busy_ || ended_[head.chunk]) {
    refuse("an unexpected mean");
  }
  copy_or_add(message.body, true, values_.subspan(chunk.from, chunk.count));
  ended_[head.chunk] = true;
  weight_ = head.weight;
  machines_.pass_on_mean(place_.self, chunk.block, message.body, out);
  send_next_part(chunk.block, out);
  return end_chunk();
}

void Reduction::copy_or_add(const Bytes& body, bool first, std::span<float> sum) const {
  if (codec_) {
    const auto message = payload_bytes(body);
    const DecodeError refusal =
        first ? codec_->decode(message, sum) : codec_->decode_add(message, 1, sum);
    if (!refusal.empty()) refuse(refusal);
    return;
  }
  (first ? vec().copy : vec().add)(sum.data(), payload_floats(body), sum.size());
}

bool Reduction::count_part(uint32_t p, Gathered& gathered, Outbox& out) {
  const size_t from_other_machines = owns(chunks_[p]) ? machines_.count() - 1 : 0;
  return ++gathered.present == machines_.nodes_with(place_.self).size() + from_other_machines &&
         add_up(p, gathered, out);
}

bool Reduction::add_up(uint32_t p, Gathered& gathered, Outbox& out) {
  const Chunk& chunk = chunks_[p];
  ChunkHead head{lane_, round_, p, 0, 0};
  for (uint32_t node = 0; node < place_.nodes; ++node) {
    const bool own = node == place_.self.value;
    head.weight += own ? own_weight_ : weight_of(gathered.parts[node]);
  }
  if (!owns(chunk)) {
    out.send(machines_.owner(chunk.block), Kind::chunk_part,
             head.weight > 0 ? mean(head, gathered, own_weight_) : make_message(head, {}));
    gathered.parts.clear();
    return false;
  }
  // If all weights are 0, all nodes still hold the initial values, so this node's values are the
  // mean.
  const double own = head.weight == 0 ? 1 : own_weight_;
  if (head.weight == 0) head.weight = own;
  weight_ = head.weight;
  const Bytes mean_message = codec_ ? encoded_mean(head, gathered, own) : mean(head, gathered, own);
  gathered.parts.clear();
  if (!is_short_) machines_.pass_on_mean(place_.self, chunk.block, mean_message, out);
  ended_[p] = true;
  return end_chunk();
}

Bytes Reduction::mean(const ChunkHead& head, const Gathered& gathered, double own_weight) {
  const Chunk& chunk = chunks_[head.chunk];
  float* own = &values_[chunk.from];
  std::vector<const float*> parts;
  std::vector<double> weights;
  for (uint32_t node = 0; node < place_.nodes; ++node) {
    const bool is_own = node == place_.self.value;
    const double weight = is_own ? own_weight : weight_of(gathered.parts[node]);
    if (weight == 0) continue;
    if (combines_means_) weights.push_back(weight);
    parts.push_back(is_own ? own : payload_floats(gathered.parts[node]));
  }
  MutableBytes body(sizeof head + chunk.count * sizeof(float));
  std::memcpy(body.data(), &head, sizeof head);
  auto* mean = reinterpret_cast<float*>(body.data() + sizeof head);
  if (!owns(chunk)) sum_.resize(chunk.count);
  float* copy = owns(chunk) ? own : sum_.data();
  if (combines_means_) {
    for (size_t i = 0; i < chunk.count; ++i) {
      double sum = 0;
      for (size_t p = 0; p < parts.size(); ++p) sum += weights[p] * parts[p][i];
      mean[i] = copy[i] = static_cast<float>(sum / head.weight);
    }
  } else {
    write_mean(parts, owns(chunk) ? static_cast<float>(1 / head.weight) : 1, mean, copy,
               chunk.count);
  }
  return std::move(body).freeze();
}

Bytes Reduction::encoded_mean(const ChunkHead& head, const Gathered& gathered, double own_weight) {
  const Chunk& chunk = chunks_[head.chunk];
  const std::span<float> own = values_.subspan(chunk.from, chunk.count);
  sum_.resize(chunk.count);
  bool first = true;
  for (uint32_t node = 0; node < place_.nodes; ++node) {
    const bool is_own = node == place_.self.value;
    if ((is_own ? own_weight : weight_of(gathered.parts[node])) == 0) continue;
    if (is_own) {
      (first ? vec().copy : vec().add)(sum_.data(), own.data(), own.size());
    } else {
      copy_or_add(gathered.parts[node], first, sum_);
    }
    first = false;
  }
  const auto scale = static_cast<float>(1 / head.weight);
  for (float& value : sum_) value *= scale;
  Bytes mean_message = make_message(head, sum_);
  copy_or_add(mean_message, true, own);
  return mean_message;
}

bool Reduction::end_chunk() {
  if (--open_chunks_ > 0) return false;
  rounds_.erase(round_);
  ++round_;
  busy_ = false;
  return true;
}

void Reduction::state(StateFields& fields) {
  HEMIOLA_CHECK(!busy_);
  uint64_t round = round_;
  fields.number("round", round);
  round_ = static_cast<uint32_t>(round);
  for (size_t p = 0; p < chunks_.size() && codec_; ++p) {
    if (chunks_[p].feedback) chunks_[p].feedback->state(fmt::format("piece.{}", p), fields);
  }
}

bool Reduction::drain_residual(std::span<float> sum) {
  if (!codec_ || !codec_->biased()) return false;
  for (uint32_t p = 0; p < chunks_.size(); ++p) {
    Chunk& chunk = chunks_[p];
    const bool own = owns(chunk);
    const bool under_way = busy_ && (own ? ended_[p] : p < blocks_[chunk.block].next);
    const bool encoded = under_way && (own || own_weight_ > 0);
    chunk.feedback->drain_residual(sum.subspan(chunk.from, chunk.count),
                                   own ? static_cast<float>(weight_) : 1.0f, encoded);
  }
  return true;
}

std::optional<NodeId> Reduction::waits_for() const {
  if (!busy_) return std::nullopt;
  const Round& round = rounds_.at(round_);
  for (const auto& [p, gathered] : round) {
    for (uint32_t node = 0; node < gathered.parts.size(); ++node) {
      if (expects_part(chunks_[p], NodeId{node}) && gathered.parts[node].empty())
        return NodeId{node};
    }
  }
  for (size_t p = 0; p < chunks_.size(); ++p) {
    if (!ended_[p]) return machines_.parent(place_.self, chunks_[p].block);
  }
  return std::nullopt;
}

}  // namespace hemiola
