#include "hemiola/control/relay_stream.h"

#include <algorithm>

namespace hemiola::fleet {

void RelayStream::consume(size_t bytes) {
  output_.pop(bytes);
  consumed_ += bytes;
  owes_ack_ = owes_ack_ || bytes > 0;
}

std::optional<Segment> RelayStream::next_segment(Instant now) {
  const std::string_view unacked = unacked_.bytes();
  if (sent_ == unacked.size() && is_end_sent_ == has_input_ended_ && !owes_ack_)
    return std::nullopt;
  Segment segment{.offset = acked_ + sent_,
                  .acked = consumed_ + has_output_ended(),
                  .bytes = std::string(unacked.substr(sent_, segment_bytes_))};
  if (!segment.bytes.empty()) window_.on_begun(segment.offset, now);
  sent_ += segment.bytes.size();
  segment.ends = is_end_sent_ = has_input_ended_ && sent_ == unacked.size();
  owes_ack_ = false;
  return segment;
}

void RelayStream::on_segment(const Segment& segment, Instant now) {
  if (segment.acked > acked_) {
    const size_t bytes = std::min<uint64_t>(segment.acked - acked_, unacked_.bytes().size());
    unacked_.pop(bytes);
    acked_ += bytes;
    window_.on_delivered(acked_, now);
    sent_ -= std::min(sent_, bytes);
    is_end_acked_ = segment.acked > acked_;
  }
  const uint64_t received = consumed_ + output().size(),
                 end = segment.offset + segment.bytes.size();
  if (has_peer_ended_ || segment.offset > received || end < received ||
      end - consumed_ > window_.most())
    return;
  output_.push(std::string_view(segment.bytes).substr(received - segment.offset));
  if (segment.ends) has_peer_ended_ = owes_ack_ = true;
}

void RelayStream::rewind() {
  sent_ = 0;
  owes_ack_ = true;
}

void RelayQueue::push(Segment segment) {
  auto& segments = streams_[segment.ticket];
  segments.push_back(std::move(segment));
}

Segment RelayQueue::pop() {
  auto next = streams_.upper_bound(last_ticket_);
  if (next == streams_.end()) next = streams_.begin();
  Segment segment = std::move(next->second.front());
  next->second.pop_front();
  if (next->second.empty()) streams_.erase(next);
  last_ticket_ = segment.ticket;
  return segment;
}

}  // namespace hemiola::fleet
