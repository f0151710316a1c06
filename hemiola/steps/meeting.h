// Brings the *programs* of all nodes, which are the user's training loops, to the same position
// with the same model. It runs on the node that coordinates synchronous training
// (steps/state_machine.h).
//
// Every program announces its arrival at each synchronous step and each collective operation (a
// call that all programs make together, such as a barrier), and waits for permission to proceed.
// Its *position* is the number of steps and operations that it has completed. Three things are
// settled at each position:
//
// - Programs that arrive at different positions would wait for each other forever, so that is an
//   error.
// - If a process that has just joined has no model yet, it receives the *state* of the first
//   program to arrive, which includes the model and the optimizer's state. The new program loads
//   the state when it reaches the position at which the state was saved. The job cannot complete
//   the step or operation at that position until the new program has arrived.
// - If the programs announce hashes of their models, all nodes get the model with the most common
//   hash. Before the first step, they get that of the first node in the list of nodes instead.
//   HashPurpose (messages.h) describes the exceptions that apply after a process has joined.
//
// At a step, a program that has sent no hash and does not have to send its state may proceed at
// once, so a fast node does not wait for a slow one to finish its optimizer update. Otherwise a
// program waits for all others.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/messages.h"

namespace hemiola::steps {

class Meeting {
 public:
  // The methods identify a node by its *rank*, its index among the current nodes. names[rank] is
  // the number by which warnings and error messages refer to that node.
  explicit Meeting(std::vector<NodeId> names);

  // Notes that the node has no model yet, and must receive the state of another.
  void set_lacks_model(NodeId node) { need_state_.insert(node); }
  bool all_have_model() const { return need_state_.empty(); }

  // Returns an error message if the node is not at the same position as the others, and otherwise
  // an empty string.
  std::string on_arrival(NodeId node, const Arrival& arrival);
  // The node has received the state that it needed.
  void on_state_received(NodeId node);
  // Puts messages into `out` that tell a node to send its state, if another node needs it and no
  // transfer is under way. Returns the nodes that may now proceed.
  std::vector<NodeId> take_released(Outbox& out);

  // The announcement of the first program to arrive at the current position, if any has arrived.
  const std::optional<Arrival>& position() const { return position_; }
  bool all_have_proceeded() const { return released_ == names_.size(); }
  // Whether a program has asked for a pause after this step, to write a checkpoint.
  bool anyone_wants_pause() const { return wants_pause_; }
  // Forgets the arrivals, because the programs go on to the next position.
  void end();

 private:
  // The node whose model counts as the right one, if any node has announced a hash.
  std::optional<NodeId> elect_model() const;
  void compare_models(Outbox& out);
  void request_transfer(NodeId donor, Outbox& out);

  const std::vector<NodeId> names_;
  std::set<NodeId> need_state_;  // nodes that have no model, or one that differs
  std::optional<NodeId> donor_;  // the node that is sending its state to `need_state_`
  // Whether the user has been told that the nodes' models differed.
  bool has_warned_of_drift_ = false;

  // At the current position.
  std::optional<Arrival> position_;
  NodeId first_to_arrive_;
  std::vector<std::optional<ModelHash>> hashes_;  // of the nodes' models, by rank
  std::vector<NodeId> waiting_;                   // they have arrived, and may not proceed yet
  // The number of programs that were allowed to proceed.
  size_t released_ = 0;
  bool has_compared_ = false;  // compare_models() has compared `hashes_`
  bool wants_pause_ = false;
};

}  // namespace hemiola::steps
