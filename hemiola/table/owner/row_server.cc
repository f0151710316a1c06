#include "hemiola/table/owner/row_server.h"

#include <algorithm>

#include "hemiola/core/finite.h"

namespace hemiola::table {
namespace {

// In bytes. Timing a round (cache/backlog_detector.h) costs a message, which a few packets dwarf.
constexpr size_t kSmallestTimedRound = 4096;

}  // namespace

RowServer::RowServer(Context& context, NodeTable& table, const WantedRows& wanted,
                     const std::vector<uint64_t>& applied, std::vector<RecentPulls>& pulls)
    : context_(context),
      table_(table),
      wanted_(wanted),
      applied_(applied),
      pulls_(pulls),
      directory_(context.place.nodes),
      subscribers_(context.place.nodes),
      initial_(table.format.length()) {}

bool RowServer::on_pull(NodeId from, const PullHead& head, std::vector<Key> keys) {
  const bool is_valid_mode =
      head.mode == CopyMode::temporary ||
      (head.mode == CopyMode::subscription && table_.policy.has_subscriptions()) ||
      (head.mode == CopyMode::lease && table_.policy.leases());
  const auto is_owned_here = [&](Key key) { return table_.owner_of(key) == context_.place.self; };
  if (!is_valid_mode || head.request == 0 || !std::ranges::all_of(keys, is_owned_here))
    return false;
  Pull pull{from, head, std::make_shared<PulledKeys>(PulledKeys{head.request, std::move(keys)})};
  pulls_[from.value].add(pull.asked);
  if (head.needed > complete_) {
    early_pulls_.push_back(std::move(pull));
  } else {
    serve(pull);
  }
  return true;
}

void RowServer::serve(const Pull& pull) {
  if (!table_.options.placement.adapts()) return serve_in_order(pull);
  const CopyMode mode = pull.head.mode;
  auto& [request, keys, rows] = *pull.asked;
  // Reading creates no row, but a subscription needs one.
  const auto found = mode == CopyMode::temporary ? rows.find(*table_.store, keys)
                                                 : rows.find_or_create(*table_.store, keys);
  outgoing_.clear();
  for (size_t i = 0; i < found.size(); ++i) {
    const OwnedRow& row = found[i];
    if (mode != CopyMode::temporary || (row.values && row.has(OwnedRow::kInDirectory))) {
      serve_row(directory_.find_or_insert(keys[i], row), pull.from, mode);
    } else {
      outgoing_.push_back({keys[i], row.values});
    }
  }
  send_rows(pull.from, mode, outgoing_);
  send_collected();
}

void RowServer::serve_in_order(const Pull& pull) {
  auto& [request, keys, rows] = *pull.asked;
  const RowForm& form = table_.format.form_of_copy(false);
  const RowsHead head{applied_[pull.from.value], request, pull.head.cache, pull.head.mode,
                      complete_};
  const size_t bytes = keys.size() * form.bytes();
  std::byte* const to =
      context_.frames.open(pull.from, Section::rows, table_.id, sizeof head + bytes)
          .put(head)
          .skip(bytes);
  const RowTargets floats{reinterpret_cast<float*>(to), form.row_length()};
  const auto found = rows.find(*table_.store, keys, form.lossy() ? nullptr : &floats);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (found[i].values && !form.lossy()) continue;
    packer_.put(form, found[i].values ? found[i].values : missing_row(keys[i]),
                to + i * form.bytes());
  }
  if (!form.lossy()) require_finite({floats.array, bytes / sizeof(float)});
  if (head.mode == CopyMode::temporary) return;
  // A worker that has changed a row since it was copied reports that after this event.
  table_.store->create_missing(keys, found);
  for (size_t i = 0; i < keys.size(); ++i)
    directory_.subscribe(directory_.find_or_insert(keys[i], found[i]), pull.from);
}

void RowServer::serve_row(Directory::EntryId id, NodeId to, CopyMode mode) {
  Directory::Entry& entry = directory_[id];
  const bool is_leased_out = entry.recalling || (entry.holder && entry.holder != to);
  if (is_leased_out && table_.options.sabotage != Sabotage::recall_skipped) {
    recall(id);
    waiters_[id].push_back({to, mode});
    return;
  }
  if (mode != CopyMode::temporary) {
    directory_.subscribe(id, to);
    const bool is_sole_user =
        (entry.subscribers == 1 || is_leased_out) && !wanted_.must_share(entry.key);
    if (mode == CopyMode::lease && is_sole_user) directory_.set_holder(id, to);
    mode = entry.holder == to ? CopyMode::lease : CopyMode::subscription;
  }
  answers_[{to, mode}].push_back({entry.key, entry.row.values});
}

void RowServer::recall(Directory::EntryId id) {
  Directory::Entry& entry = directory_[id];
  if (!std::exchange(entry.recalling, true)) recalls_.add(*entry.holder, entry.key);
}

void RowServer::reclaim(std::span<const Key> keys, FetchCall* call) {
  for (const Key key : keys) {
    const Directory::EntryId id = directory_.find(key);
    if (id == Directory::kNoEntry || !directory_[id].holder) continue;
    recall(id);
    if (call == nullptr) continue;
    waiters_[id].push_back({.call = call});
    ++call->missing;
  }
  send_collected();
}

