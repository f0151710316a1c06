// One node's part in the protocol that reads, updates and moves table rows (rows/placement.h).
//
// Workers need rows that other nodes own, and must neither lose updates nor wait for each of them.
// A node therefore has three roles. As an owner it holds the authoritative value of a row and adds
// all updates to it. As a holder it caches copies of other rows, which its workers change in place;
// it sends the difference between a copy and its last known value, the base, to the owner. As the
// home of a row it is the directory that knows where the row has migrated.
//
// A node requests a row with an `ask`, and the owner answers with a copy or with the ownership. An
// owner refreshes the copies that others keep in periodic rounds.
//
// A row that arrives lacks just those of our updates that its message does not acknowledge; we add
// them (read-my-writes, Ho et al. 2013). Under static that is all: updates, asks and marks for an
// owner share one stream, so nothing is held back or settled. Where rows may move:
// - A row has one owner. A node that gives a row away remembers the new owner and forwards requests
//   to it, behind the message that brings the row. So a request finds the row.
// - An owner gives a row away only while no third node keeps a copy. So the owner of a kept copy
//   cannot change, and the owner's rounds say how complete the copy is.
// - The old owner's row becomes a copy whose base is the value that it gave. What its workers still
//   add is sent on as their update, so nobody waits for them and nothing is lost.
// - Updates that cross a moving row are added by the new owner, from its own list of unacknowledged
//   messages. So the old owner ignores that node's updates of the row until `taken` arrives.
// - While we wait for a row we hold back our updates of it: they could reach the owner after it has
//   answered, and would be missing in the answer. For the same reason we do not ask for a row while
//   updates of it are on their way, unless we have a copy.
// - No deadlock: an ask waits only for clocks that all workers have already reached, so it never
//   waits for a worker that is waiting for it.
// - A copy that its owner keeps fresh ends with a `leave` to that owner, and in no other way.
// - An update is settled when it is in the row, wherever that is. A clock's mark waits for that.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/keeper/heat.h"
#include "hemiola/table/keeper/holders.h"
#include "hemiola/table/rows/calls.h"
#include "hemiola/table/rows/intents.h"
#include "hemiola/table/rows/messages.h"
#include "hemiola/table/survival/backups.h"
#include "hemiola/table/survival/generation.h"

namespace hemiola {

class Keeper {
 public:
  static constexpr uint64_t kPaceTimer = 1;  // tag of its timers

  // initial: all rows have their initial values, which every node can compute.
  Keeper(TableSet& tables, Streams& streams, Backups& backups, bool initial);

  // Called before each event.
  void set_time(Instant now) { now_ = now; }
  // Workers start in a later generation: asks for the rows that every node holds.
  void begin(Outbox& out);
  void intend(WorkerId worker, Clock clock, std::vector<Intent>& intents, Outbox& out);
  // Completes the call once all rows are here.
  void fetch(FetchCall& call, Outbox& out);
  void push(PushCall& call, Outbox& out);
  void flush(WorkerId worker, Clock clock, DirtyKeys& dirty, Outbox& out);
  void ticked(TickCall& call, Outbox& out);
  void at_barrier(WorkerId worker, Outbox& out);
  void barrier_passed();

  // Takes the next message of a stream. False: it could not be read, or only in part.
  bool take(const Envelope& envelope, Outbox& out);
  // After each message: sends a round that waited for the peer's acknowledgement.
  void heard_from(NodeId peer, Outbox& out) {
    if (peers_[peer.value].owes) renew(peer, out);
  }

  // All updates of clocks below `complete` are here: answers waiting asks and renews copies.
  void advance(Clock complete, Outbox& out);
  Clock complete() const { return complete_; }
  // Sends a peer the changes of the rows that it keeps, as soon as it may.
  void renew(NodeId to, Outbox& out);
  void on_timer(Outbox& out);

