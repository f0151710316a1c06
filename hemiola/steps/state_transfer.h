// Sends the state of the user's training program (its model and optimiser), which may take
// gigabytes, from one node to others, such as a node that has just joined.
//
// The sender reads straight from the program's memory while the program waits. It sends the state
// in chunks (messages of Kind::state_chunk), each of which the receiver confirms
// (Kind::state_chunk_received). Only a fixed number of chunks, the *window*, may be unconfirmed at
// a time, so the sender needs no copy of the whole state. The first message contains only the
// state's length in bytes and Snapshot::note. Each later one contains the next bytes of the state.
// Methods do not send messages themselves, but append them to `out`.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

// A program's state as a node has received it.
struct Snapshot {
  Bytes state;
  std::string note;  // an encoding of the point in the training loop at which the state was saved
  bool is_checkpoint = false;  // the state was read from a checkpoint, not sent by another node
};

class StateSender {
 public:
  // Begins to send the state, which is the concatenation of `parts`. `tuning` gives the sizes of a
  // chunk and of the window. The memory of `parts` must stay valid until is_done().
  StateSender(std::span<const NodeId> receivers, std::vector<std::span<const std::byte>> parts,
              const std::string& note, const Tuning& tuning, Outbox& out);

  // Handles a receiver's confirmation of a chunk, and sends more if the window allows it.
  void on_chunk_received(NodeId receiver, Outbox& out);
  bool is_done() const { return progress_.empty(); }

 private:
  struct Progress {
    size_t sent = 0;                      // bytes
    size_t part = 0, offset_in_part = 0;  // where in parts_ the next chunk begins
    uint32_t unconfirmed = 0;             // messages
  };

  void send_within_window(NodeId receiver, Progress& progress, Outbox& out);

  const std::vector<std::span<const std::byte>> parts_;
  const size_t chunk_bytes_;
  const uint32_t window_;  // for each receiver
  size_t size_ = 0;
  std::map<NodeId, Progress> progress_;  // of the receivers that do not have everything yet
};

class StateReceiver {
 public:
  // Returns the snapshot once its last chunk has arrived, and is then ready for another snapshot.
  std::optional<Snapshot> on_chunk(NodeId sender, const Bytes& body, Outbox& out);

 private:
  // The buffer into which the chunks are copied. It is a plain array, because the allocator of
  // message buffers (MutableBytes) would hold on to the freed buffer for reuse, just when the next
  // training step needs that memory.
  std::shared_ptr<std::byte[]> state_;
  size_t size_ = 0;
  std::string note_;
  size_t received_ = 0;
};

}  // namespace hemiola::steps
