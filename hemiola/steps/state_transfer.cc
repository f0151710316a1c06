#include "hemiola/steps/state_transfer.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace hemiola::steps {
namespace {

constexpr size_t kLeastChunksInFlight = 8, kMostChunksInFlight = 256;
// A receiver tries this many of those before it.
constexpr ptrdiff_t kMostCandidates = 8;

Bytes body_with(uint32_t transfer) { return std::move(Writer().put(transfer)).take(); }

}  // namespace

void StateTransfer::give(const SendState& order, std::vector<std::span<const std::byte>> parts,
                         const std::string& note, Outbox& out) {
  giving_ = {order, std::move(parts), {}};
  uint64_t& size = giving_->size;
  for (const auto& part : giving_->parts) giving_->ends.push_back(size += part.size());
  Writer offer;
  put_fields(offer, order);
  const Bytes body = std::move(offer.put(size).put_text(note)).take();
  for (const NodeId receiver : order.to) out.send(receiver, Kind::state_offer, body);
}

std::optional<Snapshot> StateTransfer::on_message(const Envelope& message, Instant now,
                                                  Outbox& out) {
  Reader in(message.body);
  const uint32_t transfer = message.kind == Kind::state_chunk ? 0 : in.get<uint32_t>();
  const bool is_of_copy = copy_ && copy_->transfer == transfer;
  switch (message.kind) {
    case Kind::state_offer:
      on_offer(message, out);
      break;
    case Kind::state_sample_wanted: {
      Writer sample;
      std::memset(sample.put(transfer).skip(chunk_bytes_ / 4), 0, chunk_bytes_ / 4);
      out.send(message.from, Kind::state_sample, std::move(sample).take());
      break;
    }
    case Kind::state_sample:
      if (is_of_copy && !copy_->source) copy_->source = message.from;
      break;
    case Kind::state_wanted: {
      Request& request = requests_[message.from];
      request = {transfer, in.get<uint64_t>(), request.transfer == transfer ? request.sent : 0};
      break;
    }
    case Kind::state_chunk:
      on_chunk(message, now);
      break;
    case Kind::state_complete:
      on_complete(out);
      break;
    default:  // Kind::state_released
      if (is_of_copy) copy_.reset();
  }
  ask_for_more(now, out);
  serve_requests(out);
  const bool has_advanced = message.kind == Kind::state_offer || message.kind == Kind::state_chunk;
  if (!has_advanced || is_receiving()) return std::nullopt;
  out.send(copy_->donor, Kind::state_complete, body_with(copy_->transfer));
  return Snapshot{Bytes(copy_->state, 0, copy_->size), copy_->note};
}

void StateTransfer::on_offer(const Envelope& message, Outbox& out) {
  Reader in(message.body);
  SendState order;
  get_fields(in, order);
  copy_ = {order.transfer,
           message.from,
           in.get<uint64_t>(),
           in.get_text(),
           {kLeastChunksInFlight * chunk_bytes_, kMostChunksInFlight * chunk_bytes_}};
  const auto own = std::ranges::find(order.to, self_);
  require_well_formed(in.finished() && own != order.to.end());
  copy_->state = std::make_shared_for_overwrite<std::byte[]>(copy_->size);
  if (own == order.to.begin() || copy_->size <= chunk_bytes_ ||
      sabotage_ == Sabotage::copies_state_to_each) {
    copy_->source = message.from;
    return;
  }
  const Bytes body = body_with(order.transfer);
  out.send(message.from, Kind::state_sample_wanted, body);
  for (auto other = own - std::min(own - order.to.begin(), kMostCandidates); other != own; ++other)
    out.send(*other, Kind::state_sample_wanted, body);
}

void StateTransfer::on_chunk(const Envelope& message, Instant now) {
  const Bytes& chunk = message.body;
  require_well_formed(copy_ && message.from == copy_->source && !chunk.empty() &&
                      chunk.size() <= copy_->size - copy_->received);
  std::memcpy(copy_->state.get() + copy_->received, chunk.data(), chunk.size());
  copy_->received += chunk.size();
  copy_->window.on_delivered(copy_->received, now);
}

void StateTransfer::on_complete(Outbox& out) {
  require_well_formed(giving_.has_value());
  const SendState& order = giving_->order;
  if (++giving_->complete < order.to.size()) return;
  for (const NodeId receiver : order.to)
    out.send(receiver, Kind::state_released, body_with(order.transfer));
  giving_.reset();
}

void StateTransfer::ask_for_more(Instant now, Outbox& out) {
  if (!copy_ || !copy_->source) return;
  const size_t chunks = (copy_->received + copy_->window.bytes()) / chunk_bytes_;
  const uint64_t wanted = std::min(copy_->size, chunks * chunk_bytes_);
  if (wanted <= copy_->wanted) return;
  copy_->window.on_begun(std::exchange(copy_->wanted, wanted), now);
  out.send(*copy_->source, Kind::state_wanted,
           std::move(Writer().put(copy_->transfer).put(wanted)).take());
}

// A request may overtake the offer, and then waits for it.
void StateTransfer::serve_requests(Outbox& out) {
  for (auto& [node, request] : requests_) {
    const bool gives = giving_ && giving_->order.transfer == request.transfer;
    if (!gives && !(copy_ && copy_->transfer == request.transfer)) continue;
    const size_t available = gives ? giving_->size : copy_->received;
    for (const size_t end = std::min(request.wanted, available); request.sent < end;) {
      const size_t count = std::min(chunk_bytes_, end - request.sent);
      out.send(node, Kind::state_chunk,
               gives ? read_parts(request.sent, count) : Bytes(copy_->state, request.sent, count));
      request.sent += count;
    }
  }
}

Bytes StateTransfer::read_parts(size_t offset, size_t count) const {
  MutableBytes chunk(count);
  const std::vector<size_t>& ends = giving_->ends;
  for (size_t filled = 0; filled < count;) {
    const auto end = std::ranges::upper_bound(ends, offset + filled);
    const auto rest =
        giving_->parts[static_cast<size_t>(end - ends.begin())].last(*end - offset - filled);
    const size_t length = std::min(rest.size(), count - filled);
    std::memcpy(chunk.data() + filled, rest.data(), length);
    filled += length;
  }
  return std::move(chunk).freeze();
}

}  // namespace hemiola::steps
