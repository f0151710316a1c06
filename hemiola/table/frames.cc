#include "hemiola/table/frames.h"

#include <cstddef>

namespace hemiola::table {

Frames::Frames(const Place& place)
    : self_(place.self), streams_(place.participants()), drafts_(place.participants()) {}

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
  draft.writer->put(SectionHead{kind, static_cast<uint16_t>(table.value)});
  const size_t body_at = draft.writer->size();
  draft.writer->skip(expected_bytes + 128);
  draft.writer->rewind(body_at);
  return *draft.writer;
}

void Frames::close_section(Draft& draft) {
  const size_t bytes = draft.writer->size() - draft.section_at - sizeof(SectionHead);
  draft.writer->patch(draft.section_at + offsetof(SectionHead, bytes),
                      static_cast<uint32_t>(bytes));
}

void Frames::send(NodeId to) {
  Draft& draft = drafts_[to.value];
  if (!draft.writer) return;
  close_section(draft);
  if (to == self_) {
    split(self_, std::move(*draft.writer).take());
  } else {
    streams_.send(to, Kind::table_frame, std::move(*draft.writer), *out_);
  }
  draft.writer.reset();
}

void Frames::flush() {
  for (const NodeId node : touched_) {
    send(node);
    if (node != self_) streams_.acknowledge(node, false, *out_);
  }
  touched_.clear();
}

bool Frames::receive(const Envelope& envelope) {
  if (envelope.from.value >= drafts_.size() || envelope.from == self_) return true;
  if (envelope.body.size() < sizeof(StreamHead)) return false;
  touched_.push_back(envelope.from);
  return !streams_.accept(envelope) || split(envelope.from, envelope.body);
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
    received_.push_back({from, head.kind, TableId{head.table}, frame.slice(at, head.bytes)});
  }
  return true;
}

size_t Frames::unacknowledged_bytes(NodeId peer) const {
  const auto& draft = drafts_[peer.value].writer;
  return streams_.unacked_bytes(peer) + (draft ? draft->size() : 0);
}

}  // namespace hemiola::table
