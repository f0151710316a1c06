// Tables in exact steps, on one node during one generation. Every micro-batch of a step reads the
// rows as they were before it, and each row then takes one optimizer step with the batch's
// gradient.
//
// A partition has up to two equal *holders* (planner.h). Both answer reads and apply the steps.
//
//   1. A holder answers a read only in the step that it is for. A late reader gets no answer. It
//      goes on with initial values once its own node has committed that step, because from then on
//      no leader accepts its claim.
//   2. A node that has added a micro-batch sends its rows' gradients to their holders. It does so
//      again in a new generation.
//   3. The leader says whose gradients count. A holder adds these in the order of the
//      micro-batches, and only then reports that it has the step's result. So the commit needs no
//      further round.
//   4. A new holder gets a partition as it is at the start of a step, and that step's gradients.
//      Its result waits for both.
//
// Invariant: if any node has committed a step, every holder has applied it or has its update.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/steps/calls.h"
#include "hemiola/steps/node_steps.h"
#include "hemiola/table/store/key_batch.h"

namespace hemiola::steps {

class RowExchange {
 public:
  static constexpr uint64_t kTimerTag = 2;

  // `steps` has rows, and must outlive this.
  RowExchange(NodeSteps& steps, NodeId self, uint32_t nodes);

  void on_message(const Envelope& message, Outbox& out);
  // After NodeSteps::open has been set, and any earlier step has been committed.
  void on_open_step(Instant now, Outbox& out);
  void on_timer(Instant now, Outbox& out) { load(now, out); }
  // Whether the node has the partitions of the plan. Nothing is served before that.
  bool is_ready() const { return is_ready_; }

  bool serve(ReadRows& call, Outbox& out);
  void abandon_read() { read_ = nullptr; }
  void send_gradients(const AddedRows& added, Outbox& out);
  // Sets HeldRows::update if nothing is missing, and returns whether it is set.
  bool sum_gradients(Outbox& out);

 private:
  struct Request {
    size_t part = 0;  // of the call
    std::vector<uint32_t> positions;
  };
  struct Staged {
    uint32_t repeats = 0, index = 0;
    NodeId sender;
    Bytes body;
  };
  struct Terms;

  void adopt_plan(Outbox& out);
  void load(Instant now, Outbox& out);
  Writer begin_message(Kind kind, size_t expected) const;
  void send(uint32_t to, Writer&& message, Outbox& out) const;
  void handle(NodeId from, Bytes body, Outbox& out);

  uint32_t either_holder(uint32_t partition, uint64_t salt) const;
  void request_rows(const ReadRows& call, Outbox& out);
  void answer_read(NodeId from, uint64_t step, Reader& in, Outbox& out);
  void take_rows(NodeId from, Reader& in);

  std::optional<std::vector<Staged>> gradients_that_count() const;  // unless one is missing
  void add_terms(const Bytes& body, std::vector<Terms>& by_table, Outbox& out);
  size_t dim_of(TableId table) const;

  NodeSteps& steps_;
  HeldRows& rows_;
  const Sabotage sabotage_;
  const NodeId self_;
  const uint32_t nodes_;

  std::optional<RowPlan> next_plan_;
  RowPlan plan_;
  // By partition: the node from which this one reads it, and the one that is getting a copy.
  std::vector<uint32_t> readers_, receivers_;
  std::vector<bool> gets_gradients_;  // by node
  uint64_t step_ = 0;
  bool is_ready_ = false;
  std::vector<uint32_t> to_load_;  // from the origin
  size_t awaited_copies_ = 0;

  std::vector<std::vector<Bytes>> pieces_;      // by sender, of its unfinished message
  std::deque<std::pair<NodeId, Bytes>> early_;  // for a step that is not open here yet

  const ReadRows* read_ = nullptr;
  std::map<uint32_t, std::vector<Request>> requests_;  // unanswered, by holder

  std::vector<Staged> staged_;  // the gradients of the open step
  std::optional<RowAuthors> authors_;
  table::KeyBatcher batcher_;
  bool has_warned_of_rates_ = false;
};

}  // namespace hemiola::steps
