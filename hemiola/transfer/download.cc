#include "hemiola/transfer/download.h"

namespace hemiola::transfer {
namespace {

constexpr size_t kLeastChunksInFlight = 8, kMostChunksInFlight = 256;
// For one chunk, which takes that long at 70 kbit/s. The relay's disk may hang.
constexpr Duration kLongestWaitForRelay = seconds(30);

}  // namespace

Download::Download(NodeId self, uint64_t number, const Fetch& fetch, size_t chunk_bytes)
    : wanted(fetch.wanted),
      self_(self),
      number_(number),
      into_(fetch.into),
      chunk_bytes_(chunk_bytes),
      window_(kLeastChunksInFlight * chunk_bytes, kMostChunksInFlight * chunk_bytes),
      taken_(fetch.offset),
      received_(fetch.offset),
      asked_(fetch.offset) {
  window_.on_delivered(received_, {});
}

bool Download::is_complete() const {
  return listing_ && (into_ == Fetch::Into::listing || received_ >= size_);
}

std::optional<Instant> Download::deadline() const {
  if (!source_ || asked_ == received_ || is_holder(*source_)) return std::nullopt;
  return waits_since_ + kLongestWaitForRelay;
}

bool Download::can_continue(const Fetch& fetch) const {
  return fetch.into == into_ && into_ != Fetch::Into::listing && fetch.wanted.id == wanted.id &&
         (into_ == Fetch::Into::memory || fetch.offset == taken_);
}

std::vector<Bytes> Download::take_chunks() {
  taken_ = received_;
  return std::exchange(chunks_, {});
}

void Download::find_source(Outbox& out) const {
  if (source_ || is_complete()) return;
  for (const NodeId holder : wanted.holders) ask_for_listing(holder, out);
  for (const Member& relay : wanted.relays) {
    if (!is_holder(relay.node)) ask_for_listing(relay.node, out);
  }
}

uint64_t Download::bytes_required_of(NodeId source) const {
  return listing_ && (source > self_ || received_ > 0) ? received_ + 1 : 0;
}

void Download::ask_for_listing(NodeId node, Outbox& out) const {
  const bool is_relay = has_race() && std::ranges::count(wanted.relays, node, &Member::node) > 0;
  if ((!is_holder(node) && !is_relay) || node == kCurrentLeader) return;
  out.send(node, Kind::ask_snapshot,
           encode(Request{.download = number_,
                          .name = wanted.name,
                          .id = wanted.id,
                          .offset = bytes_required_of(node),
                          .waits_before = is_holder(node) ? wanted.waits_before : kWaitsForEver,
                          .is_race = has_race()}));
}

void Download::on_answer(NodeId from, Answer answer, Outbox& out) {
  if (!answer.listing) return give_up_on(from, std::move(answer.refusal), out);
  if (source_) return;
  const bool is_first = !listing_;
  try {
    if (is_first || listing_->id != answer.listing->id) begin(std::move(*answer.listing));
  } catch (const std::bad_alloc&) {
    return give_up_on(from, "this node lacks the memory for `" + wanted.name + "`", out);
  }
  if (has_race() && is_first) return find_source(out);
  const bool is_of_this_race = !answer.padding.empty() && answer.offset == bytes_required_of(from);
  if (has_race() && !is_of_this_race) return;
  source_ = from;
  asked_ = received_;
  next_race_ = has_race() && is_holder(from) ? offset_of_next_race() : size_;
}

// Nodes race at different offsets, because two that both stop for a race do not get ahead.
uint64_t Download::offset_of_next_race() const {
  const auto rank = static_cast<uint64_t>(std::ranges::count_if(
      wanted.relays, [&](const Member& relay) { return relay.node < self_; }));
  const uint64_t offset = 2 * received_ + (kLeastChunksInFlight + 2 * rank) * chunk_bytes_;
  return offset < size_ / 2 ? offset : size_;
}

void Download::begin(Snapshot listing) {
  if (into_ == Fetch::Into::memory) memory_ = allocate_for_snapshot(listing.size());
  listing_ = std::move(listing);
  size_ = listing_->size();
  if (into_ != Fetch::Into::memory) return;
  taken_ = received_ = 0;
  uint64_t offset = 0;
  for (Part& part : listing_->parts) {
    part.pieces = {Bytes(memory_, offset, part.size)};
    offset += part.size;
  }
}

void Download::on_range(NodeId from, uint64_t offset, const Bytes& bytes, Instant now) {
  if (source_ != from || offset != received_ || bytes.size() > asked_ - received_) return;
  received_ += bytes.size();
  waits_since_ = now;
  window_.on_delivered(received_, now);
  if (into_ == Fetch::Into::chunks) return chunks_.push_back(bytes);
  std::ranges::copy(bytes.span(), memory_.get() + offset);
  taken_ = received_;
}

void Download::ask_for_ranges(Instant now, Outbox& out) {
  if (asked_ == received_) waits_since_ = now;
  if (source_ && !is_complete() && received_ >= next_race_) change_source(out);
  while (source_ && !is_complete() && asked_ < next_race_ &&
         asked_ + chunk_bytes_ <= taken_ + window_.bytes()) {
    const auto size = static_cast<uint32_t>(std::min<uint64_t>(chunk_bytes_, size_ - asked_));
    out.send(*source_, Kind::ask_snapshot,
             encode(Request{number_, wanted.name, listing_->id, asked_, size}));
    window_.on_begun(asked_, now);
    asked_ += size;
  }
}

// Requests and answers may have been lost without a PeerLost.
void Download::on_link_up(NodeId peer, Outbox& out) {
  if (source_ == peer) return change_source(out);
  if (!source_ && !is_complete()) ask_for_listing(peer, out);
}

void Download::on_link_lost(NodeId peer, Outbox& out) {
  if (source_ == peer) change_source(out);
}

void Download::change_source(Outbox& out) {
  source_.reset();
  find_source(out);
}

void Download::give_up_on(NodeId node, std::string why, Outbox& out) {
  if (std::erase(wanted.holders, node) > 0) failure_ = std::move(why);
  std::erase_if(wanted.relays, [&](const Member& relay) { return relay.node == node; });
  on_link_lost(node, out);
}

void Download::give_up_on_stalled_relay(Instant now, Outbox& out) {
  if (const auto due = deadline(); due && now >= *due) give_up_on(*source_, {}, out);
}

}  // namespace hemiola::transfer