  // The last batch of updates made here; settled: all batches through this one are in their rows.
  uint32_t batches() const { return first_open_ + static_cast<uint32_t>(open_.size()) - 1; }
  bool settled(uint32_t batch) const { return static_cast<int32_t>(batch - first_open_) < 0; }
  // A strict table still holds back some of this node's batches through this one.
  bool holds_back(uint32_t batch) const;
  // Adds what strict tables have held back of earlier clocks.
  void add_held_back(Clock below);
  // The last batch under static. No owner settles those; the journal knows when they are safe.
  uint32_t last_fixed() const { return last_fixed_; }

  // survival.cc
  // An owner reports that these updates of ours are in their rows and the backups of those.
  bool safe(std::span<const SafeRecord> records);
  // A new owner reports that these rows, which we gave away, are safe there.
  bool safe_migrations(TableId table, std::span<const GoneRecord> migrations);
  const Journal& journal() const { return journal_; }
  size_t migrations() const { return migrations_.size(); }
  // The number of the last migration from this node, and whether all up to a number are safe.
  uint64_t last_migration() const { return last_migration_; }
  bool migrations_safe(uint64_t through) const {
    return migration_numbers_.empty() || *migration_numbers_.begin() > through;
  }
  uint32_t moves_of(TableId table, Key key) const { return books_[table.value].moves[key.value]; }
  // Drops the copies. Their unsent changes go into the handover state.
  void handover_state(TableGeneration::Loose& into);
  // The last known owner of a row; found: one that has kept it from an earlier generation.
  NodeId where(TableId table, Key key) const { return where(books_[table.value], key); }
  void found(TableId table, Key key, NodeId owner) { learn(books_[table.value], key, owner, 0); }

  std::optional<NodeId> backlog() const;
  std::optional<NodeId> fetch_waits_for(const FetchCall& call) const;

 private:
  static constexpr size_t kChunkBytes = size_t{1} << 20;
  static constexpr size_t kBacklogBytes = size_t{64} << 20;
  static constexpr uint32_t kRoundsOpen = 2;
  static constexpr int64_t kPacesGathered = 100;

  // We are asking for the row, or hold the ask back: for one read, or because workers will use it.
  static constexpr uint8_t kAsked = 1, kAskedWant = 2;
  static constexpr uint8_t kHot = 4;

  // Under static a copy outlasts its intent for some renewals, which these bits count down. If
  // nobody wants it by then, its next copy is brief: it ends with its intent. A copy that was read
  // unannounced has all of kInterest and stays, since its next reader would have to wait.
  static constexpr uint8_t kInterestUnit = 8, kInterest = 7 * kInterestUnit;
  static constexpr uint8_t kBrief = kHot;  // no row is hot under static

  // Counts down the refusals to give a shared row away (TableOptions::migration_hysteresis).
  static constexpr uint8_t kClingUnit = 64, kMigrationHysteresis = 3 * kClingUnit;

  struct Held {  // an ask that waits until our updates of the row are settled
    bool for_now = false;
    bool want = false;
    Clock needed;
  };
  // Updates held back until the row arrives: they are in our copy, or in `delta` if there is none.
  struct Early {
    std::vector<uint32_t> batches;
    std::vector<float> delta;
  };

  // What is known of a table's keys: `holders` and 7 bytes per key, under static 1.
  // A strict table has a book for each local worker; asks and gives name the book as their table.
  struct Book {
    Rows* rows = nullptr;  // nullptr: workers use the table directly
    TableId table;
    Copies* row_slots = nullptr;
    bool fixed = false;  // static: an owned row is not in row_slots(), but stored at its key
    bool strict = false;
    uint8_t interest = 0;   // with which an announced copy begins
    Arena<uint16_t> where;  // last known owner + 1; 0: its home
    Arena<uint32_t> moves;  // how often the row had moved by then
    Arena<uint8_t> flags;
    Holders holders;
    std::vector<std::vector<Key>> passing;    // by local worker: copies for its present clock
    std::vector<Key> unwanted;                // to be dropped at a tick, if still unwanted
    std::unordered_map<Key, uint32_t> loose;  // unsettled updates of rows without a kept copy
    std::unordered_map<Key, Held> held;
    std::unordered_map<Key, Early> early;
    std::optional<Heat> heat;
    Arena<uint16_t> changes;  // by slot, see gathers(): 1 + those not passed on; 0: not listed
    std::vector<Key> gathered;

