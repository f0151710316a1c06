#include "hemiola/core/streams.h"

namespace hemiola {

StreamHead Streams::next_head(Peer& peer) {
  peer.last_ack_sent = peer.received;
  peer.bytes_since_ack = 0;
  return {++peer.sent, peer.received};
}

uint32_t Streams::send(NodeId to, Kind kind, Writer&& writer, Outbox& out) {
  Peer& peer = peers_[to.value];
  writer.patch(0, next_head(peer));
  const Bytes body = std::move(writer).take();
  peer.unacked.push_back({peer.sent, kind, body});
  peer.unacked_bytes += body.size();
  out.send(to, kind, body);
  return peer.sent;
}

void Streams::send_all(NodeId self, size_t first, Outbox& out) {
  for (Outbox::Send& send : std::span(out.sends).subspan(first)) {
    if (send.to == self) continue;
    Peer& peer = peers_[send.to.value];
    send.stream = next_head(peer);
    peer.unacked.push_back(
        {.number = peer.sent, .kind = send.kind, .body = send.body, .envelope_head = send.stream});
    peer.unacked_bytes += send.body.size();
  }
}

bool Streams::admit(const Event& event, Outbox& out) {
  if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
    const Envelope& envelope = arrived->envelope;
    if (envelope.from.value >= peers_.size()) return false;
    if (envelope.from == envelope.to) return true;
    return envelope.kind == acked_ ? accept(envelope) : accept(envelope, envelope.stream);
  }
  const auto* up = std::get_if<PeerUp>(&event);
  if (up && up->again && up->peer.value < peers_.size()) resend_unacked(up->peer, out);
  return true;
}

void Streams::drop_acked(Peer& peer, uint32_t through) {
  if (is_after(through, peer.acked)) peer.acked = through;
  while (!peer.unacked.empty() && !is_after(peer.unacked.front().number, peer.acked)) {
    peer.unacked_bytes -= peer.unacked.front().body.size();
    peer.unacked.pop_front();
  }
}

bool Streams::accept(const Envelope& envelope) {
  Reader reader(envelope.body);
  const auto head = reader.get<StreamHead>();
  return reader.ok() && accept(envelope, head);
}

bool Streams::accept(const Envelope& envelope, StreamHead head) {
  Peer& peer = peers_[envelope.from.value];
  if (is_after(head.acked, peer.sent)) return false;
  if (envelope.kind == acked_) {
    // Messages from before this acknowledgement may have been lost and will be resent, with rows
    // that lack our updates. Until they have arrived, those updates must count as unacknowledged.
    if (head.number == peer.received) drop_acked(peer, head.acked);
    return false;
  }
  if (head.number != peer.received + 1) return false;
  peer.received = head.number;
  peer.bytes_since_ack += envelope.body.size();
  drop_acked(peer, head.acked);
  return true;
}

void Streams::acknowledge(NodeId to, bool now, Outbox& out) {
  Peer& peer = peers_[to.value];
  const uint32_t since_ack = peer.received - peer.last_ack_sent;
  if (since_ack == 0) return;
  if (!now && since_ack < kMessagesPerAck && peer.bytes_since_ack < kBytesPerAck) return;
  peer.last_ack_sent = peer.received;
  peer.bytes_since_ack = 0;
  Writer writer(sizeof(StreamHead));
  writer.put(StreamHead{peer.sent, peer.received});
  out.send(to, acked_, std::move(writer).take());
}

void Streams::resend_unacked(NodeId node, Outbox& out) {
  for (const Sent& sent : peers_[node.value].unacked) {
    // The original may have arrived, so the answer may come while the duplicate is being sent.
    Bytes body = borrows_body(sent.kind) ? Bytes::copy_of(sent.body.span()) : sent.body;
    out.sends.push_back({node, sent.kind, std::move(body), sent.envelope_head});
  }
  // Our last acknowledgement may have been lost too, so this forces a new one.
  peers_[node.value].last_ack_sent = peers_[node.value].received - 1;
  acknowledge(node, true, out);
}

}  // namespace hemiola
