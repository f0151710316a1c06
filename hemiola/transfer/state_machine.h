// Nodes without a shared file system exchange training data, checkpoints and models over the
// connections that the job also uses for training. This state machine routes a request to read or
// write a file to the node that serves it from its disk, and routes the answer back. It never
// touches a file, because the event loop must not wait for a disk; background threads do the I/O
// (file_transfer.h). Threads use the state machine through *calls*: AskFile sends a request to
// another node and waits for the answer, NextFileRequest waits for a request to serve, and
// AnswerFile answers it.
//
// Each thread has at most one request in flight, so memory is bounded by the number of threads.
// When a connection breaks, unanswered requests are resent over the next connection, unless the
// caller prefers them to fail (AskFile::waits_for_reconnect is false).
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "hemiola/core/state_machine.h"
#include "hemiola/transfer/calls.h"

namespace hemiola {

class FileStateMachine : public StateMachine {
 public:
  // Request ids count up from `instance` + 1. Successive processes of one node must pass different
  // values.
  FileStateMachine(NodeId self, uint64_t instance) : self_(self), last_id_(instance) {}

  // Handles one event, and puts the resulting actions, such as messages to send, into `out`.
  void on(Event& event, Instant now, Outbox& out) override;

 private:
  using Id = std::pair<NodeId, uint64_t>;  // the requesting node and its request id

  void on_call(FileCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& message, Outbox& out);
  void send(uint64_t id, const AskFile& ask, Outbox& out) const;
  void on_membership(const Membership& membership, Outbox& out);
  // Fails the pending requests for which `which` returns true.
  template <class Which>
  void fail_requests(const Which& which, Outbox& out);
  // Whether the job is known not to have this node or, for kCurrentLeader, any node but this one.
  // kCurrentLeader is a destination that stands for the leader (the coordinating node), or for any
  // connected node if this node is the leader or knows of none.
  bool is_outside_job(NodeId node) const;
  // If the leader has changed, this resends the pending requests to kCurrentLeader.
  void set_leader(NodeId leader, Outbox& out);
  // The node that kCurrentLeader stands for at present.
  std::optional<NodeId> preferred_peer() const;
  // True for a request to create, write or commit a file (give it its final name) if the set of
  // nodes is changing and there is no connection to the serving node. Such a request fails at once.
  bool cannot_be_delivered(const AskFile& ask) const;
  // Hands received requests to the threads that wait to serve one.
  void dispatch_requests(Outbox& out);

  const NodeId self_;
  uint64_t last_id_;                                 // the id of this node's latest request
  std::map<uint64_t, AskFile*> pending_;             // this node's unanswered requests
  std::deque<std::pair<Id, FileRequest>> requests_;  // received, waiting for a server thread
  std::set<Id> unanswered_;                          // received and not yet answered
  std::deque<NextFileRequest*> servers_;             // threads that wait for a request
  std::set<NodeId> clients_;                         // nodes that have asked for something
  std::set<NodeId> links_;                           // nodes to which there is a connection
  std::optional<NodeId> leader_;  // the node that coordinates the job, if it is known
  Membership membership_;         // the job's nodes; empty until they are known
  // A node has failed, left or joined, and the new list of the job's nodes is not in effect yet.
  bool membership_changing_ = false;
};

}  // namespace hemiola