    Copies::Found look(Key key) const {
      return fixed && rows->owns(key) ? Copies::Found{key.value, true} : row_slots->look(key);
    }
    float* owned(uint32_t slot) const {
      return fixed ? rows->owned(Key{slot}) : row_slots->value(slot);
    }
    // Inlined by force: GCC drops the call of a function that only prefetches.
    [[gnu::always_inline]] void prefetch_owned(Key key) const {
      if (!fixed || key.value >= flags.size()) return;
      holders.prefetch(key.value);
      prefetch_row(owned(key.value), rows->row_length());
    }
  };

  // Finds keys in a `change` or a `taken` that a peer has not acknowledged.
  struct Unseen {
    ChangeHead head;
    bool taken = false;
    Bytes body;
    // An open hash table of keys, each with the place of its row in the body; 0: free.
    std::vector<std::pair<Key, uint32_t>> places;
    size_t first(Key key) const { return uint64_t{key.value * 0x9e3779b1U} * places.size() >> 32; }
    size_t next(size_t at) const { return at + 1 == places.size() ? 0 : at + 1; }
  };

  struct Peer {
    std::deque<Unseen> unseen;  // as of its last `give` or `renew`
    // Rows given to the peer whose `taken` has not arrived, and how many times each was given.
    std::unordered_map<uint64_t, uint32_t> windows;
    std::vector<std::vector<Key>> pending;  // by table: rows to renew
    std::deque<uint32_t> rounds;            // the last `renew` of each unacknowledged one
    RoundBody told;                         // the last `round`
    uint32_t last_change = 0;               // the number of its last `change` in the stream
    uint32_t renewals = 0;                  // that came from it
    bool keeps = false;                     // it may keep copies, and so needs rounds
    bool owes = false;
    Instant next_round;
    bool timer_set = false;
  };

  struct Parked {  // a peer's ask for rows that are not complete enough yet
    AskHead head;
    std::vector<Key> keys;
  };
  struct Waiting {
    FetchCall* call = nullptr;
    TableId book;
    std::vector<Key> keys;  // still missing
    bool asked = false;
  };
  struct Leaving {
    TableId table;
    std::vector<std::pair<Key, uint32_t>> keys;  // with the number of their unlinking
    uint64_t unlinking = 0;                      // TableSet::unlinkings then
  };
  struct Open {  // an own batch that is not settled
    uint32_t left = 0;
    TableId table;
    std::vector<Key> loose;
    std::vector<uint32_t> instead;  // older batches whose rows it carries now
    bool later = false;             // its updates are held back here
  };

  // Collects the rows for one asker.
  struct Giving {
    Giving(TableId t, NodeId n) : table(t), to(n) {}
    TableId table;
    NodeId to;
    Writer writer{0};
    std::vector<Key> gone;                           // given away in this message
    std::vector<std::pair<size_t, size_t>> gone_at;  // the offsets of their records and values
  };

  // Collects updates of one table's rows, for all nodes.
  class Batch {
   public:
    // whole: sends floats; else the table's coding, and the copies keep what that drops.
    // rows: how many it may get.
    Batch(Keeper& keeper, TableId table, bool whole, size_t rows = 0);
    // REQUIRES: whole.
    void add(Key key, const float* delta, NodeId to, bool loose, Outbox& out);
    void add_delta(Key key, uint32_t slot, NodeId to, bool loose, Outbox& out);
    size_t send(Outbox& out);
    std::optional<uint32_t> number() const { return number_; }  // nullopt: nothing was added

   private:
    Open& open() { return keeper_.open_[*number_ - keeper_.first_open_]; }
    std::byte* record(Key key, NodeId to);
    bool take_change(uint32_t slot, std::byte* to);
    void done(Key key, NodeId to, bool loose, Outbox& out);
    void send_to(NodeId to, Outbox& out);

