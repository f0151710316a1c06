// Delivers the tables' messages reliably and in order (frame_streams.h).
//
// The messages of one event for the same receiver become the *sections* of one *frame*, which is
// sent when the event has been handled, or earlier if it grows large. A node may also send to
// itself.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/core/wire.h"
#include "hemiola/table/frame_streams.h"
#include "hemiola/table/messages.h"

namespace hemiola::table {

// Long lists of rows are cut into sections of about this size.
inline constexpr size_t kSectionBytes = size_t{1} << 20;

struct ReceivedSection {
  NodeId from;
  Section kind{};
  TableId table;
  Bytes body;
};

class Frames {
 public:
  explicit Frames(const Place& place, size_t max_message_bytes = SIZE_MAX);

  // Frames go into `out` from now until flush().
  void begin_event(Outbox& out) { out_ = &out; }
  // Starts a section. Write its body, a multiple of 4 bytes, before the next open() for that node.
  Writer& open(NodeId to, Section kind, TableId table = {}, size_t expected_bytes = 0);
  // Whether a frame to `to` has been started, so that another section costs no network message.
  bool is_open(NodeId to) const { return drafts_[to.value].writer.has_value(); }
  // Ends the frame for this node before the event does.
  void send(NodeId to);
  void flush();

  // Appends the frame's sections to received(). Returns false if the frame is malformed.
  bool receive(const Envelope& envelope);
  // Appends the sections that this node has sent to itself to received(). Returns whether
  // received() has anything.
  bool receive_own();
  std::deque<ReceivedSection>& received() { return received_; }

  void link_restored(NodeId peer) { streams_.link_restored(peer, *out_); }
  size_t unacknowledged_bytes(NodeId peer) const;

 private:
  struct SectionHead {
    uint64_t kind : 8;
    uint64_t table : 16;
    uint64_t bytes : kFrameSizeBits;
  };
  struct Draft {
    std::optional<Writer> writer;
    size_t section_at = 0;  // where the last section begins
    SectionHead section{};
  };

  static void close_section(Draft& draft);
  // Appends the frame's sections to received_.
  bool split(NodeId from, const Bytes& frame);

  const NodeId self_;
  FrameStreams streams_;
  Outbox* out_ = nullptr;
  std::vector<Draft> drafts_;    // by node
  std::vector<NodeId> touched_;  // nodes that may have a draft or be owed an acknowledgement
  std::deque<ReceivedSection> received_;
};

}  // namespace hemiola::table
