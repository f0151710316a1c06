// The file machine of a node: brings requests for files to the node that has them, and the answers
// back. It touches no file: threads that are no workers do (transfer/file_transfer.h), so that no
// loop waits for a disk.
//
// Each thread has one request under way, so memory is bounded by their number. When a link breaks,
// requests without an answer are sent again over the next one.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <utility>

#include "hemiola/core/state_machine.h"
#include "hemiola/transfer/calls.h"

namespace hemiola {

class FileStateMachine : public StateMachine {
 public:
  // Processes that are the same node in turn need different instances.
  explicit FileStateMachine(uint64_t instance) : last_(instance) {}

  void on(Event& event, Instant now, Outbox& out) override;

 private:
  using Id = std::pair<NodeId, uint64_t>;  // who asked, and its number

  void on_call(FileCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& message, Outbox& out);
  void send(uint64_t id, const AskFile& ask, Outbox& out) const;
  void on_membership(const Membership& membership, Outbox& out);
  // These requests fail.
  template <class Which>
  void give_up(const Which& which, Outbox& out);
  bool is_in_vain(const AskFile& ask) const;
  void hand_out(Outbox& out);

  uint64_t last_;                                    // request of this node
  std::map<uint64_t, AskFile*> asked_;               // by threads of this node, without an answer
  std::deque<std::pair<Id, FileRequest>> requests_;  // of other nodes, for the next that serves
  std::set<Id> open_;                                // requests without an answer
  std::deque<NextFileRequest*> servers_;             // threads that wait for a request
  std::set<NodeId> clients_;                         // nodes that have asked for something
  std::set<NodeId> links_;
  Membership membership_;  // no members: not known yet
  bool changes_ = false;   // the membership does
};

}  // namespace hemiola
