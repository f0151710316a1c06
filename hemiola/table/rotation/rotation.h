// The protocol of a *rotated* table, a matrix of parameters whose few large partitions (groups of
// rows) move to the node that needs them.
//
// Under rotation (as in DSGD and NOMAD, two algorithms for matrix factorisation) the job's
// scheduler assigns the training data that update a partition to one node at a time. So the
// partition can travel to the updates, and no update needs to travel. The node that has a partition
// now is its *owner*. A node that needs a partition asks the partition's *home*, a fixed node,
// which forwards the request to the last owner that it knows. The owner answers at once: with the
// partition itself, or with a copy for a worker that only reads. A partition has a *version*
// number, which grows with every move.
//
// In a job of 64 or more nodes the workers may take turns without the scheduler: a worker sends a
// *reservation* for a partition, and is *granted* it when no other worker uses it (reservations.h).
//
// If a partition moves away while workers still write to it, they continue on a local copy. Their
// further changes are the *residue*. The node fetches the partition again and adds the residue to
// it, and only then do other nodes learn that these workers' steps have ended. So a request for a
// partition never waits for the owner's workers to end their steps.
//
// If the job keeps backups of partitions on other nodes, a node that gives a partition away retains
// its copy. At each commit, which lets the updates so far survive the failure of one node
// (safe_points.h), a node sends the partitions that it has changed to the next node in the list of
// the job's nodes, in one *round* of backups. The receiver announces that this version of a
// partition is now on two nodes, and all nodes drop their older copies. After a failure the newest
// surviving copy becomes the partition.
//
// table_service.h describes the public methods in detail.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <vector>

#include "hemiola/table/node_table.h"
#include "hemiola/table/rotation/reservations.h"
#include "hemiola/table/rotation/rotated_backups.h"
#include "hemiola/table/table_service.h"

namespace hemiola::table {

class Rotation final : public TableService {
 public:
  // `context` has what all tables of this node share, such as the outgoing messages, and `table`
  // has this node's data of the table.
  Rotation(Context& context, NodeTable& table);

  // Recovery after a change of the set of nodes, in this order. Each node lists the copies that it
  // has (its *inventory*), plan() reads the lists of all nodes, and hand_over() makes the holder of
  // each partition's newest copy its owner. `lost_rows` supplies the rows of which no copy
  // survives. plan() returns false if a list is malformed. hand_over() returns false while
  // `lost_rows` is not ready to supply rows, and must then be called again.
  void write_inventory(Writer& writer) const override;
  bool plan(std::span<const Bytes> inventories) override;
  bool hand_over(LostRows& lost_rows) override;
  void start() override;  // called when all nodes have their partitions
  // Whether this node's workers may resume. That is so after start(), once all residues have been
  // added and the partitions of leaving nodes have arrived. A table of at most
  // TableOptions::large_bytes also needs is_replicated().
  bool is_ready_for_workers() const override;
  // Whether the partitions have their backups again.
  bool is_replicated() const override;
  // Called when the set of nodes is about to change.
  void end_generation() override;

  // handle() processes a *section*, the part of another node's message that concerns this table,
  // and returns false if it is malformed. poll() sends pending backups and, on a node that is
  // leaving the job, its partitions. advance() reports the progress of the slowest worker, which
  // does not matter here.
  bool handle(const ReceivedSection& section) override;
  void poll() override;
  void advance(Clock, bool) override {}

  // The requests of this node's workers. fetch() gets pointers to the partitions whose numbers are
  // in `call.keys`. intend() announces which partitions a worker will use soon, flush() ends the
  // worker's use of those that it has fetched, and the request given to reserve() completes when
  // the worker is granted one of the partitions that it wants. flush() ignores its argument `uses`,
  // the rows that the worker has accessed through pointers, which only other kinds of table need.
  void fetch(FetchCall& call) override;
  void push(const TableCall&, TablePush&) override {}  // workers add to a partition themselves
  void intend(const TableCall& call, std::vector<Intent>& intents) override;
  void flush(const FlushCall& call, RowUses& uses) override;
  void reserve(ReserveCall& call) override;

  // Residues are numbered. flushed() returns the latest number, and is_delivered() says whether all
  // residues up to that number have been added to their partitions.
  uint64_t flushed() const override { return last_residue_; }
  bool is_delivered(uint64_t flushed) const override;
  // A Commit says what a commit waits for: the number of the latest residue, and that of a round of
  // backups. `urgent` says that a worker is waiting for the commit, and is ignored here.
  Commit begin_commit(bool urgent) override;
  bool is_committed(const Commit& commit) const override {
    return backups_.is_complete(commit.round);
  }
  // Whether some changes will reach the backups only with the next commit.
  bool holds_back_updates() const override { return backups_.has_unsent_changes(); }
  Duration time_between_commits() const override { return backups_.time_between_rounds(); }