    Keeper& keeper_;
    TableId table_;
    Book& book_;
    const bool packed_;
    const RowForm& form_;
    const size_t expected_;        // bytes for a node
    std::vector<Writer> writers_;  // by node
    std::optional<uint32_t> number_;
    size_t before_ = 0;
    size_t sent_bytes_ = 0;
  };

  Book* book(TableId table) {
    return table.value < books_.size() && books_[table.value].rows ? &books_[table.value] : nullptr;
  }
  TableId book_of(TableId table, WorkerId worker) const {
    return TableId{table.value + (books_[table.value].strict ? local(worker) * tables_.size() : 0)};
  }
  void set_up(TableId table, bool initial);
  void hold_all(TableId table, Book& book, bool initial);
  NodeId where(const Book& book, Key key) const;
  void learn(Book& book, Key key, NodeId owner, uint32_t moves);
  uint32_t local(WorkerId worker) const { return worker.value - place_.first_worker().value; }
  bool valid(const Book& book, std::span<const Key> keys) const;
  void act_on(const Intents::Change& change, Outbox& out);
  bool of_interest(const Book& book, TableId table, Key key) const {
    return (book.flags[key.value] & kInterest) != 0 || intents_.wanted(table, key);
  }
  void take_interest(Book& book, std::span<const Key> keys);
  static void linger_anew(Book& book, Key key);
  void lose_interest(Book& book, Key key);
  void drop_unwanted(TableId table, std::span<const Key> keys, Outbox& out);
  void leave_passing(TableId table, WorkerId worker);
  void clear_up(WorkerId worker, Outbox& out);

  bool on_round(NodeId from, Reader& reader, Outbox& out);

  // Hot rows.
  void tell_heat(TableId table, Outbox& out);
  bool on_heat(Reader& reader);
  bool on_hot(Reader& reader, Outbox& out);
  void apply_heat(TableId table, const Heat::Verdict& verdict, Outbox& out);

  // ask.cc
  bool has_come(Book& book, Key key, Clock needed);
  bool take_back(Book& book, Key key);
  void want(TableId table, std::span<const Key> keys, Outbox& out);
  void ask(TableId table, std::span<const Key> keys, bool want, Clock needed, Outbox& out);
  void recheck(Outbox& out);
  void asked_no_more(TableId table, Key key, uint8_t what, Outbox& out);
  void ask_what_was_held(TableId table, Key key, Outbox& out);
  bool on_ask(Reader& reader, Outbox& out);
  GiveKind decide(Book& book, TableId table, Key key, uint32_t slot, NodeId asker, bool want) const;
  static bool cling(Book& book, Key key);
  void answer(const AskHead& head, std::span<const Key> keys, Outbox& out);

  // move.cc
  static uint64_t window(TableId table, Key key) { return uint64_t{table.value} << 32 | key.value; }
  // A row that is given away travels as exact floats.
  static const RowForm& form_of(const Book& book, GiveKind kind) {
    return kind == GiveKind::owned ? book.rows->update_form(false) : book.rows->read_form();
  }
  void put_row(Giving& giving, Key key, uint32_t slot, GiveKind kind, Outbox& out);
  void send_rows(Giving& giving, Outbox& out);
  void tell_homes(const Book& book, const Giving& giving, Outbox& out);
  void give_away(TableId table, std::span<const std::pair<NodeId, Key>> rows, Outbox& out);
  bool on_located(Reader& reader);
  bool on_give(NodeId from, const Bytes& body, Outbox& out);
  bool may_be(const Book& book, const GiveRecord& record) const;
  bool better_is_here(Book& book, Key key, uint32_t moves);
  void take_in(Book& book, const GiveHead& head, const GiveRecord& record, const float* row,
               const Bytes& message, NodeId from, Outbox& out);
  void install(Book& book, const GiveHead& head, const GiveRecord& record, const float* row,
               const Bytes& message, NodeId from);
  void take_units(const GiveHead& head, const GiveRecord& record, std::vector<UnitRecord> units,
                  NodeId from);
  const float* with_unseen(TableId table, Key key, const float* fresh, NodeId from, bool all);
  static bool overwrite(Book& book, uint32_t slot, bool is_new, const float* fresh);
  void refresh(Book& book, uint32_t slot, const float* fresh);
  void index_unseen(NodeId from);
  bool on_taken(NodeId from, Reader& reader);
  void remember(const Giving& giving);
  void forget_migration(TableId table, Key key);
  void add_to_migration(NodeId taker, const ChangeHead& head, Key key, const float* delta);
  bool on_leave(NodeId from, Reader& reader, Outbox& out);
  void leave(TableId table, std::span<const Key> keys);
  void pass(WorkerId worker, uint64_t unlinkings, Outbox& out);
  void release(Leaving leaving, Outbox& out);

