#include "hemiola/table/frame_streams.h"

#include <algorithm>

namespace hemiola::table {
namespace {

constexpr size_t kChunksInFlight = 4;

struct FrameChunkHead {
  StreamHead stream;
  uint64_t rest = 0;  // the frame's bytes in this chunk and in later ones
};

}  // namespace

void FrameStreams::send(NodeId to, Writer&& frame, Outbox& out) {
  if (frame.size() <= max_message_bytes_ && !queues_.contains(to)) {
    streams_.send(to, Kind::table_frame, std::move(frame), out);
    return;
  }
  Queue& queue = queues_[to];
  queue.bytes += frame.size();
  queue.frames.push_back(std::move(frame).take());
}

void FrameStreams::flush(NodeId peer, Outbox& out) {
  if (const auto found = queues_.find(peer); found != queues_.end()) {
    Queue& queue = found->second;
    while (!queue.frames.empty() && may_send_chunk(peer)) send_chunk(peer, queue, out);
    if (queue.frames.empty()) queues_.erase(found);
  }
  streams_.acknowledge(peer, awaits_ack_ == peer, out);
  if (awaits_ack_ == peer) awaits_ack_.reset();
}

// Only chunks are acknowledged at once, so waiting after any other message might take forever.
bool FrameStreams::may_send_chunk(NodeId to) {
  return streams_.unacked_bytes(to) < kChunksInFlight * max_message_bytes_ ||
         streams_.unacked(to).back().kind != Kind::table_chunk;
}

void FrameStreams::send_chunk(NodeId to, Queue& queue, Outbox& out) {
  Bytes& rest = queue.frames.front();
  const size_t size = std::min(rest.size(), max_message_bytes_ - sizeof(FrameChunkHead));
  Writer chunk(sizeof(FrameChunkHead) + size);
  std::memcpy(chunk.put(FrameChunkHead{{}, rest.size()}).skip(size), rest.data(), size);
  streams_.send(to, Kind::table_chunk, std::move(chunk), out);
  queue.bytes -= size;
  rest = rest.slice(size, rest.size() - size);
  if (rest.empty()) queue.frames.pop_front();
}

std::optional<Bytes> FrameStreams::receive(const Envelope& envelope) {
  if (envelope.body.size() < sizeof(StreamHead)) return std::nullopt;
  if (!streams_.accept(envelope)) return Bytes();
  if (envelope.kind != Kind::table_chunk) return envelope.body;
  awaits_ack_ = envelope.from;
  return receive_chunk(envelope.from, Reader(envelope.body));
}

std::optional<Bytes> FrameStreams::receive_chunk(NodeId from, Reader chunk) {
  const uint64_t rest = chunk.get<FrameChunkHead>().rest;
  const size_t size = chunk.left();
  if (size == 0 || size > rest || rest >> kFrameSizeBits != 0) return std::nullopt;
  if (!partial_frames_.contains(from))
    partial_frames_.emplace(from, PartialFrame{MutableBytes(rest), rest});
  PartialFrame& frame = partial_frames_.at(from);
  if (rest != frame.missing) return std::nullopt;
  std::memcpy(frame.bytes.span().last(rest).data(), chunk.skip(size), size);
  frame.missing -= size;
  if (frame.missing > 0) return Bytes();
  return std::move(partial_frames_.extract(from).mapped().bytes).freeze();
}

size_t FrameStreams::unacknowledged_bytes(NodeId peer) const {
  const auto queue = queues_.find(peer);
  return streams_.unacked_bytes(peer) + (queue == queues_.end() ? 0 : queue->second.bytes);
}

}  // namespace hemiola::table
