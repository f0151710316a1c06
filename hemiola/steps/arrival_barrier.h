// Brings the programs of all nodes to the same position with the same model. It runs on the leader.
//
// Every program announces its arrival at each exact step and each collective operation. Its
// position is the number of steps and operations that it has completed.
//
// - Of two programs with different positions or data, the junior one fails. No step is committed
//   before all have arrived, so nothing that it has computed in this step counts.
// - A process without a model fetches the state of the first program to arrive, and loads it when
//   it reaches the same position. The job cannot get past that position without it.
// - If the programs announce digests of their models, the jury decides between weights that are far
//   apart, unless the rest of the state differs too, such as the learning rate: then the program is
//   to blame. Any other difference is repaired: all nodes get the model that most machines have, or
//   before the first step that of the first node. A difference that rounding explains is left until
//   all programs can afford a repair.
//
// At a step, a program that has sent no hash and need not send its state proceeds at once, so it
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

  void set_lacks_model(NodeId node) { need_state_.insert(node); }
  // Its snapshot from the last generation may have been fetched in part, so it is the donor again.
  void set_has_offered_state(NodeId node) { earlier_donor_ = node; }
  bool all_have_model() const { return need_state_.empty(); }

  struct Mismatch {
    NodeId junior;
    std::string why;
  };
  // After a mismatch nobody proceeds in this generation.
  std::optional<Mismatch> on_arrival(NodeId node, const Arrival& arrival);
  void on_state_received(NodeId node, Instant now);
  // Returns the nodes that may now proceed, and requests a state transfer if one is needed.
  std::vector<NodeId> take_released(Instant now, Outbox& out);
  Duration time_of_transfers() const { return time_of_transfers_; }  // at the current position

  // The announcement of the most senior program at the current position, if any has arrived.
  const std::optional<Arrival>& position() const { return position_; }
  bool all_have_proceeded() const { return released_ == jury_.nodes(); }
  bool have_all_compared() const { return models_.size() == jury_.nodes(); }
  // Of the models that the nodes have once they have proceeded from a comparison.
  const std::map<NodeId, uint64_t>& hashes() const { return hashes_; }
  // The next comparison at a step repairs any difference, whatever that costs.
  void insist_on_repair() { insists_on_repair_ = true; }
  bool anyone_wants_pause() const { return wants_pause_; }
  // Forgets the arrivals, because the programs go on to the next position.
  void end();

 private:
  std::optional<NodeId> compare_models(Outbox& out);  // returns the donor for a repair
  void request_transfer(NodeId donor, Instant now, Outbox& out);

  Jury& jury_;
  std::set<NodeId> need_state_;  // nodes that have no model, or one that differs
  std::optional<NodeId> donor_;  // the node that offers its state to `need_state_`
  std::optional<NodeId> earlier_donor_;
  Instant transfer_began_;
  bool insists_on_repair_ = false;
  bool has_verdict_ = false;  // then nobody proceeds in this generation

  // At the current position.
  std::optional<Arrival> position_;
  NodeId most_senior_;
  ResultDigests models_;
  std::map<NodeId, RestOfState> rests_;
  std::map<NodeId, uint64_t> hashes_;  // of the whole states
  Repair repair_ = Repair::none;
  bool can_afford_repair_ = true;
  Duration time_of_transfers_;
  std::vector<NodeId> waiting_;  // they have arrived, and may not proceed yet
  size_t released_ = 0;
  bool has_compared_ = false;
  bool wants_pause_ = false;
};

}  // namespace hemiola::steps
