// A log of the pushes (batches of row updates) that this node has sent for one table, which is a
// matrix of parameters that is distributed over the nodes. A push is kept until the *owners* of its
// rows, the nodes that store them, report it *safe*, which means that the backups of these rows on
// other nodes contain it too. If there are no backups, it is safe once it has been applied.
//
// The log has two uses. If an owner fails, its backup may lack the latest pushes, so they are sent
// again. And a row that arrives from its owner may lack this node's pushes that were still in
// flight, so they are applied to the received copy, which lets a worker read its own writes.
//
// Pushes are numbered from 1, and the numbers continue across changes of the membership (the set of
// nodes). Each such change begins a new *generation*.
#pragma once

#include <deque>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/table/messages.h"

namespace hemiola::table {

// Refers to a *record*, the update of one row, in a push. The records of one row form a list, from
// the latest to the earliest.
struct RecordRef {
  uint64_t push = 0;   // the push's number; 0: refers to nothing
  uint32_t index = 0;  // the record's position in the push
};

class PushLog {
 public:
  struct Push {
    PushHead head;                    // the header of its message, which includes its number
    Bytes records;                    // encoded as in the message
    std::vector<RecordRef> previous;  // for each record: the one before it for the same row
    // How many owners have yet to report it received, and how many have yet to report it safe. A
    // push is first sent to one owner, but after a failure its rows may have several.
    uint32_t not_received_by = 0;
    uint32_t not_safe_at = 0;
  };

  // Adds a push and gives it the next number. The reference is valid until the push is safe.
  Push& append(PushHead head);
  // Notes that the push, or a part of it, has been sent to `owner`. `bytes` is the size of what was
  // sent. For each owner, call it in ascending order of push number.
  void sent(Push& push, NodeId owner, size_t bytes);
  // Records the numbers of the last pushes that `owner` has reported as received and as safe.
  void confirm(NodeId owner, PushStatus status);

  // nullptr if the push is no longer needed.
  const Push* find(uint64_t number) const;
  uint64_t last_number() const { return first_ + pushes_.size() - 1; }
  // Whether all pushes up to and including `number` have been received, or are safe.
  bool is_received_through(uint64_t number) const { return number < first_not_received_; }
  bool is_safe_through(uint64_t number) const { return number < first_; }

  size_t bytes() const { return bytes_; }  // of the pushes that are not safe yet
  // The owner to which the largest share of those bytes was sent.
  NodeId slowest_owner() const;

  // Called after a change of the membership, with the new number of nodes. Forgets where the pushes
  // were sent. The caller then resends pushes_to_resend(), calls sent() for each, and ends with
  // trim().
  void begin_generation(uint32_t nodes);
  std::deque<Push>& pushes_to_resend() { return pushes_; }
  // Drops pushes from the front of the log, up to the first that is not safe yet.
  void trim();

 private:
  struct Sent {
    uint64_t number = 0;
    size_t bytes = 0;
  };
  struct Owner {
    // The pushes that were sent to this owner and that it has not yet reported safe.
    std::deque<Sent> not_safe;
    size_t received = 0;  // how many of `not_safe` the owner has received
    size_t bytes = 0;     // the total size of `not_safe`
  };

  std::deque<Push> pushes_;
  uint64_t first_ = 1;  // the number of pushes_.front()
  uint64_t first_not_received_ = 1;
  std::vector<Owner> owners_;  // by node
  size_t bytes_ = 0;
};

}  // namespace hemiola::table
