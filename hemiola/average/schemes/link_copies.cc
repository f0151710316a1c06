#include "hemiola/average/schemes/link_copies.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

constexpr uint64_t kCodecDraws = 0x117c;

struct LinkHead {
  float scale = 1;  // for the decoded difference
  float share = 1;  // of the difference's squared norm that the message removes
};

// Passes values that are not finite on as they are, so that the receiver notices them.
LinkHead fit_of(std::span<const float> change, std::span<const float> decoded) {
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

// Both ends run the same machine code, so that their copies stay bitwise equal.
[[gnu::noinline]] void add_scaled(std::span<float> copy, std::span<const float> decoded,
                                  float scale) {
  for (size_t i = 0; i < copy.size(); ++i) copy[i] += scale * decoded[i];
}

}  // namespace

std::unique_ptr<LinkBasis> link_basis(ReplicaGroup& replica_group) {
  const CodecRule& rule = replica_group.options().codec;
  if (rule == CodecRule::Kind::none || replica_group.place().nodes == 1) return nullptr;
  auto basis = std::make_unique<LinkBasis>();
  basis->codec = make_codec(rule);
  const auto start = replica_group.common_start();
  basis->start.assign(start.begin(), start.end());
  basis->seed = replica_group.options().seed;
  return basis;
}

LinkCopies::LinkCopies(LinkBasis& basis, WorkerId own, WorkerId peer)
    : basis_(&basis), random_(mix(mix(basis.seed, kCodecDraws), own.value, peer.value)) {}

size_t LinkCopies::bytes_for_message() const {
  return sizeof(LinkHead) + basis_->codec->bytes_for(basis_->start.size());
}

void LinkCopies::encode(std::span<const float> values, Writer& out) {
  const size_t n = values.size();
  HEMIOLA_CHECK(n == basis_->start.size());
  if (mine_.empty()) mine_ = basis_->start;
  std::vector<float>& change = basis_->change;
  std::vector<float>& decoded = basis_->decoded;
  change.resize(n);
  decoded.resize(n);
  for (size_t i = 0; i < n; ++i) change[i] = values[i] - mine_[i];

  LinkHead head;
  const size_t head_at = out.size(), most = basis_->codec->bytes_for(n);
  out.put(head);
  const std::span<std::byte> room(out.skip(most), most);
  const size_t used = basis_->codec->encode(change, memory_, random_, room);
  HEMIOLA_CHECK(basis_->codec->decode(room.first(used), decoded).empty());
  out.rewind(head_at + sizeof head + used);

  head = fit_of(change, decoded);
  my_share_ = head.share;
  out.patch(head_at, head);
  add_scaled(mine_, decoded, head.scale);
}

Refusal LinkCopies::hold(std::span<const std::byte> message) {
  Reader reader(message);
  const auto head = reader.get<LinkHead>();
  if (!reader.ok()) return "a message of a link without a head";
  const bool fits = std::isfinite(head.scale) && head.share >= 0 && head.share <= 1;
  if (!fits) return "a message of a link with an invalid scale or share";
  Held held{std::vector<float>(basis_->start.size()), head.scale, head.share};
  const Refusal refusal = basis_->codec->decode(message.subspan(sizeof head), held.decoded);
  if (refusal.empty()) held_.push_back(std::move(held));
  return refusal;
}

void LinkCopies::take() {
  HEMIOLA_CHECK(!held_.empty());
  if (theirs_.empty()) theirs_ = basis_->start;
  add_scaled(theirs_, held_[0].decoded, held_[0].scale);
  their_share_ = held_[0].share;
  held_.erase(held_.begin());
}

LinkCopies* ReplicaGroupLinks::of(WorkerId own, WorkerId peer) {
  if (!basis_ || replica_group_.here(peer)) return nullptr;
  return &links_.try_emplace({own, peer}, *basis_, own, peer).first->second;
}

Bytes ReplicaGroupLinks::message(const PeerHead& head) {
  LinkCopies* copies = of(head.from, head.to);
  if (!copies) return with_floats(head, replica_group_.values(head.from));
  Writer body(sizeof head + copies->bytes_for_message());
  copies->encode(replica_group_.values(head.from), body.put(head));
  return std::move(body).take();
}

LinkCopies* ReplicaGroupLinks::hold(WorkerId own, WorkerId peer, const Bytes& tail) {
  LinkCopies* copies = of(own, peer);
  if (!copies && tail.size() != replica_group_.values() * sizeof(float))
    refuse("values of another size");
  const Refusal refusal = copies ? copies->hold(tail.span()) : Refusal();
  if (!refusal.empty()) refuse("invalid values: " + std::string(refusal));
  return copies;
}

}  // namespace hemiola
