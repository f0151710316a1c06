// One node's download of one snapshot. It has no I/O and no clock.
//
//   1. It asks all holders for the listing, and the first to answer becomes its *source*.
//   2. If there are relays, they race against that holder once more, with padded listings. So a
//      snapshot crosses a slow link once, however many nodes behind it want it.
//   3. It asks its source for a window of ranges at a time. When the source is lost or refuses, or
//      is a relay that has stalled, a new race begins, and the winner continues at the same offset.
//   4. A holder may have won only because no relay was ready, so it has to race again each time
//      that the bytes have doubled.
//
// Sources form no cycle: a relay answers only once it is ahead, unless it has the lower id and the
// download has no bytes yet.
#pragma once

#include <algorithm>
#include <utility>

#include "hemiola/core/window.h"
#include "hemiola/transfer/calls.h"
#include "hemiola/transfer/messages.h"

namespace hemiola::transfer {

class Download {
 public:
  Download(NodeId self, uint64_t number, const Fetch& fetch, size_t chunk_bytes);

  uint64_t number() const { return number_; }
  Fetch::Into into() const { return into_; }
  // Once it has arrived. Fetched into memory, its parts have their content up to received().
  const std::optional<Snapshot>& listing() const { return listing_; }
  uint64_t received() const { return received_; }
  bool is_complete() const;
  bool has_failed() const { return !source_ && wanted.holders.empty() && !is_complete(); }
  const std::string& failure() const { return failure_; }
  // When the source counts as stalled, if it is a relay that owes ranges.
  std::optional<Instant> deadline() const;
  bool can_continue(const Fetch& fetch) const;
  std::vector<Bytes> take_chunks();

  void on_answer(NodeId from, Answer answer, Outbox& out);
  void on_range(NodeId from, uint64_t offset, const Bytes& bytes, Instant now);
  void on_link_up(NodeId peer, Outbox& out);
  void on_link_lost(NodeId peer, Outbox& out);
  void give_up_on(NodeId node, std::string why, Outbox& out);
  void give_up_on_stalled_relay(Instant now, Outbox& out);
  // Asks all candidates, unless there is a source.
  void find_source(Outbox& out) const;
  void ask_for_ranges(Instant now, Outbox& out);

  Wanted wanted;

 private:
  bool has_race() const { return size_ > chunk_bytes_ && !wanted.relays.empty(); }
  bool is_holder(NodeId node) const { return std::ranges::count(wanted.holders, node) > 0; }
  uint64_t offset_of_next_race() const;
  uint64_t bytes_required_of(NodeId source) const;
  void ask_for_listing(NodeId node, Outbox& out) const;
  void change_source(Outbox& out);
  void begin(Snapshot listing);

  const NodeId self_;
  const uint64_t number_;
  const Fetch::Into into_;
  const size_t chunk_bytes_;
  std::optional<Snapshot> listing_;
  std::optional<NodeId> source_;
  std::string failure_ = "no other node has it";
  Window window_;
  Instant waits_since_;                           // for the next range
  uint64_t size_ = 0, taken_, received_, asked_;  // taken_ <= received_ <= asked_
  uint64_t next_race_ = 0;                        // an offset, or size_
  std::shared_ptr<std::byte[]> memory_;
  std::vector<Bytes> chunks_;  // from taken_ to received_
};

}  // namespace hemiola::transfer
