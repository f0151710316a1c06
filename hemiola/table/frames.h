// Packs the messages of the parameter tables (matrices whose rows are distributed over the nodes)
// into frames, and delivers them reliably and in order.
//
// One event of a node's event loop often produces several messages for the same receiver, such as
// updates to two tables, a request for rows, and a report of how many steps this node's workers
// have completed. They become the *sections* of one *frame*, a single network message that is sent
// when the event has been handled, or earlier if it grows large. Frames are numbered, acknowledged
// and resent if necessary (core/streams.h), so the rest of the tables' code need not deal with
// broken connections. A node may also send to itself.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/core/streams.h"
#include "hemiola/core/wire.h"
#include "hemiola/table/messages.h"

namespace hemiola::table {

// Long lists of rows are cut into sections of about this size.
inline constexpr size_t kSectionBytes = size_t{1} << 20;

struct ReceivedSection {
  NodeId from;
  Section kind{};  // the type of the message
  TableId table;
  Bytes body;
};

class Frames {
 public:
  // `place` gives this node's rank and the number of nodes.
  explicit Frames(const Place& place);

  // `out` is the list of messages that the event loop sends after the current event. Frames go into
  // it from now until flush().
  void begin_event(Outbox& out) { out_ = &out; }
  // Starts a section, that is, one message of type `kind` about `table`. Write its body, a multiple
  // of 4 bytes, to the returned Writer before the next open() for that node. `expected_bytes` is an
  // estimate of the body's size.
  Writer& open(NodeId to, Section kind, TableId table = {}, size_t expected_bytes = 0);
  // Whether a frame to `to` has been started, so that another section costs no network message.
  bool is_open(NodeId to) const { return drafts_[to.value].writer.has_value(); }
  // Sends all frames that have been started.
  void flush();

  // Appends the sections of the frame in `envelope` to received(). Returns false if the frame is
  // malformed.
  bool receive(const Envelope& envelope);
  // Appends the sections that this node has sent to itself to received(). Returns whether
  // received() has anything.
  bool receive_own();
  std::deque<ReceivedSection>& received() { return received_; }

  // The connection to `peer` works again, so unacknowledged frames are sent again.
  void link_restored(NodeId peer) { streams_.resend_unacked(peer, *out_); }
  size_t unacknowledged_bytes(NodeId peer) const;

 private:
  struct SectionHead {
    Section kind{};
    uint16_t table = 0;
    uint32_t bytes = 0;
  };
  // A frame that is being written.
  struct Draft {
    std::optional<Writer> writer;
    size_t section_at = 0;  // where the last section begins
  };

  static void close_section(Draft& draft);
  void send(NodeId to);
  // Appends the frame's sections to received_.
  bool split(NodeId from, const Bytes& frame);

  const NodeId self_;
  Streams streams_;
  Outbox* out_ = nullptr;
  std::vector<Draft> drafts_;    // by node
  std::vector<NodeId> touched_;  // nodes that may have a draft or be owed an acknowledgement
  std::deque<ReceivedSection> received_;
};

}  // namespace hemiola::table