  // change.cc
  static bool comes(const Book& book, Key key) {
    return (book.flags[key.value] & (kAsked | kAskedWant)) != 0;
  }
  void send_later(TableId table, Key key, std::span<const float> delta);
  void flush_row(Batch& batch, TableId table, Key key, Outbox& out);
  void push_row(Batch& batch, TableId table, Key key, Outbox& out);
  void show_early(Book& book, Key key, uint32_t slot);
  void add_early(TableId table, Key key, Outbox& out);
  void add_to_row(const Book& book, float* row, const float* delta);
  void add_change(Book& book, const ChangeHead& head, Key key, uint32_t slot, const float* delta);
  bool add_fixed(const Bytes& body);
  bool on_change(NodeId from, const Bytes& body, Outbox& out);
  bool on_settled(Reader& reader, Outbox& out);
  bool settle_as_told(uint32_t batch, uint32_t rows, Outbox& out);
  void settle(uint32_t batch, uint32_t rows, Outbox& out);
  void changed(Book& book, Key key, uint32_t slot, NodeId by, bool in_place);
  void pass_on(Book& book, Key key, uint32_t slot, NodeId by);
  bool gathers(Book& book, Key key, uint32_t slot);
  void pass_on_gathered();
  void send_round(NodeId to, Outbox& out);
  bool on_renew(NodeId from, Reader& reader, Outbox& out);

  TableSet& tables_;
  Backups& backups_;
  const Place place_;
  Streams& streams_;
  Journal journal_;  // own batches that are not settled, or not safe
  std::unordered_map<uint64_t, Migration>
      migrations_;                        // by window(): rows given away and not safe yet
  std::set<uint64_t> migration_numbers_;  // of migrations_
  uint64_t last_migration_ = 0;
  Intents intents_;
  std::vector<Book> books_;  // by table
  std::vector<Peer> peers_;
  Duration pace_ = seconds(1e9);  // between rounds
  std::vector<Parked> parked_;
  std::vector<Waiting> waiting_;
  std::deque<Leaving> leaving_;    // in the order of their unlinkings
  std::vector<Leaving> asked_;     // workers cannot reach these, but we are asking for them
  std::vector<uint64_t> passed_;   // by local worker: it cannot reach rows unlinked by then
  std::vector<bool> at_barrier_;   // by local worker: it holds no pointers
  std::deque<Open> open_;          // own batches that are not settled
  uint32_t first_open_ = 1;        // number of open_.front()
  std::optional<uint32_t> later_;  // number of the batch that holds this call's updates back
  uint32_t last_fixed_ = 0;
  WorkerId author_;  // of the updates of this call
  Clock clock_;
  std::vector<Bytes> held_back_;  // changes of strict tables, until their clock is complete
  Instant gathered_until_;
  Clock complete_;
  std::vector<float> scratch_, delta_, change_;
  RowPacker packer_;
  std::vector<UnitRecord> unseen_;  // units that with_unseen has added
  // The ask whose round trip is being timed.
  std::optional<Key> timed_;
  TableId timed_table_;
  Instant timed_since_;
  Instant now_;
};

}  // namespace hemiola
