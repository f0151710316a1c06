#include "hemiola/average/schemes/link_copies.h"

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint64_t kLinkCodecSalt = 0x117c;

struct LinkHead {
  float scale = 1;  // for the decoded difference
  float share = 1;  // of the difference's squared norm that the message removes
};

// If a value is not finite, both are 1, so that it is passed on and the receiver notices it.
LinkHead fit_scale_and_share(std::span<const float> change, std::span<const float> decoded) {
  double dq = 0, dd = 0, qq = 0;
  for (size_t i = 0; i < change.size(); ++i) {
    const double d = change[i], q = decoded[i];
    dq += d * q;
    dd += d * d;
    qq += q * q;
  }
  if (dd == 0 || !std::isfinite(dd + qq)) return {};
  if (qq == 0 || dq <= 0) return {0, 0};
  return {static_cast<float>(dq / qq), static_cast<float>(std::min(1.0, dq / qq * (dq / dd)))};
}

// This is not inlined, so that both ends of a link run the same machine code and their copies stay
// bitwise equal.
[[gnu::noinline]] void add_scaled(std::span<float> copy, std::span<const float> decoded,
                                  float scale) {
  for (size_t i = 0; i < copy.size(); ++i) copy[i] += scale * decoded[i];
}

}  // namespace

std::unique_ptr<LinkCodecContext> make_link_codec_context(ReplicaGroup& replica_group) {
  const CodecRule& rule = replica_group.options().codec;
  if (rule == CodecRule::Kind::none || replica_group.place().nodes == 1) return nullptr;
  auto context = std::make_unique<LinkCodecContext>();
  context->codec = make_codec(rule);
  context->start = replica_group.common_start();
  context->chunking = replica_group.chunking();
  context->seed = replica_group.options().seed;
  return context;
}

LinkCopies::LinkCopies(LinkCodecContext& context, WorkerId own, WorkerId peer)
    : context_(&context),
      chunks_(context.chunking.count(context.start.size())),
      random_(mix(mix(context.seed, kLinkCodecSalt), own.value, peer.value)) {}

size_t LinkCopies::bytes_for_message(uint32_t chunk) const {
  return sizeof(LinkHead) + context_->codec->bytes_for(start_of(chunk).size());
}

void LinkCopies::encode(uint32_t chunk, std::span<const float> values, Writer& out) {
  const std::span<const float> start = start_of(chunk);
  const size_t n = values.size();
  HEMIOLA_CHECK(n == start.size());
  Chunk& copies = chunks_[chunk];
  if (copies.mine.empty()) copies.mine.assign(start.begin(), start.end());
  std::vector<float>& change = context_->change;
  std::vector<float>& decoded = context_->decoded;
  change.resize(n);
  decoded.resize(n);
  for (size_t i = 0; i < n; ++i) change[i] = values[i] - copies.mine[i];

  LinkHead head;
  const size_t head_at = out.size(), max_bytes = context_->codec->bytes_for(n);
  out.put(head);
  const std::span<std::byte> buffer(out.skip(max_bytes), max_bytes);
  const size_t used = context_->codec->encode(change, random_, buffer);
  HEMIOLA_CHECK(context_->codec->decode(buffer.first(used), decoded).empty());
  out.rewind(head_at + sizeof head + used);

  head = fit_scale_and_share(change, decoded);
  copies.my_share = head.share;
  out.patch(head_at, head);
  add_scaled(copies.mine, decoded, head.scale);
}

ReceivedChunk LinkCopies::decode(uint32_t chunk, std::span<const std::byte> message) const {
  Reader reader(message);
  const auto head = reader.get<LinkHead>();
  if (!reader.ok()) refuse("a compressed chunk without a header");
  const bool is_valid = std::isfinite(head.scale) && head.share >= 0 && head.share <= 1;
  if (!is_valid) refuse("a compressed chunk with an invalid scale or share");
  const size_t n = start_of(chunk).size();
  MutableBytes decoded(n * sizeof(float));
  const DecodeError refusal = context_->codec->decode(
      message.subspan(sizeof head), {reinterpret_cast<float*>(decoded.data()), n});
  if (!refusal.empty()) refuse("invalid values: " + std::string(refusal));
  return {chunk, std::move(decoded).freeze(), head.scale, head.share};
}

void LinkCopies::apply_received(const ReceivedChunk& received) {
  const std::span<const float> start = start_of(received.chunk);
  Chunk& copies = chunks_[received.chunk];
  if (copies.theirs.empty()) copies.theirs.assign(start.begin(), start.end());
  add_scaled(copies.theirs, floats_of(received.floats), received.scale);
  copies.their_share = received.share;
}

LinkCopies* ReplicaGroupLinks::of(WorkerId own, WorkerId peer) {
  if (!context_ || replica_group_.here(peer)) return nullptr;
  return &links_.try_emplace({own, peer}, *context_, own, peer).first->second;
}

Bytes ReplicaGroupLinks::message(const PeerHead& head) {
  const uint32_t chunk = head.extra;
  const std::span<const float> values = replica_group_.values(head.from, chunk);
  LinkCopies* copies = of(head.from, head.to);
  if (!copies) return with_floats(head, values);
  Writer body(sizeof head + copies->bytes_for_message(chunk));
  copies->encode(chunk, values, body.put(head));
  return std::move(body).take();
}

ReceivedChunk ReplicaGroupLinks::read(WorkerId own, WorkerId peer, uint32_t chunk,
                                      const Bytes& tail) {
  if (chunk >= replica_group_.chunks()) refuse("a chunk that the model does not have");
  if (const LinkCopies* copies = of(own, peer)) return copies->decode(chunk, tail.span());
  if (tail.size() != replica_group_.values(own, chunk).size_bytes()) {
    refuse("a chunk of the wrong size");
  }
  return {chunk, tail};
}

}  // namespace hemiola
