#include "hemiola/table/cache/owner_links.h"

#include <map>

#include "hemiola/codec/zero_skipping.h"
#include "hemiola/table/records.h"

namespace hemiola::table {

uint32_t OwnerLinks::send_pull(NodeId owner, PullHead head, std::vector<Key> keys) {
  if (++last_request_ == 0) ++last_request_;
  head.request = last_request_;
  const size_t bytes = sizeof head + keys.size() * table_.format.key_bytes();
  put_keys(context_.frames.open(owner, Section::pull, table_.id, bytes).put(head), table_.format,
           keys);
  recent_[owner.value].add(std::make_shared<PulledKeys>(PulledKeys{head.request, std::move(keys)}));
  return head.request;
}

size_t OwnerLinks::send_part(NodeId owner, PushLog::Push& push, std::span<const Key> keys,
                             std::span<const std::byte> updates) {
  table_.log.sent(push, owner, keys.size_bytes() + updates.size());
  PushHead head = push.head;
  const std::optional<size_t> sparse_size = size_without_zeros(updates);
  if (sparse_size) head.sparse_updates = static_cast<uint32_t>(keys.size());
  if (const auto pull = recent_[owner.value].take_with(keys)) {
    head.pull = pull->request;
    keys = {};
  }
  const size_t bytes = sparse_size.value_or(updates.size()),
               key_bytes = keys.size() * table_.format.key_bytes();
  Writer& writer =
      context_.frames.open(owner, Section::push, table_.id, sizeof head + bytes + key_bytes);
  std::byte* const to = writer.put(head).skip(bytes);
  if (sparse_size) {
    skip_zeros(updates, {to, bytes});
  } else {
    std::memcpy(to, updates.data(), bytes);
  }
  put_keys(writer, table_.format, keys);
  return bytes + key_bytes;
}

void OwnerLinks::resend_log() {
  struct Part {
    std::vector<Key> keys;
    std::vector<std::byte> updates;
  };
  for (PushLog::Push& push : table_.log.pushes_to_resend()) {
    if (table_.options.sabotage == Sabotage::resend_skipped) break;
    push.head.resent = 1;
    const size_t bytes = table_.format.form_of(push.head.kind).bytes();
    std::map<NodeId, Part> parts;
    for (const std::byte* update = push.updates.data(); const Key key : push.keys) {
      Part& part = parts[table_.owner_of(key)];
      part.keys.push_back(key);
      part.updates.insert(part.updates.end(), update, update + bytes);
      update += bytes;
    }
    for (const auto& [owner, part] : parts) send_part(owner, push, part.keys, part.updates);
  }
  table_.log.trim();
  for (NodeId node{0}; node.value < context_.place.nodes; ++node.value) {
    context_.frames.open(node, Section::resent, table_.id).put(table_.log.last_number());
  }
}

void OwnerLinks::request(std::shared_ptr<RowRequest> request) {
  const PullHead head{.mode = CopyMode::temporary, .needed = request->needed};
  const uint32_t number = send_pull(request->owner, head, request->keys);
  unanswered_[number] = std::move(request);
}

bool OwnerLinks::on_rows(NodeId owner, const RowsHead& head, std::span<const std::byte> rows) {
  const auto answered = unanswered_.extract(head.request);
  if (answered.empty()) return false;
  RowRequest& request = *answered.mapped();
  const RowForm& form = table_.format.form_of_copy(false);
  if (owner != request.owner || rows.size() != request.keys.size() * form.bytes()) return false;
  decode_rows(form, rows, reinterpret_cast<float*>(request.rows.data()));
  request.complete = head.complete;
  request.applied = head.applied;
  request.is_answered.store(true, std::memory_order_release);
  return true;
}

}  // namespace hemiola::table
