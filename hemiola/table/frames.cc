#include "hemiola/table/frames.h"

namespace hemiola::table {

Frames::Frames(const Place& place, size_t max_message_bytes)
    : self_(place.self),
      streams_(place.participants(), max_message_bytes),
      drafts_(place.participants()) {}

Writer& Frames::open(NodeId to, Section kind, TableId table, size_t expected_bytes) {
  Draft& draft = drafts_[to.value];
  // Appending a long section would copy the frame, which costs more than another message.
  const size_t so_far = draft.writer ? draft.writer->size() : 0;
  if (so_far > kSectionBytes || (so_far > kSectionBytes / 16 && expected_bytes > so_far / 4))
    send(to);
  if (draft.writer) {
    close_section(draft);
  } else {
    // The extra room is for the short sections that usually follow.
    draft.writer.emplace(expected_bytes + 256).put(StreamHead{});
    touched_.push_back(to);
  }
  draft.section_at = draft.writer->size();
  draft.section = {static_cast<uint8_t>(kind), static_cast<uint16_t>(table.value), 0};
  draft.writer->put(draft.section);
  const size_t body_at = draft.writer->size();
  draft.writer->skip(expected_bytes + 128);
  draft.writer->rewind(body_at);
  return *draft.writer;
}

void Frames::close_section(Draft& draft) {
  draft.section.bytes = draft.writer->size() - draft.section_at - sizeof(SectionHead);
  draft.writer->patch(draft.section_at, draft.section);
}

void Frames::send(NodeId to) {
  Draft& draft = drafts_[to.value];
  if (!draft.writer) return;
  close_section(draft);
  if (to == self_) {
    split(self_, std::move(*draft.writer).take());
  } else {
    streams_.send(to, std::move(*draft.writer), *out_);
  }
  draft.writer.reset();
}

void Frames::flush() {
  for (const NodeId node : touched_) {
    send(node);
    if (node != self_) streams_.flush(node, *out_);
  }
  touched_.clear();
}

bool Frames::receive(const Envelope& envelope) {
  if (envelope.from.value >= drafts_.size() || envelope.from == self_) return true;
  touched_.push_back(envelope.from);
  const std::optional<Bytes> frame = streams_.receive(envelope);
  return frame && (frame->empty() || split(envelope.from, *frame));
}

bool Frames::receive_own() {
  send(self_);
  return !received_.empty();
}

bool Frames::split(NodeId from, const Bytes& frame) {
  Reader reader(frame);
  reader.get<StreamHead>();
  while (reader.left() > 0) {
    const auto head = reader.get<SectionHead>();
    const size_t at = frame.size() - reader.left();
    reader.skip(head.bytes);
    if (!reader.ok() || head.bytes % sizeof(float) != 0) return false;
    received_.push_back({from, static_cast<Section>(head.kind),
                         TableId{static_cast<uint32_t>(head.table)}, frame.slice(at, head.bytes)});
  }
  return true;
}

size_t Frames::unacknowledged_bytes(NodeId peer) const {
  const auto& draft = drafts_[peer.value].writer;
  return streams_.unacknowledged_bytes(peer) + (draft ? draft->size() : 0);
}

}  // namespace hemiola::table