  // Adds to `sum` the number of copies that this node retains of partitions that it does not own.
  void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const override;

 private:
  // What this node has learnt about a partition since the set of nodes last changed.
  struct Location {
    NodeId owner;                // the last one that is known here
    uint64_t owner_version = 0;  // the partition's version when it went to that owner
    bool requested = false;      // this node has asked to become its owner
    uint32_t writers = 0;        // workers of this node that hold it for writing
  };
  // A partition to which a worker holds pointers.
  struct Held {
    std::vector<PartitionBuffer> buffers;  // keeps alive every copy that the worker points into
    bool writes = false;
    bool has_private_copy = false;  // the last buffer is a copy that only this worker reads
  };
  // A worker's fetch() that waits for a partition, or for a read-only copy of it.
  struct Waiting {
    FetchCall* call = nullptr;
    size_t index = 0;  // of the partition in call->keys
    bool wants_copy = false;
  };

  RotatedPartition& partition(uint32_t number) const { return table_.rotated->all[number]; }
  std::map<uint32_t, Held>& held_by(WorkerId worker) { return held_[worker.value % held_.size()]; }
  // Chooses a partition's owner from the nodes' inventories. `any_partition_lost` says that at
  // least one partition of the table has no surviving copy.
  void recover(uint32_t number, std::span<const RotatedRecord> by_node, bool any_partition_lost,
               LostRows& lost_rows);
  void reload(uint32_t number, LostRows& lost_rows);  // from a checkpoint or initial values

  // Asks for a read-only copy for the worker `reader`, or with kNoWorker for the partition itself.
  void request(uint32_t number, WorkerId reader);
  // Sends a request or a reservation on to the last owner that this node knows.
  void forward(Section kind, const PartitionRequest& request);
  void on_request(const PartitionRequest& request);
  void on_reservation(const PartitionRequest& reservation);
  // Completes the worker's ReserveCall, if it waits in one and has been granted a partition.
  // `last_holder`, the node that last owned the partition, is reported in the call for statistics.
  void serve_reserve_call(WorkerId worker, NodeId last_holder);
  // Sends a partition to `to`. If that answers a reservation, `granted_to` is the worker that made
  // it.
  void transfer_partition(uint32_t number, NodeId to, WorkerId granted_to = kNoWorker);
  // Handles an arriving partition. Returns false if this node owns it already, or if it is granted
  // to a worker that has not reserved it.
  bool on_partition(NodeId from, const PartitionHead& head, const float* values);
  void become_owner(uint32_t number, uint64_t version, const float* values);
  void on_copy(const PartitionHead& head, const float* values);
  // Handles the notice that a partition has reached its new owner.
  void on_arrived(NodeId owner, const PartitionHead& head);
  // Gives the fetching worker a pointer to the partition call.keys[index], which this node owns.
  void hand_to_worker(FetchCall& call, size_t index);
  // Requests the partition if this node has a residue to add to it.
  void request_if_residue(uint32_t number);
  PartitionBuffer make_buffer(const float* values);

  Context& context_;
  NodeTable& table_;
  Intents intents_;  // which partitions the workers have announced they will use, and when
  RotatedBackups backups_;
  Reservations reservations_;
  std::map<WorkerId, ReserveCall*> reserve_calls_;  // the pending reserve() of each waiting worker
  // Partitions that a reservation has brought here while a request() for them was under way. That
  // request may still move them, so is_delivered() is false while this set is not empty.
  std::set<uint32_t> overtaken_requests_;
  // By partition and node: the copies that the nodes reported when the set of nodes last changed.
  std::vector<std::vector<RotatedRecord>> records_;
  bool started_ = false;                              // start() has been called
  std::vector<Location> locations_;                   // by partition
  std::vector<std::map<uint32_t, Held>> held_;        // by local worker
  std::map<uint32_t, std::vector<Waiting>> waiting_;  // by partition
  std::map<uint32_t, uint64_t> residues_;             // by partition: its residue's serial number
  uint64_t last_residue_ = 0;
  std::deque<Commit> commits_;  // waiting for residues to be added
  // Partitions on their way from a node that is leaving the job: those that this node expects, or,
  // if it is leaving itself, those that it has sent.
  std::set<uint32_t> in_transit_;
  uint64_t first_round_ = 0;  // the first round of backups since the set of nodes changed
  // The request whose round trip is being measured: its partition, and when it was sent.
  std::optional<std::pair<uint32_t, Instant>> timed_request_;
  PartitionBuffer spare_;  // an unused buffer, kept to save an allocation
};

}  // namespace hemiola::table