void RowServer::on_released(NodeId from, std::span<const Key> keys) {
  for (const Key key : keys) {
    const Directory::EntryId id = directory_.find(key);
    if (id == Directory::kNoEntry || !std::exchange(directory_[id].recalling, false)) continue;
    directory_.set_holder(id, std::nullopt);
    auto waiting = waiters_.extract(id);
    if (!waiting.empty()) {
      // Waiters that ask for a lease are served last, because a new lease would make the others
      // wait again.
      std::ranges::stable_sort(waiting.mapped(), {}, &Waiter::mode);
      for (const Waiter& waiter : waiting.mapped()) {
        if (waiter.call == nullptr) {
          serve_row(id, waiter.node, waiter.mode);
        } else {
          --waiter.call->missing;
          waiter.call->waited_for = from;
        }
      }
    }
    directory_.erase_if_unused(id);
  }
  send_collected();
}

void RowServer::on_unsubscribe(NodeId from, std::span<const Key> keys) {
  for (const Key key : keys) {
    const Directory::EntryId id = directory_.find(key);
    if (id == Directory::kNoEntry) continue;
    directory_.unsubscribe(id, from);
    offer_lease(id);
    directory_.erase_if_unused(id);
  }
  send_collected();
}

void RowServer::offer_leases(std::span<const Key> keys) {
  for (const Key key : keys) {
    if (const auto id = directory_.find(key); id != Directory::kNoEntry) offer_lease(id);
  }
  send_collected();
}

void RowServer::offer_lease(Directory::EntryId id) {
  const Directory::Entry& entry = directory_[id];
  if (!table_.policy.leases() || entry.subscribers != 1 || entry.holder || entry.recalling ||
      wanted_.is_wanted(entry.key)) {
    return;
  }
  directory_.set_holder(id, directory_.first_subscriber(id));
  grants_.add(*entry.holder, entry.key);
}

void RowServer::send_collected() {
  for (const auto& [to, rows] : answers_) send_rows(to.first, to.second, rows);
  answers_.clear();
  grants_.send(context_.frames, Section::grant, table_.id, table_.format);
  recalls_.send(context_.frames, Section::recall, table_.id, table_.format);
}

void RowServer::send_rows(NodeId to, CopyMode mode, std::span<const Outgoing> rows) {
  const RowFormat& format = table_.format;
  const RowForm& form = format.form_of_copy(mode == CopyMode::lease);
  const size_t record_bytes = format.key_bytes() + form.bytes();
  const RowsHead head{.applied = applied_[to.value], .mode = mode, .complete = complete_};
  while (!rows.empty()) {
    const size_t count = std::min(rows.size(), kSectionBytes / record_bytes + 1);
    Writer& writer =
        context_.frames.open(to, Section::rows, table_.id, sizeof head + count * record_bytes);
    std::byte* at = writer.put(head).skip(count * record_bytes);
    for (size_t i = 0; i < count; ++i, at += form.bytes()) {
      if (i + kPrefetchDistance < count)
        prefetch_row(rows[i + kPrefetchDistance].values, format.length());
      at = format.put_key(rows[i].key, at);
      packer_.put(form, rows[i].values ? rows[i].values : missing_row(rows[i].key), at);
    }
    rows = rows.subspan(count);
  }
}

const float* RowServer::missing_row(Key key) {
  initialise_row(table_.options.spec, key, initial_);
  if (table_.options.growth.any())
    initial_.back() = -static_cast<float>(table_.store->pushes_to_admit(key));
  return initial_.data();
}

void RowServer::advance(Clock complete, bool at_barrier) {
  complete_ = complete;
  if (at_barrier) last_barrier_ = complete;
  rounds_may_be_due_ = true;
  std::erase_if(early_pulls_, [&](const Pull& pull) {
    if (pull.head.needed <= complete_) serve(pull);
    return pull.head.needed <= complete_;
  });
}

void RowServer::on_credit(NodeId from) {
  subscribers_[from.value].has_credit = true;
  rounds_may_be_due_ = true;
}

void RowServer::poll() {
  if (!std::exchange(rounds_may_be_due_, false) || directory_.size() == 0) return;
  for (NodeId node{0}; node.value < subscribers_.size(); ++node.value) {
    if (directory_.has_subscriptions(node) && is_round_due(node)) send_round(node);
  }
}

bool RowServer::is_round_due(NodeId node) const {
  const Subscriber& subscriber = subscribers_[node.value];
  const bool bounded = table_.options.staleness.bounded();
  if (subscriber.announced_clock < (bounded ? complete_ : last_barrier_)) return true;
  if (!subscriber.has_credit) return false;
  // Without a staleness bound, a round that has no rows only serves the statistics, so it is only
  // piggybacked on another message.
  return directory_.has_stale_copies(node) ||
         (subscriber.announced_clock < complete_ && context_.frames.is_open(node));
}

void RowServer::send_round(NodeId to) {
  outgoing_.clear();
  for (const Directory::EntryId id : directory_.take_stale(to)) {
    outgoing_.push_back({directory_[id].key, directory_[id].row.values});
  }
  const size_t bytes = outgoing_.size() * table_.format.form_of_copy(false).bytes();
  if (table_.policy.may_suspend_subscriptions() && bytes >= kSmallestTimedRound) {
    context_.frames.open(to, Section::round_begins, table_.id);
    context_.frames.send(to);
  }
  send_rows(to, CopyMode::refresh, outgoing_);
  context_.frames.open(to, Section::round, table_.id).put(complete_);
  Subscriber& subscriber = subscribers_[to.value];
  subscriber.has_credit = false;
  subscriber.announced_clock = complete_;
}

}  // namespace hemiola::table
