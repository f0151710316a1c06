// Sends a program's state (its model and optimiser), which may take gigabytes, to other nodes.
//
// The sender reads straight from the program's memory while the program waits, and only a window of
// chunks may be unconfirmed, so it needs no copy of the whole state. The first Kind::state_chunk
// contains only the length in bytes and Snapshot::note, and each later one the next bytes.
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

struct Snapshot {
  Bytes state;
  std::string note;  // an encoding of the point in the training loop at which the state was saved
};

class StateSender {
 public:
  // Begins to send the concatenation of `parts`, whose memory must stay valid until is_done().
  StateSender(std::span<const NodeId> receivers, std::vector<std::span<const std::byte>> parts,
              const std::string& note, const Tuning& tuning, Outbox& out);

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
  // This is a plain array, because the allocator of MutableBytes would keep the freed buffer just
  // when the next step needs that memory.
  std::shared_ptr<std::byte[]> state_;
  size_t size_ = 0;
  std::string note_;
  size_t received_ = 0;
};

}  // namespace hemiola::steps
