#include "hemiola/steps/state_transfer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/steps/messages.h"

namespace hemiola::steps {

StateSender::StateSender(std::span<const NodeId> receivers,
                         std::vector<std::span<const std::byte>> parts, const std::string& note,
                         const Tuning& tuning, Outbox& out)
    : parts_(std::move(parts)),
      chunk_bytes_(tuning.state_chunk_bytes),
      window_(std::max(tuning.window / static_cast<uint32_t>(receivers.size()), 2u)) {
  for (const auto& part : parts_) size_ += part.size();
  Writer header;
  header.put<uint64_t>(size_).put_text(note);
  const Bytes body = std::move(header).take();
  for (const NodeId receiver : receivers) {
    out.send(receiver, Kind::state_chunk, body);
    send_within_window(receiver, progress_[receiver] = {.unconfirmed = 1}, out);
  }
}

void StateSender::send_within_window(NodeId receiver, Progress& progress, Outbox& out) {
  for (; progress.sent < size_ && progress.unconfirmed < window_; ++progress.unconfirmed) {
    MutableBytes chunk(std::min(chunk_bytes_, size_ - progress.sent));
    for (size_t filled = 0; filled < chunk.size();) {
      const auto rest = parts_[progress.part].subspan(progress.offset_in_part);
      const size_t count = std::min(rest.size(), chunk.size() - filled);
      if (count > 0) std::memcpy(chunk.data() + filled, rest.data(), count);
      filled += count;
      progress.offset_in_part += count;
      if (count < rest.size()) continue;
      ++progress.part;
      progress.offset_in_part = 0;
    }
    progress.sent += chunk.size();
    out.send(receiver, Kind::state_chunk, std::move(chunk).freeze());
  }
}

void StateSender::on_chunk_received(NodeId receiver, Outbox& out) {
  const auto found = progress_.find(receiver);
  require_well_formed(found != progress_.end());
  --found->second.unconfirmed;
  send_within_window(receiver, found->second, out);
  if (found->second.unconfirmed == 0) progress_.erase(found);
}

std::optional<Snapshot> StateReceiver::on_chunk(NodeId sender, const Bytes& body, Outbox& out) {
  if (state_) {
    require_well_formed(!body.empty() && body.size() <= size_ - received_);
    std::memcpy(state_.get() + received_, body.data(), body.size());
    received_ += body.size();
  } else {
    Reader in(body);
    size_ = in.get<uint64_t>();
    note_ = in.get_text();
    require_well_formed(in.finished());
    state_ = std::make_shared_for_overwrite<std::byte[]>(size_);
    received_ = 0;
  }
  out.send(sender, Kind::state_chunk_received, {});
  if (received_ < size_) return std::nullopt;
  return Snapshot{Bytes(std::exchange(state_, nullptr), 0, size_), std::move(note_)};
}

}  // namespace hemiola::steps
