#include "hemiola/table/owner/push_applier.h"

#include <algorithm>
#include <tuple>

#include "hemiola/codec/zero_skipping.h"
#include "hemiola/table/clock_tree.h"
#include "hemiola/table/records.h"

namespace hemiola::table {
namespace {

// An acknowledgement that nobody waits for is only piggybacked on another frame, unless it frees
// its table's share of this many bytes of the sender's logs, which have one limit together.
constexpr size_t kBytesPerStatus = size_t{64} << 10;

}  // namespace

PushApplier::PushApplier(Context& context, NodeTable& table, std::vector<RecentPulls>& pulls,
                         OnChange on_change)
    : context_(context),
      table_(table),
      pulls_(pulls),
      on_change_(std::move(on_change)),
      applied_(context.place.participants()),
      senders_(context.place.participants()) {}

std::optional<PushApplier::Push> PushApplier::parse(NodeId from, const Bytes& body) {
  const RowFormat& format = table_.format;
  Reader reader(body);
  const auto head = reader.get<PushHead>();
  if (!reader.ok() || !format.accepts(head.kind)) return std::nullopt;
  const size_t bytes = format.form_of(head.kind).bytes();
  size_t count = head.sparse_updates;
  std::optional<Bytes> updates;
  if (count > 0) {
    updates = restore_zeros(reader, count * bytes / sizeof(float));
  } else {
    count = reader.left() / (bytes + (head.pull == 0 ? format.key_bytes() : 0));
    reader.skip(count * bytes);
    updates = body.slice(sizeof head, count * bytes);
  }
  if (!updates) return std::nullopt;
  std::shared_ptr<PulledKeys> target;
  if (head.pull != 0) {
    target = pulls_[from.value].take_named(head.pull);
  } else if (auto listed = Records::read(rest_of(reader), format, 0)) {
    target = std::make_shared<PulledKeys>(PulledKeys{.keys = std::move(listed->keys)});
  }
  if (!target || target->keys.size() != count || !reader.finished()) return std::nullopt;
  return Push{from, head, std::move(target), std::move(*updates)};
}

bool PushApplier::on_push(NodeId from, const Bytes& body) {
  std::optional<Push> push = parse(from, body);
  if (!push) return false;
  Sender& sender = senders_[from.value];
  sender.status.received = push->head.number;
  sender.unreported_bytes += std::max(body.size(), push->updates.size());  // as in its log
  schedule_ack(from, ClockTree::needs_push_acks(context_.place));
  if (!table_.options.staleness.strict || push->head.resent != 0) return apply(*push);
  held_back_.push_back(std::move(*push));
  return true;
}

void PushApplier::on_resent(NodeId from, uint64_t number) {
  applied_[from.value] = senders_[from.value].status.received = number;
}

void PushApplier::advance(Clock complete) {
  std::ranges::stable_sort(held_back_, {}, [](const Push& push) {
    return std::tuple(push.head.clock, push.head.worker);
  });
  std::erase_if(held_back_, [&](const Push& push) {
    if (push.head.clock < complete) apply(push);
    return push.head.clock < complete;
  });
}

bool PushApplier::apply(const Push& push) {
  const std::span<const OwnedRow> rows = find_rows(push);
  const auto is_foreign = [&](const OwnedRow& row) {
    return row.values == nullptr && table_.store->owned(row.partition) == nullptr;
  };
  if (std::ranges::any_of(rows, is_foreign)) return false;

  const Sabotage sabotage = push.head.number % 5 == 3 ? table_.options.sabotage : Sabotage::none;
  const int times = sabotage == Sabotage::applied_twice    ? 2
                    : sabotage == Sabotage::acked_but_lost ? 0
                                                           : 1;
  const auto* updates = reinterpret_cast<const float*>(push.updates.data());
  if (const RowForm& form = table_.format.form_of(push.head.kind); form.lossy()) {
    decoded_.resize(rows.size() * form.row_length());
    decode_rows(form, push.updates.span(), decoded_.data());
    updates = decoded_.data();
  }
  for (int time = 0; time < times; ++time)
    table_.apply(push.head.kind, push.head.step, rows, updates);
  applied_[push.from.value] = std::max(applied_[push.from.value], push.head.number);
  on_change_(rows, push.from);
  return true;
}

std::span<const OwnedRow> PushApplier::find_rows(const Push& push) {
  RowStore& store = *table_.store;
  const std::span<const Key> keys = push.target->keys;
  if (push.head.resent == 0) return push.target->rows.find_or_create(store, keys);
  // A push that the partition already contains must not count again towards admitting a row.
  const std::span<OwnedRow> rows = push.target->rows.find(store, keys);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (store.owned(rows[i].partition) && contains(rows[i], push)) {
      rows[i].values = nullptr;
    } else {
      store.create_missing(keys.subspan(i, 1), rows.subspan(i, 1));
    }
  }
  return rows;
}

bool PushApplier::contains(const OwnedRow& row, const Push& push) const {
  const auto& watermarks = table_.store->owned(row.partition)->state.watermarks;
  if (!watermarks || table_.options.sabotage == Sabotage::resent_push_repeated) return false;
  const auto last = watermarks->find(context_.identities[push.from.value]);
  return last != watermarks->end() && last->second >= push.head.number;
}

void PushApplier::set_safe(const std::vector<uint64_t>& safe) {
  for (NodeId node{0}; node.value < safe.size(); ++node.value) {
    Sender& sender = senders_[node.value];
    if (std::exchange(sender.status.safe, safe[node.value]) == safe[node.value]) continue;
    const bool is_leaving = node.value >= context_.place.nodes;
    schedule_ack(node, context_.tables.has_backups || is_leaving || node == context_.place.self ||
                           sender.unreported_bytes >= kBytesPerStatus / context_.tables.size());
  }
}

void PushApplier::schedule_ack(NodeId node, bool urgent) {
  Sender& sender = senders_[node.value];
  sender.is_urgent |= urgent;
  if (!std::exchange(sender.ack_is_pending, true)) pending_acks_.push_back(node);
}

void PushApplier::poll() {
  std::erase_if(pending_acks_, [&](NodeId node) {
    Sender& sender = senders_[node.value];
    if (!sender.is_urgent && !context_.frames.is_open(node)) return false;
    context_.frames.open(node, Section::push_status, table_.id).put(sender.status);
    if (sender.status.safe == sender.status.received) sender.unreported_bytes = 0;
    sender.ack_is_pending = sender.is_urgent = false;
    return true;
  });
}

}  // namespace hemiola::table
