// Brings the programs of all nodes to the same position with the same model. It runs on the leader.
//
// Every program announces its arrival at each exact step and each collective operation. Its
// position is the number of steps and operations that it has completed.
//
// - Of two programs with different positions or data, the junior one fails. No step is committed
//   before all have arrived, so nothing that it has computed in this step counts.
// - A new process that is no late member fetches the state of the first program to arrive, and
//   loads it when it reaches the same position. The job cannot get past that position without it.
// - A step does not wait for a late member. One that arrives after the others have compared their
//   models enters the step if it has one of these models, and is otherwise awaited at the next.
// - If the programs announce digests of their models, the jury decides between weights that are far
//   apart, unless the rest of the state differs too, such as the learning rate: then the program is
//   to blame. Any other difference is repaired: all nodes get the model that most machines have, or
//   before the first step that of the first node. A difference that rounding explains is left until
//   all programs can afford a repair.
//
// At a step, a program that has sent no hash and need not offer its state proceeds at once, so it
// does not wait for a slow node's optimizer update. Otherwise a program waits for all others.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/jury.h"
#include "hemiola/steps/messages.h"

namespace hemiola::steps {

class ArrivalBarrier {
 public:
  // The methods identify nodes by rank. `jury` must outlive this.
  explicit ArrivalBarrier(Jury& jury) : jury_(jury) {}

  void on_state_request(NodeId node) { need_state_.insert(node); }
  // Its snapshot from the last generation may have been fetched in part, so it is the donor again.
  void set_has_offered_state(NodeId node) { earlier_donor_ = node; }
  void set_late(NodeId node, uint64_t until_step) { late_[node] = until_step; }
  bool is_late(NodeId node) const { return late_.contains(node); }
  bool has_late_members() const { return !late_.empty(); }
  void open_step(uint64_t step);  // before any arrival at it

  struct Mismatch {
    NodeId junior;
    std::string why;
  };
  // After a mismatch nobody proceeds in this generation. `has_work` says whether a late member
  // could still help with the step.
  std::optional<Mismatch> on_arrival(NodeId node, const Arrival& arrival, bool has_work);
  void on_state_received(NodeId node, Instant now);
  // Returns the nodes that may now proceed, and requests a state transfer if one is needed.
  std::vector<NodeId> take_released(Instant now, Outbox& out);
  const Proceed& answer() const { return answer_; }  // for these nodes

  // The announcement of the most senior program at the current position, if any has arrived.
  const std::optional<Arrival>& position() const { return position_; }
  // In these three, "all" leaves out the late members.
  bool all_have_proceeded() const { return released_ == awaited(); }
  bool have_all_compared() const { return models_.size() == awaited(); }
  bool have_all_arrived_but(const std::set<NodeId>& nodes) const;  // and at least one of these not
  bool is_anyone_waiting() const { return !waiting_.empty(); }
  // Of the models that the nodes have once they have proceeded from a comparison.
  const std::map<NodeId, uint64_t>& hashes() const { return hashes_; }
  // The next comparison at a step repairs any difference, whatever that costs.
  void insist_on_repair() { insists_on_repair_ = true; }
  bool anyone_wants_pause() const { return wants_pause_; }
  // Forgets the arrivals, because the programs go on to the next position.
  void end();

 private:
  size_t awaited() const { return jury_.nodes() - late_.size(); }
  std::optional<NodeId> compare_models(Outbox& out);  // returns the donor for a repair
  void request_transfer(NodeId donor, Instant now, Outbox& out);

  Jury& jury_;
  std::set<NodeId> need_state_;  // nodes that have no model, or one that differs
  std::optional<NodeId> donor_;  // the node that offers its state to `need_state_`
  std::optional<NodeId> earlier_donor_;
  std::map<NodeId, uint64_t> late_;  // the step at which each is awaited
  Instant transfer_began_;
  bool insists_on_repair_ = false;
  bool has_verdict_ = false;  // then nobody proceeds in this generation

  // At the current position.
  std::optional<Arrival> position_;
  NodeId most_senior_;
  ResultDigests models_;
  std::map<NodeId, RestOfState> rests_;
  std::map<NodeId, uint64_t> hashes_;  // of the whole states
  std::set<uint32_t> registered_states_;
  Repair repair_ = Repair::none;
  bool can_afford_repair_ = true;
  Proceed answer_;
  std::set<NodeId> arrived_;
  std::vector<NodeId> waiting_;  // they have arrived, and may not proceed yet
  size_t released_ = 0;
  bool has_compared_ = false;
  bool wants_pause_ = false;
};

}  // namespace hemiola::steps
