// A node as the owner of rows, for static placement: adds updates, answers pulls, and sends changed
// rows to the nodes that hold copies.
//
// Each peer numbers its batches without gaps, so a number that has come before is a repeat and
// changes nothing. At most kRoundsOpen refreshes are in flight to a peer; rows that change
// meanwhile go once, with the next.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/core/machine.h"
#include "hemiola/table/rows/messages.h"
#include "hemiola/table/rows/table_set.h"
#include "hemiola/table/survival/backups.h"

namespace hemiola {

class Owner {
 public:
  Owner(TableSet& tables, Backups& backups);

  void pull(NodeId from, PullBody pull, Outbox& out);
  void update(NodeId from, const Bytes& body, Outbox& out);
  void unsubscribe(NodeId from, const PullBody& keys);

  // A worker of this node changed an owned row in place.
  void changed_here(TableId table, Key key) { changed(table, key, tables_.place().self); }

  // All updates of clocks below `complete` are here. Adds what strict tables held back, answers
  // waiting pulls, and refreshes the holders.
  void advance(Clock complete, Outbox& out);

  // Refreshes the peer's copies of tables without a staleness bound.
  void peer_ticked(NodeId peer, Outbox& out);
  void peer_took_in(NodeId peer, uint32_t round, Outbox& out);

  void link_lost(NodeId peer);
  void link_again(NodeId peer, Outbox& out);

  // All of the peer's batches through this one have come.
  BatchSeq received(NodeId peer) const { return peers_[peer.value].received; }
  Clock complete() const { return complete_; }
  // Some of this node's own batches through this one are still held back.
  bool holds_back_own(uint32_t through) const;

  // The generation ends: adds what strict tables held back, though its clocks will not be complete.
  void add_held_back() { apply_held_back(kClockNever); }

 private:
  static constexpr uint32_t kRoundsOpen = 2;
  static constexpr uint32_t kBatchesUnacked = 16;
  static constexpr size_t kChunkBytes = size_t{1} << 20;

  // A bit for each row and node: the node holds a copy; it is still to get the row's last
  // change. Empty in tables without push.
  struct Holders {
    Arena<uint64_t> subscribed;
    Arena<uint64_t> pending;
  };
  using RowLists = std::vector<std::vector<Key>>;  // by table

  struct Round {
    uint32_t number = 0;
    RowLists rows;
  };
  struct Peer {
    BatchSeq received;
    uint32_t unacked = 0;    // batches since we last told it `received`
    RowLists pending;        // for the next round
    std::deque<Round> open;  // not acknowledged
    uint32_t rounds = 0;     // number of the last round
    uint32_t taken = 0;      // the last round that the peer has
    bool owes = false;       // a round is due but kRoundsOpen are open
  };
  struct Waiting {
    NodeId from;
    PullBody pull;
  };
  struct HeldBack {
    UpdateHead head;
    Bytes body;
  };

  void changed(TableId table, Key key, NodeId by);
  void apply(NodeId from, const UpdateHead& head, const Bytes& body);
  void apply_held_back(Clock below);
  void answer(NodeId from, const PullBody& pull, Outbox& out);
  void refresh(NodeId to, Outbox& out);
  void send_round(NodeId to, uint32_t after, Outbox& out);
  void send_rows(NodeId to, TableId table, const std::vector<Key>& rows, Outbox& out);
  void acknowledge(NodeId to, uint32_t round, uint32_t after, Outbox& out);
  bool valid(const PullBody& pull) const;

  TableSet& tables_;
  Backups& backups_;
  std::vector<Holders> holders_;     // by table
  size_t words_;                     // of 64 bits per row in Holders
  std::vector<Peer> peers_;          // by node
  std::vector<Waiting> waiting_;     // pulls for which complete_ is too low
  std::vector<HeldBack> held_back_;  // of strict tables, until their clock is complete
  Clock complete_;
  RowPacker packer_;
};

}  // namespace hemiola
