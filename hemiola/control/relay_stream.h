// One end of a link that the launcher relays. No I/O and no clock.
//
// The launcher keeps nothing, and drops what it cannot forward. Each end keeps its bytes until the
// other has passed them to its node, and sends them again when either has a new channel. So the
// nodes see the loss of the relay as a delay, and a closed link still means that a node closed it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "hemiola/control/messages.h"
#include "hemiola/core/window.h"

namespace hemiola::fleet {

class RelayStream {
 public:
  // The window also bounds what the launcher queues for a slow receiver.
  explicit RelayStream(Window window = {1 << 20, 16 << 20}, size_t segment_bytes = 32 << 10)
      : window_(window), segment_bytes_(segment_bytes) {}

  // From the node. REQUIRES: bytes.size() <= room().
  size_t room() const {
    return has_input_ended_ ? 0
                            : window_.bytes() - std::min(window_.bytes(), unacked_.bytes().size());
  }
  void write(std::string_view bytes) { unacked_.push(bytes); }
  void end_input() { has_input_ended_ = true; }

  // To the node.
  std::string_view output() const { return output_.bytes(); }
  void consume(size_t bytes);
  bool has_output_ended() const { return has_peer_ended_ && output().empty(); }

  // The caller fills in `peer` and `ticket`. A new stream has a segment even without input.
  std::optional<Segment> next_segment(Instant now);
  void on_segment(const Segment& segment, Instant now);
  // Call it when segments may have been lost, and no more will be.
  void rewind();

  bool is_done() const { return is_end_acked_ && has_output_ended() && !owes_ack_; }

 private:
  class Buffer {
   public:
    std::string_view bytes() const { return std::string_view(memory_).substr(first_); }
    void push(std::string_view more) { memory_ += more; }
    void pop(size_t count) {
      first_ += count;
      if (2 * first_ > memory_.size()) memory_.erase(0, std::exchange(first_, 0));
    }

   private:
    std::string memory_;
    size_t first_ = 0;
  };

  Window window_;
  const size_t segment_bytes_;

  uint64_t acked_ = 0;  // the offset of unacked_
  Buffer unacked_;
  size_t sent_ = 0;  // of unacked_
  bool has_input_ended_ = false, is_end_sent_ = false, is_end_acked_ = false;

  uint64_t consumed_ = 0;  // the offset of output_
  Buffer output_;
  bool has_peer_ended_ = false, owes_ack_ = true;
};

// The segments that wait at the launcher for one machine. The streams take turns: behind the
// windows of the others, a link would be silent for so long that its node seems lost.
class RelayQueue {
 public:
  void push(Segment segment);
  bool empty() const { return streams_.empty(); }
  Segment pop();  // REQUIRES: !empty()

 private:
  std::map<uint64_t, std::deque<Segment>> streams_;  // by ticket; none is empty
  uint64_t last_ticket_ = 0;
};

}  // namespace hemiola::fleet
