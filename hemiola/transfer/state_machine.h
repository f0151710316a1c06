// Routes file requests and their answers between nodes. It never touches a file, because the event
// loop must not wait for a disk; background threads do that (file_transfer.h). Each thread has at
// most one request in flight, which bounds the memory.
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
  // Request ids start after `instance`, which must differ between a node's successive processes.
  FileStateMachine(NodeId self, uint64_t instance) : self_(self), last_id_(instance) {}

  void on(Event& event, Instant now, Outbox& out) override;

 private:
  using Id = std::pair<NodeId, uint64_t>;  // the requesting node and its request id

  void on_call(FileCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& message, Outbox& out);
  void send(uint64_t id, const AskFile& ask, Outbox& out) const;
  void on_membership(const Membership& membership, Outbox& out);
  template <class Which>
  void fail_requests(const Which& which, Outbox& out);
  void fail_requests_outside_job(Outbox& out);
  // Whether the job is known not to have this node or, for kCurrentLeader, any node but this one.
  bool is_outside_job(NodeId node) const;
  // If the leader has changed, this resends the pending requests to kCurrentLeader.
  void set_leader(NodeId leader, Outbox& out);
  // The node that kCurrentLeader stands for at present.
  std::optional<NodeId> preferred_peer() const;
  // Without a link to its server, an upload fails at once if the membership is changing, or if the
  // server is leaving the job: that node exits without a further generation.
  bool cannot_be_delivered(const AskFile& ask) const;
  // Hands received requests to the threads that wait to serve one.
  void dispatch_requests(Outbox& out);

  const NodeId self_;
  uint64_t last_id_;
  std::map<uint64_t, AskFile*> pending_;             // this node's unanswered requests
  std::deque<std::pair<Id, FileRequest>> requests_;  // received, waiting for a server thread
  std::set<Id> unanswered_;                          // received and not yet answered
  std::deque<NextFileRequest*> servers_;             // threads that wait for a request
  std::set<NodeId> clients_;                         // nodes that have asked for something
  std::set<NodeId> links_;                           // nodes to which there is a connection
  std::optional<NodeId> leader_;
  std::vector<Member> started_;  // see JoiningThrough
  Membership membership_;        // empty until it is known
  bool membership_changing_ = false;
};

}  // namespace hemiola
