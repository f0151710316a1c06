// The pushes that this node has sent for one table. Each is kept until the owners report it *safe*:
// contained in the backups or, without backups, applied.
//
// The pushes are resent if an owner fails, and are replayed on an arriving row that lacks them, so
// that a worker reads its own writes. They are numbered from 1, through all generations.
#pragma once

#include <deque>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/table/messages.h"

namespace hemiola::table {

// Refers to a record in a push. The records of one row form a list, from the latest to the
// earliest.
struct RecordRef {
  uint64_t push = 0;  // the push's number; 0: refers to nothing
  uint32_t index = 0;
};

class PushLog {
 public:
  struct Push {
    PushHead head;
    std::vector<Key> keys;
    Bytes updates;                    // encoded as in the message
    std::vector<RecordRef> previous;  // by key: the last update of its copy before this
    // These count owners. A push is first sent to one, but after a failure its rows may have
    // several.
    uint32_t not_received_by = 0;
    uint32_t not_safe_at = 0;
  };

  // Adds a push and gives it the next number. The reference is valid until the push is safe.
  Push& append(PushHead head);
  // `bytes` of the push have gone to `owner`. For each owner, call it in ascending order of pushes.
  void sent(Push& push, NodeId owner, size_t bytes);
  void confirm(NodeId owner, PushStatus status);

  // nullptr if the push is no longer needed.
  const Push* find(uint64_t number) const;
  uint64_t last_number() const { return first_ + pushes_.size() - 1; }
  bool is_received_through(uint64_t number) const { return number < first_not_received_; }
  bool is_safe_through(uint64_t number) const { return number < first_; }

  size_t bytes() const { return bytes_; }  // of the pushes that are not safe yet
  // The owner to which the largest share of those bytes was sent.
  NodeId slowest_owner() const;
  uint64_t last_not_safe_at(NodeId owner) const;  // the number of that push, or 0

  // Forgets where the pushes were sent. The caller then resends pushes_to_resend(), calls sent()
  // for each, and ends with trim().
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
