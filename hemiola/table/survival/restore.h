// The begin of a later generation: nodes bring together what they have saved.
//
// 1. Each node says of which generations it has something. So all agree from which one to resume.
// 2. Each offers rows to their new owners: rows that it owned, rows that it gave away and that may
//    not have arrived, and backups of a lost node's rows. The new owner takes the offer with most
//    moves; among equals the owner's, else the backup's, else the giver's.
// 3. When all have offered, each sends the updates that rows may lack: sent ones, which the new
//    owner adds unless the row's units list them, and unsent ones. So each update is in once. A
//    node is done when all have said that they sent everything.
//
// Rows that neither move by themselves nor change hands stay where they are in memory. Updates for
// them wait until workers start.
//
// A node that leaves takes part, but owns nothing: it may go when all are done.
//
// What a node brought is neither changed nor dropped before the end. So if the generation ends
// before it has begun, the next one starts from the same. Messages have at most kChunkBytes, and at
// most kWindowBytes are in flight to each node.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "hemiola/core/machine.h"
#include "hemiola/table/rows/table_set.h"
#include "hemiola/table/survival/backups.h"
#include "hemiola/table/survival/generation.h"
#include "hemiola/table/survival/salvage.h"

namespace hemiola {

class Restore {
 public:
  Restore(TableSet& tables, Streams& streams, TableRestore from);

  // REQUIRES: links to all nodes are up.
  void begin(Outbox& out);
  // False: the message cannot be read.
  bool take(const Envelope& envelope, Outbox& out);
  // After each message: does what is possible by now.
  void go_on(Outbox& out);

  bool done() const { return done_; }
  // REQUIRES below: it is done.
  uint32_t number() const { return number_; }  // of this generation
  // Says which rows need backups.
  void ask_for_backups(Backups& backups) const;
  // The backups of the last generation are those of the same node, and still count.
  bool adopts() const;
  // Workers start, so the salvage is no longer needed.
  void begin_work(Backups& backups);
  // Until then: what it will add to rows.
  const Additions& additions() const { return additions_; }
  const std::vector<uint64_t>& lost() const { return lost_; }
  const RowsRecovered& recovered() const { return recovered_; }
  // The salvage from which it was made, for the next generation.
  TableSalvage give_back() { return std::move(from_.salvage); }

 private:
  static constexpr size_t kChunkBytes = size_t{1} << 20;
  static constexpr size_t kWindowBytes = size_t{4} << 20;
  static constexpr uint32_t kKeysAtOnce = 4096;

  enum class Stage : uint8_t { before, meeting, offering, waiting, adding, ending };

  struct Peer {
    bool met = false;
    SurvivorBody survivor;
    bool offered = false;
    std::optional<NodeId> then;      // its old rank
    std::vector<uint32_t> received;  // by old rank
    bool all_offered = false;
    bool added = false;
  };

  // Rows of a table that nobody had.
  struct Lost {
    std::vector<bool> homes;  // by old rank
    uint64_t taken = 0;       // from the source
    uint64_t initial = 0;
  };

  template <class F>
  bool all(F&& f) const {
    return std::all_of(peers_.begin(), peers_.end(), f);
  }
  NodeId self() const { return tables_.place().self; }
  NodeId home(TableId table, Key key) const { return tables_.rows(table).partition().owner(key); }
  float* row_of(TableId table, Key key) const { return tables_.rows(table).if_owned(key); }
  bool stays(TableId table, Key key) const;
  void release_what_left() const;
  void back_up_what_stayed(Backups& backups) const;
  template <class Head>
  void tell_all(Kind kind, const Head& head, Outbox& out);

  void choose();
  bool full() const;

  // Offers: own rows, given ones, backups; table by table.
  bool offer_some(Outbox& out);
  void offer_own(TableId table, uint32_t begin, uint32_t end, Outbox& out);
  void offer_given(TableId table, Outbox& out);
  void offer_backups(TableId table, uint32_t begin, uint32_t end, Outbox& out);
  void offer(TableId table, RowVersion head, std::span<const UnitRecord> units, const float* row,
             Outbox& out);
  void tell_offered(Outbox& out);
  bool on_offer(Reader& reader);
  bool on_offered(Peer& peer, Reader& reader);
  void consider(TableId table, const RowVersion& head, const std::byte* units, const float* row);
  void fill_lost(Outbox& out);
  bool fill_from_source(TableId table, Key key);
  void say_lost(TableId table, const Lost& lost, Outbox& out) const;

  // Sending the updates that rows may lack.
  bool add_some(Outbox& out);
  void resend(const Bytes& change, Outbox& out);
  void send_unsent(Outbox& out);
  void send_differences(TableId table, uint32_t view, uint32_t begin, uint32_t end, Outbox& out);
  void send_add(TableId table, const AddRecord& head, const float* delta, Outbox& out);
  bool on_add(Reader& reader);
  void add(TableId table, const AddRecord& head, const float* delta);

  Writer& writer_for(TableId table, NodeId to);
  void flush(NodeId to, Kind kind, Outbox& out);
  void flush_all(Kind kind, Outbox& out);

  TableSet& tables_;
  Streams& streams_;
  TableRestore from_;
  TableGeneration* old_ = nullptr;  // the one to resume from; nullptr: this node was not in it
  uint32_t number_ = 0;
  Stage stage_ = Stage::before;
  std::vector<Peer> peers_;  // by rank, this node included
  std::vector<Writer> writers_;
  TableId written_;  // of the updates in writers_

  // Progress of offering and adding.
  uint32_t table_ = 0, view_ = 0, key_ = 0, part_ = 0;
  size_t next_resent_ = 0;
  bool unsent_sent_ = false;

  // As new owner, by table and key: score_of the best offer; 0: none.
  std::vector<Arena<uint64_t>> best_;
  std::vector<std::vector<bool>> written_to_;  // by table and key: it needs a new backup
  Additions additions_;                        // for rows that stay
  std::unordered_map<uint64_t, std::vector<Unit>> units_;  // by table and key: what is in the row
  std::vector<bool> vouched_;                              // by old rank
  uint32_t old_nodes_ = 0;
  Homes old_homes_;
  std::vector<uint64_t> lost_;
  RowsRecovered recovered_;
  std::optional<std::string> source_;  // once opened: its name
  std::vector<float> scratch_;
  bool done_ = false;
};

}  // namespace hemiola
