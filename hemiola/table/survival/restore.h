// Recovery of the tables after a membership change.
//
// When a node fails, leaves or joins, many rows get a new home, and some updates were in flight.
// Restore moves each row to its home in the new generation and applies each surviving update
// exactly once. For that, every row has a list of the updates that it contains, its units
// (rows/units.h).
//
// A node keeps in place the rows that it still owns. Its other rows are due (Rows::due). It seeks a
// due row by asking all nodes, and takes the newest offer, which comes from an owner, a backup, or
// a node that was migrating the row. Under placements that move rows, a surviving owner keeps the
// row and only reports that. A row without an offer has never changed, or is lost.
//
// 1. Each node reports the generations of which it has state, so that all agree from which to
//    resume.
// 2. Each node resends the updates that rows may lack, and names the rows whose backups may be
//    outdated. The home seeks these rows. The owner adds the updates that the row's units do not
//    list, and renews the backup.
// 3. All nodes go through the keys in slices. Each seeks its due rows and renews missing backups.
//    When all have finished a slice, they free its old state, so only open slices cost memory.
//
// Workers start before step 3 where possible (see choose()), and a due row that somebody needs is
// then sought out of turn. The membership may change again during step 3. Each node still has the
// remaining state of earlier generations, and an offer says from which one it comes.
//
// Until workers start, all changes can be undone, so a generation that ends before then leaves the
// state as it found it. A node that leaves owns nothing, but stays until step 3 is complete. These
// messages have their own streams, because the Keeper's messages wait for them.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "hemiola/table/keeper/keeper.h"
#include "hemiola/table/survival/handover_state.h"

namespace hemiola {

class Restore {
 public:
  // keeper, backups: nullptr on a node that leaves.
  Restore(TableSet& tables, TableRestore from, Keeper* keeper = nullptr,
          Backups* backups = nullptr);

  // Sees each event. True: it was a message for this class.
  bool on(const Event& event, Outbox& out);
  // After each event: does what is possible by now.
  void go_on(Outbox& out);

  // Seeks those of the rows that are due. They have come when has() says so of the result.
  uint64_t seek(TableId table, std::span<const Key> keys, Outbox& out);
  bool has(uint64_t seeks) const { return answered_ >= seeks; }

  // Workers may start once the queued backups have arrived.
  bool ready() const { return behind_ ? added_ : whole(); }
  void begin_work();
  bool begun() const { return begun_; }
  // All nodes have all their rows, and all backups.
  bool whole() const { return added_ && slices_done() == slices_.size(); }

  const RowsRecovered& recovered() const { return recovered_; }
  // The handover state for the next generation. `own` is the state of this generation, or nullptr
  // on a node that leaves.
  TableHandoverState give_back(std::unique_ptr<TableGeneration> own);

 private:
  static constexpr size_t kChunkBytes = size_t{1} << 20;
  static constexpr uint32_t kSlicesOpen = 4;
  static constexpr size_t kSeeksOpen = 8;
  // A node's first steps: it has sent its updates, and passed on those for rows that are away.
  static constexpr uint32_t kSent = 1, kPassedOn = 2;

  struct Account {
    AccountHead head;
    std::vector<uint32_t> homes, received;
  };
  struct Offers {
    std::vector<OfferRecord> records;
    std::vector<UnitRecord> units;
    std::vector<float> rows;
  };
  struct Peer {
    std::optional<SurvivorHead> survivor;
    std::vector<Account> accounts;
    std::deque<Offers> offers;  // one for each of seeks_, as far as they have come
    uint32_t steps = 0;
  };
  // Who has the rows of a node of an earlier generation.
  enum class Cover : uint8_t { nobody, backup, itself, itself_safely };
  // Of a row whose holders are lost.
  enum Fate : uint8_t { kOlderCopy, kSource, kInitial, kMaybeOlder };
  struct Past {
    uint32_t number = 0;
    std::vector<Cover> covers;          // by rank then
    std::vector<Partition> partitions;  // by table; empty: no rows are lost
  };
  struct Seek {
    NodeId from;
    TableId table;
    std::vector<Key> keys;
  };
  struct Offer {
    OfferRecord record;  // generation 0: none
    NodeId from;
    const UnitRecord* units = nullptr;
    const float* row = nullptr;
  };
  struct Adds {
    TableId table;
    std::vector<AddRecord> records;
    std::vector<float> deltas;
    std::optional<uint64_t> seeks;
  };
  struct Slice {
    TableId table;
    uint32_t begin = 0, end = 0;
    uint64_t seeks = 0;
    std::optional<uint64_t> sweep, migration;  // it is done when these are safe
  };

