// Decides which node computes which micro-batch, so that an exact step ends as early as it can.
//
// Fixed shares suffer from every wrong estimate of a speed, and assignment on demand prevents
// prefetching. So the scheduler plans shares one step ahead, in proportion to the measured speeds.
// A node works through its own, and then steals from the end of the share with the most time left.
//
// Near the end of a step, a slow node gets no micro-batch that the faster ones would finish sooner.
// When nothing is left to assign, an idle node duplicates a micro-batch whose node is expected to
// need over 25 % longer to finish it. Only the first claim is granted. Leased micro-batches cannot
// be duplicated, so their lease is revoked first. A node that runs ahead of its device gets its
// share as one lease, and keeps the one or two micro-batches that it has enqueued.
//
// A node that can compute several micro-batches at once gets consecutive ones, and steals only as
// many as it would finish before their node. They count together, so a duplicate of one would void
// the rest. If they are late, they all go back into the shares instead.
//
// A node that is too slow to get any work is measured on a duplicate (speed_estimate.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/steps/messages.h"
#include "hemiola/steps/speed_estimate.h"

namespace hemiola::steps {

class MicroBatchScheduler {
 public:
  // See Tuning::time_between_assignments. With zero there are no leases.
  explicit MicroBatchScheduler(uint32_t nodes, Duration time_between_assignments = {});

  const SpeedEstimate& speed_of(NodeId node) const { return nodes_[node.value].speed; }
  void set_speed(NodeId node, SpeedEstimate speed);
  // For a micro-batch among as many at once as the node's share allows; 0 if it is not known.
  double seconds_each(NodeId node) const;
  void set_most_at_once(NodeId node, uint32_t most);
  // A node whose warm-up has kept the others waiting, and for how long. At most once.
  std::optional<std::pair<NodeId, Duration>> take_long_warm_up();

  // Begins a step, or begins it again after a failure or an overflow. `accepted` says for each
  // micro-batch whether some node has already added it.
  void open(uint64_t step, std::vector<bool> accepted, Instant now);
  // The node's program has reached the open step, and is not computing anything.
  void set_idle(NodeId node);
  // Returns true if the step is open and no other node has claimed or leased any of them.
  bool claim(NodeId node, const Claim& claim, Instant now);
  void on_report(NodeId node, MicroBatches of, Instant now);
  // The node has computed one micro-batch outside its tasks.
  void on_audit_answer(NodeId node, Duration spent, Instant now);
  // The node has answered a revocation, and gives up the last `count` MicroBatches of its task.
  void on_lease_returned(NodeId node, uint32_t count, Instant now);

  struct Decisions {
    std::vector<std::pair<NodeId, Assignment>> assignments;
    std::vector<NodeId> revocations;
    // When to call assign() again if nothing else happens.
    std::optional<Instant> ask_again;

    void ask_again_by(Instant when) { ask_again = std::min(when, ask_again.value_or(when)); }
  };
  // Finds work for idle nodes.
  Decisions assign(Instant now);

 private:
  // What a node is computing: the micro-batches `leased`, and then `last`.
  struct Task {
    uint64_t step = 0;
    MicroBatches last;
    Instant assigned_at;
    Instant since;  // when the first unfinished micro-batch began, as far as that is known
    std::vector<MicroBatches> leased;
    uint32_t unfinished = 0;  // micro-batches
    size_t finished = 0;      // of `leased`
    bool is_lease = false;    // no other node gets any of them, nor `last`
    bool is_revoked = false;  // the lease was revoked, and the node has not answered yet
    bool is_shared = false;   // other nodes may be given `last` too
    bool is_delayed = false;  // by an audit, so it says nothing about the round trip
  };
  struct Node {
    bool is_idle = false;
    bool has_had_work = false;  // whether it was assigned a micro-batch in the open step
    // The node may still be computing a micro-batch from before the step began again. It gets no
    // lease, because on finishing the old micro-batch it would count the first one of the lease as
    // finished.
    bool may_have_old_task = true;
    bool runs_ahead = false;  // see Claim
    uint32_t most_at_once = 1;
    std::optional<Task> task;
    std::deque<uint32_t> share;  // of the open step: planned for this node, and not assigned yet
    std::pair<uint32_t, uint32_t> next_share;  // of the next step: the indices [first, second)
    SpeedEstimate speed;
    // The shortest so far, in seconds, or 0. A node waits that long for the answer to a claim, so a
    // distant one gets longer leases.
    double round_trip = 0;

    // What its distance adds to a step: the first assignment comes late, and so does the last
    // report.
    double delay() const { return 2 * round_trip; }
  };

  // For `count` micro-batches, in as few calls as possible.
  double seconds_of(const Node& node, size_t count = 1) const;
  double seconds_each(const Node& node) const;
  double micro_batches_within(const Node& node, double time) const;
  void measure(Node& node, const Task& task, const Claim& claim, Instant now);
  void plan_next_step(uint32_t count);
  Instant expected_finish(const Node& node) const;
  Duration time_left(const Node& node, Instant now) const;
  // If faster nodes would finish all unassigned micro-batches before this node finishes
  // `count` of them, returns when to check that again.
  std::optional<Instant> defer_to_faster_nodes(const Node& node, size_t count, Instant now) const;
  // As many as the node should compute at once, after the `earlier` ones of its assignment.
  MicroBatches take_unassigned(Node& node, size_t earlier, Instant now);
  MicroBatches steal(const Node& thief, Instant now);
  void put_back(Node& node, MicroBatches micro_batches);  // those that no other node is to compute
  bool put_back_late_task(Instant now, Decisions& decisions);
  bool extends_lease(const Node& node, size_t count,
                     Instant now) const;  // of so many micro-batches
  void assign_from_shares(Node& node, Instant now, Decisions& decisions);
  void measure_idle_nodes(Instant now, Decisions& decisions);
  Node* fastest_idle_node();
  Duration time_worth_helping(const Node& helper, size_t count = 1) const;  // with another's task
  bool duplicate_one(Instant now, Decisions& decisions);
  void list_upcoming(const Node& node, std::vector<UpcomingMicroBatch>& upcoming) const;
  void revoke_leases(Instant now, Decisions& decisions);
  void assign_task(Node& node, Assignment assignment, Instant now, Decisions& decisions);
  NodeId id_of(const Node& node) const {
    return NodeId{static_cast<uint32_t>(&node - nodes_.data())};
  }

  // The most computing time that a task with a lease should take, on a node that is near.
  const double seconds_per_assignment_;
  std::vector<Node> nodes_;
  uint64_t step_ = 0;
  Instant opened_at_;
  // By micro-batch: it has been claimed, or belongs to a task with a lease.
  std::vector<bool> accepted_;
  uint32_t unassigned_ = 0;     // the number of micro-batches in all shares
  double default_seconds_ = 0;  // the latest estimate of any node, for unmeasured nodes
  bool has_reported_warm_up_ = false;
};

std::string warm_up_advice(const std::string& node, Duration waited);

}  // namespace hemiola::steps
