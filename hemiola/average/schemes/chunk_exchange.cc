#include "hemiola/average/schemes/chunk_exchange.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace hemiola {

void ChunkExchange::begin(WorkerId partner, float weight, Kind kind, Outbox& out) {
  Partner& added = partners_[partner];
  added.has_begun = true;
  added.weight = weight;
  send_next(partner, added, kind, out);
}

void ChunkExchange::send_window(Outbox& out) {
  const uint32_t window = std::min(replica_group_.chunking().window, chunks() - mixed_);
  for (auto& [id, partner] : partners_) {
    while (partner.has_begun && partner.sent.size() < window) {
      send_next(id, partner, Kind::mix, out);
    }
  }
}

void ChunkExchange::send_next(WorkerId to, Partner& partner, Kind kind, Outbox& out) {
  const auto chunk = static_cast<uint32_t>(mixed_ + partner.sent.size());
  const Bytes body = links_.message({self_, to, round_, chunk});
  out.send(replica_group_.node_of(to), kind, body);
  partner.sent.push_back(body.slice(sizeof(PeerHead), body.size() - sizeof(PeerHead)));
}

void ChunkExchange::receive(const PeerMessage& message) {
  const auto known = partners_.find(message.head.from);
  const size_t queued = known == partners_.end() ? 0 : known->second.received.size();
  if (message.head.extra != mixed_ + queued) refuse("a chunk that is out of order");
  ReceivedChunk chunk = links_.read(self_, message.head.from, message.head.extra, message.tail);
  partners_[message.head.from].received.push_back(std::move(chunk));
}

bool ChunkExchange::mix(Outbox& out) {
  const auto has_chunk = [](const auto& partner) { return !partner.second.received.empty(); };
  if (partners_.empty()) return true;
  send_window(out);
  while (mixed_ < chunks() && std::ranges::all_of(partners_, has_chunk)) {
    mix_next();
    send_window(out);
  }
  return mixed_ == chunks();
}

void ChunkExchange::mix_next() {
  struct Term {
    const float *theirs, *own;
    float weight;
  };
  std::vector<Term> terms;
  for (const auto& [id, partner] : partners_) {
    const ReceivedChunk& received = partner.received.front();
    if (LinkCopies* link = links_.of(self_, id)) {
      link->apply_received(received);
      terms.push_back({link->theirs(mixed_).data(), link->mine(mixed_).data(),
                       partner.weight * link->agreement(mixed_)});
    } else {
      terms.push_back({floats_of(received.floats).data(), floats_of(partner.sent.front()).data(),
                       partner.weight});
    }
  }
  // The terms are added in tiles, so that their sum stays in the L1 cache.
  std::array<float, 2048> change;
  const std::span<float> values = replica_group_.values(self_, mixed_);
  for (size_t from = 0; from < values.size(); from += change.size()) {
    const size_t count = std::min(change.size(), values.size() - from);
    std::fill_n(change.begin(), count, 0.0f);
    for (const Term& term : terms) {
      const float *theirs = term.theirs + from, *own = term.own + from;
      for (size_t i = 0; i < count; ++i) change[i] += term.weight * (theirs[i] - own[i]);
    }
    for (size_t i = 0; i < count; ++i) values[from + i] += change[i];
  }
  for (auto& [id, partner] : partners_) {
    partner.sent.pop_front();
    partner.received.pop_front();
  }
  ++mixed_;
}

bool ChunkExchange::waits_for(WorkerId partner) const {
  const auto known = partners_.find(partner);
  return known == partners_.end() || known->second.received.empty();
}

}  // namespace hemiola
