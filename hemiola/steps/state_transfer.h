// Sends a program's state (its model and optimiser), which may take gigabytes, to other nodes. It
// should cross a slow link only once, however many nodes are behind that.
//
//   1. The donor tells all receivers the size, Snapshot::note and their order (Kind::state_offer).
//   2. Each receiver asks the donor and the receivers before it for a sample of meaningless bytes.
//      Whoever delivers it first is near, and becomes its *source*.
//   3. It asks its source for a window of the state at a time (Kind::state_wanted). The donor reads
//      straight from its waiting program's memory, and a receiver passes on what has arrived.
//   4. When all receivers have reported Kind::state_complete, the donor lets them free their
//      copies.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/core/window.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

struct Snapshot {
  Bytes state;
  std::string note;  // an encoding of the point in the training loop at which the state was saved
};

class StateTransfer {
 public:
  StateTransfer(NodeId self, const Tuning& tuning)
      : self_(self), chunk_bytes_(tuning.state_chunk_bytes), sabotage_(tuning.sabotage) {}

  // Begins to send the concatenation of `parts`, whose memory must stay valid while is_giving().
  void give(const SendState& order, std::vector<std::span<const std::byte>> parts,
            const std::string& note, Outbox& out);
  bool is_giving() const { return giving_.has_value(); }
  bool is_receiving() const { return copy_ && copy_->received < copy_->size; }

  // Returns the snapshot once its last chunk has arrived.
  std::optional<Snapshot> on_message(const Envelope& message, Instant now, Outbox& out);

 private:
  struct Giving {
    SendState order;
    std::vector<std::span<const std::byte>> parts;
    std::vector<size_t> ends;  // of the parts
    uint64_t size = 0;
    size_t complete = 0;  // receivers
  };
  struct Copy {
    uint32_t transfer = 0;
    NodeId donor;
    size_t size = 0;
    std::string note;
    Window window;
    // A plain array, because the allocator of MutableBytes would keep the freed buffer just when
    // the next step needs that memory.
    std::shared_ptr<std::byte[]> state = nullptr;
    std::optional<NodeId> source = {};
    size_t wanted = 0, received = 0;
  };
  // Of a node whose source this one is.
  struct Request {
    uint32_t transfer = 0;
    size_t wanted = 0, sent = 0;
  };

  void on_offer(const Envelope& message, Outbox& out);
  void on_chunk(const Envelope& message, Instant now);
  void on_complete(Outbox& out);
  void ask_for_more(Instant now, Outbox& out);
  void serve_requests(Outbox& out);
  Bytes read_parts(size_t offset, size_t count) const;

  const NodeId self_;
  const size_t chunk_bytes_;
  const Sabotage sabotage_;
  std::optional<Giving> giving_;
  std::optional<Copy> copy_;
  std::map<NodeId, Request> requests_;
};

}  // namespace hemiola::steps
