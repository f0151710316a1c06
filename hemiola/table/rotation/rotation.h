// The protocol of a *rotated* table, whose few large partitions move to the node that needs them,
// as in DSGD and NOMAD.
//
// A node asks the partition's home, which forwards the request to the last owner that it knows. The
// owner answers at once, with the partition itself or with a copy for a worker that only reads.
// Workers that still write to a departed partition continue on a local copy, and their further
// changes are the *residue*. The node fetches the partition again to add the residue, and only then
// do other nodes learn that these workers' steps have ended.
//
// If the job keeps backups, a node that gives a partition away retains its copy until a later
// version is on two nodes (rotated_backups.h). After a failure the newest surviving copy becomes
// the partition.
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
  Rotation(Context& context, NodeTable& table);

  void write_inventory(Writer& writer) const override;
  bool plan(std::span<const Bytes> inventories) override;
  bool hand_over(LostRows& lost_rows) override;
  void start() override;
  // True after start(), once all residues have been added and the partitions of leaving nodes have
  // arrived. A table of at most TableOptions::large_bytes also needs is_replicated().
  bool is_ready_for_workers() const override;
  bool is_replicated() const override;
  void end_generation() override;

  bool handle(const ReceivedSection& section) override;
  void poll() override;
  // Backups wait for room on the link, which any frame may free.
  bool polls_after_every_event() const override { return true; }
  void advance(Clock, bool) override {}

  void fetch(FetchCall& call) override;
  void push(const TableCall&, TablePush&) override {}  // workers add to a partition themselves
  void intend(const TableCall& call, std::span<Intent> intents) override;
  void flush(const FlushCall& call, RowUses& uses) override;
  void reserve(ReserveCall& call) override;

  // These are serial numbers of residues. A residue is delivered when it has been added.
  uint64_t flushed() const override { return last_residue_; }
  bool is_delivered(uint64_t flushed) const override;
  Commit begin_commit(bool urgent) override;
  bool is_committed(const Commit& commit) const override {
    return backups_.is_complete(commit.round);
  }
  bool holds_back_updates() const override { return backups_.has_unsent_changes(); }
  Duration time_between_commits() const override { return backups_.time_between_rounds(); }

  void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const override;

 private:
  // What this node has learnt about a partition in this generation.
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
  void recover(uint32_t number, std::span<const RotatedRecord> by_node, bool any_partition_lost,
               LostRows& lost_rows);
  void reload(uint32_t number, LostRows& lost_rows);  // from a checkpoint or initial values

  // Asks for a read-only copy for the worker `reader`, or with kNoWorker for the partition itself.
  void request(uint32_t number, WorkerId reader);
  void forward(Section kind, const PartitionRequest& request);
  void on_request(const PartitionRequest& request);
  void on_reservation(const PartitionRequest& reservation);
  // Completes the worker's ReserveCall if it has a grant. `last_holder` is for statistics.
  void serve_reserve_call(WorkerId worker, NodeId last_holder);
  void transfer_partition(uint32_t number, NodeId to, WorkerId granted_to = kNoWorker);
  // Returns false if the partition is owned already, or is granted without a reservation.
  bool on_partition(NodeId from, const PartitionHead& head, const float* values);
  void become_owner(uint32_t number, uint64_t version, const float* values);
  void on_copy(const PartitionHead& head, const float* values);
  void on_arrived(NodeId owner, const PartitionHead& head);
  // Gives the fetching worker a pointer to the partition call.keys[index], which this node owns.
  void hand_to_worker(FetchCall& call, size_t index);
  void request_if_residue(uint32_t number);
  PartitionBuffer make_buffer(const float* values);

  Context& context_;
  NodeTable& table_;
  Intents intents_;
  RotatedBackups backups_;
  Reservations reservations_;
  std::map<WorkerId, ReserveCall*> reserve_calls_;
  // Partitions that a reservation has brought here while a request() for them was under way. That
  // request may still move them, so is_delivered() is false while this set is not empty.
  std::set<uint32_t> overtaken_requests_;
  // The inventories, by partition and node.
  std::vector<std::vector<RotatedRecord>> records_;
  bool started_ = false;
  std::vector<Location> locations_;                   // by partition
  std::vector<std::map<uint32_t, Held>> held_;        // by local worker
  std::map<uint32_t, std::vector<Waiting>> waiting_;  // by partition
  std::map<uint32_t, uint64_t> residues_;             // by partition: its residue's serial number
  uint64_t last_residue_ = 0;
  std::deque<Commit> commits_;  // waiting for residues to be added
  // Partitions on their way from a node that is leaving the job: those that this node expects, or,
  // if it is leaving itself, those that it has sent.
  std::set<uint32_t> in_transit_;
  uint64_t first_round_ = 0;  // the first round of backups in this generation
  // The request whose round trip is being measured: its partition, and when it was sent.
  std::optional<std::pair<uint32_t, Instant>> timed_request_;
  PartitionBuffer spare_;  // an unused buffer, kept to save an allocation
};

}  // namespace hemiola::table