  static uint64_t place_of(TableId table, Key key) {
    return uint64_t{table.value} << 32 | key.value;
  }
  NodeId self() const { return tables_.place().self; }
  uint32_t parties() const { return tables_.place().parties(); }
  uint32_t least_steps(uint32_t nodes) const;
  uint32_t slices_done() const { return least_steps(tables_.place().nodes) - kPassedOn; }
  template <class... T>
  void post(NodeId to, Kind kind, TableId table, Outbox& out, const std::vector<T>&... lists) {
    post(to, kind, written(TableHead{{}, table}, lists...), out);
  }
  void post(NodeId to, Kind kind, Writer writer, Outbox& out);
  bool take(NodeId from, Kind kind, Reader reader);
  void step(Outbox& out);
  void move_slices(Outbox& out);
  void open(Slice& slice, Outbox& out);
  void free(const Slice& slice);

  // restore_meet.cc
  void meet(Outbox& out);
  static bool on_survivor(Peer& peer, Reader& reader);
  void choose();
  void resume_from(uint32_t valid);
  uint32_t add_past(uint32_t number);
  void plan(TableId table);

  // restore_offer.cc
  void post_seeks(Outbox& out);
  void answer(const Seek& seek, Outbox& out);
  Offer offer(TableId table, Key key);
  Offer offer_migration(const Migration& migration, uint32_t length);
  void take_offers(const Seek& seek);
  void install(TableId table, Key key, const Offer& best);
  bool is_lost(TableId table, Key key, uint32_t generation) const;
  Fate fill_lost(TableId table, Key key, std::span<float> row);
  void say_lost(Outbox& out);

  // restore_add.cc
  void send_updates(Outbox& out);
  void resend(const Bytes& change, Outbox& out);
  NodeId where(TableId table, Key key) const;
  void send_add(TableId table, const AddRecord& record, const float* delta, Outbox& out);
  void flush(NodeId to, Outbox& out);
  void take_adds(Outbox& out);
  void add(TableId table, const AddRecord& record, const float* delta);

  TableSet& tables_;
  Keeper* keeper_;
  Backups* backups_;
  Streams streams_;
  TableRestore from_;
  std::vector<Peer> peers_;  // by rank, this node included
  bool stirred_ = false;     // a message has come since go_on() looked

  uint32_t number_ = 0;             // of this generation; 0: the nodes have not met
  TableGeneration* old_ = nullptr;  // the one to resume from, if this node was in it; until begun_
  std::vector<Past> pasts_;         // the latest first
  bool behind_ = false;             // slices move behind the training
  bool inherits_ = false;           // a node whose backups are here is no member any more
  bool same_backup_node_ = true;    // the next node has the backups of rows that stay
  bool added_ = false;              // step 2 is over
  bool begun_ = false;
  Undo undo_;

  std::deque<Seek> asked_;  // of this node
  std::deque<Seek> seeks_;  // by this node
  uint64_t answered_ = 0, posted_ = 0;
  std::vector<std::vector<bool>> sought_;  // by table and key
  std::deque<Adds> adds_;
  std::vector<Adds> to_add_;                       // by node
  std::unordered_multimap<uint64_t, Unit> units_;  // by place_of(): what came with the row
  std::vector<Slice> slices_;
  uint32_t opened_ = 0, freed_ = 0;

  std::map<std::pair<TableId, Fate>, uint64_t> unsaid_;
  RowsRecovered recovered_;
  std::optional<std::string> source_;  // once opened: its name
  std::vector<float> scratch_;
  std::vector<UnitRecord> offered_units_;
};

}  // namespace hemiola
