#include "hemiola/table/row_service.h"

#include <algorithm>
#include <iterator>

#include "hemiola/table/clock_tree.h"
#include "hemiola/table/owner/row_expiry.h"

namespace hemiola::table {
namespace {

// With backups, leased rows are written back at intervals of this many times
// TableOptions::sync_interval.
constexpr int64_t kSyncIntervalsPerWriteBack = 10;
// expire() returns after checking this many bytes, so that the event loop can still send
// heartbeats.
constexpr size_t kExpiryBytesPerCall = size_t{16} << 20;

}  // namespace

RowService::CacheParts::CacheParts(RowService& service, uint32_t number)
    : cache(*service.table_.caches[number]),
      sender(service.context_, service.table_, cache, service.links_),
      evictor(service.context_, service.table_, cache, sender, service.wanted_),
      fetcher(service.context_, service.table_, number, service.links_, sender, evictor,
              service.wanted_, service.intents_) {}

RowService::RowService(Context& context, NodeTable& table)
    : context_(context),
      table_(table),
      intents_(context.place, table.policy.longest_lead()),
      wanted_(table.policy, table.options.placement,
              table.policy.fits() ? SIZE_MAX : table.cache_capacity),
      links_(context, table),
      pulls_(context.place.participants(), RecentPulls(context.place.nodes, context.tables.size())),
      applier_(context, table, pulls_,
               [this](auto rows, NodeId author) { note_changes(rows, author); }),
      server_(context, table, wanted_, applier_.applied(), pulls_),
      replicator_(context, table, applier_.applied()) {
  for (uint32_t number = 0; number < table.caches.size(); ++number) {
    caches_.push_back(std::make_unique<CacheParts>(*this, number));
  }
}

bool RowService::plan(std::span<const Bytes> inventories) {
  if (!handover_.emplace(context_, table_).plan(inventories)) return false;
  const OwnershipPlan& plan = handover_->planned();
  is_balanced_ = plan.is_balanced;
  if (!is_balanced_) context_.tables.has_backups = true;
  // Without backups and rebalancing, all that is left to repair is to drop old copies.
  repairs_before_start_ = !plan.is_large || (is_balanced_ && context_.tables.copies() == 1);
  return true;
}

void RowService::start() {
  started_ = true;
  if (handover_) {
    replicator_.set_copies(handover_->other_copies(), !repairs_before_start_);
    handover_.reset();
    nodes_resending_ = context_.place.leaves() ? 0 : context_.place.participants();
    return links_.resend_log();
  }
  std::vector<OtherCopies> copies(table_.homes.size());
  for (uint32_t number = 0; number < copies.size() && context_.tables.copies() > 1; ++number) {
    if (const Partition* partition = table_.store->owned(number)) {
      copies[number] = {{context_.tables.backup_node()}, {}, partition->size()};
    }
  }
  replicator_.set_copies(std::move(copies), false);
  replicator_.start();
}

bool RowService::is_ready_for_workers() const {
  if (!started_ || nodes_resending_ > 0) return false;
  // A leaving node cannot resend its log later, so it waits until all logged pushes are safe.
  if (context_.place.leaves()) return table_.log.is_safe_through(table_.log.last_number());
  return !repairs_before_start_ || is_replicated();
}

bool RowService::is_replicated() const {
  if (context_.place.leaves()) return started_;
  return replicator_.is_repaired() && (!context_.tables.recovers() || reported_sweep_ > 0);
}

void RowService::end_generation() {
  if (!started_) return;
  for (const auto& updates : std::exchange(table_.unreported.remote, {})) {
    caches_[0]->sender.push(*updates);
    caches_[0]->sender.finish();
  }
  for (const auto& parts : caches_) {
    parts->sender.write_back_every_copy();
    parts->sender.finish();
  }
  note_changes(std::exchange(table_.unreported.owned, {}), context_.place.self);
  applier_.advance(kClockNever);
  replicator_.end_generation();
}

bool RowService::handle(const ReceivedSection& section) {
  Reader reader(section.body);
  const bool is_from_member = section.from.value < context_.place.nodes;
  switch (section.kind) {
    case Section::handover:
      return handover_ && handover_->handle(section);
    case Section::backup:
    case Section::drop:
    case Section::backup_ack:
    case Section::backup_request:
      return replicator_.handle(section);
    case Section::push:
      return applier_.on_push(section.from, section.body);
    case Section::resent:
      if (nodes_resending_ == 0) return false;
      applier_.on_resent(section.from, reader.get<uint64_t>());
      if (--nodes_resending_ > 0) return reader.finished();
      replicator_.start();
      replicator_.request_sweep(true);
      return reader.finished();
    case Section::pull:
    case Section::unsubscribe:
    case Section::released:
    case Section::credit:
      return is_from_member && handle_as_owner(section);
    case Section::rows:
    case Section::round_begins:
    case Section::round:
    case Section::recall:
    case Section::grant:
    case Section::push_status:
      return is_from_member && handle_from_owner(section);
    default:
      return false;
  }
}

bool RowService::handle_as_owner(const ReceivedSection& section) {
  Reader reader(section.body);
  const auto head = section.kind == Section::pull ? reader.get<PullHead>() : PullHead{};
  auto records = reader.ok() ? Records::read(rest_of(reader), table_.format, 0) : std::nullopt;
  if (!records) return false;
  if (section.kind == Section::pull)
    return server_.on_pull(section.from, head, std::move(records->keys));
  if (section.kind == Section::unsubscribe) server_.on_unsubscribe(section.from, records->keys);
  if (section.kind == Section::released) server_.on_released(section.from, records->keys);
  if (section.kind == Section::credit) server_.on_credit(section.from);
  return true;
}

bool RowService::handle_from_owner(const ReceivedSection& section) {
  Reader reader(section.body);
  if (section.kind == Section::push_status) {
    table_.log.confirm(section.from, reader.get<PushStatus>());
    return reader.finished();
  }
  const auto head = section.kind == Section::rows ? reader.get<RowsHead>() : RowsHead{};
  if (!reader.ok() || head.cache >= caches_.size() || head.mode > CopyMode::refresh) return false;
  if (table_.policy.bypasses_cache()) return links_.on_rows(section.from, head, rest_of(reader));
  CacheParts& parts = *caches_[head.cache];
  const auto guard = parts.cache.lock();
  bool is_well_formed = true;
  if (section.kind == Section::rows) {
    is_well_formed = parts.fetcher.on_rows(section.from, head, rest_of(reader));
  } else if (section.kind == Section::round_begins) {
    parts.fetcher.on_round_begins(section.from);
  } else if (section.kind == Section::round) {
    parts.fetcher.on_round(section.from, reader.get<Clock>());
  } else {
    const auto records = Records::read(rest_of(reader), table_.format, 0);
    is_well_formed = records && table_.policy.leases();
    if (is_well_formed && section.kind == Section::grant) parts.fetcher.on_grant(records->keys);
    if (is_well_formed && section.kind == Section::recall)
      parts.evictor.end_leases(section.from, records->keys);
  }
  parts.evictor.notify_owners();
  return is_well_formed && reader.finished();
}

void RowService::note_changes(std::span<const OwnedRow> rows, NodeId author) {
  if (context_.place.participants() == 1) return;
  const bool backs_up = context_.tables.has_backups || !replicator_.is_repaired();
  const bool refreshes = server_.directory_entries() > 0;
  for (size_t i = 0; i < rows.size() && (backs_up || refreshes); ++i) {
    if (i + kPrefetchDistance < rows.size()) __builtin_prefetch(rows[i + kPrefetchDistance].flags);
    if (backs_up) replicator_.prefetch_ahead(rows, i);
    if (rows[i].values == nullptr) continue;  // the row is not admitted yet
    if (backs_up) replicator_.note_change(rows[i]);
    if (refreshes) server_.note_change(rows[i], author);
  }
}

void RowService::request_backups() {
  if (!context_.tables.has_backups) return;
  for (NodeId owner{0}; owner.value < context_.place.nodes; ++owner.value) {
    if (const uint64_t push = table_.log.last_not_safe_at(owner); push > last_requested_push_)
      context_.frames.open(owner, Section::backup_request, table_.id).put(push);
  }
  last_requested_push_ = flushed();
}

void RowService::poll() {
  server_.poll();
  replicator_.poll();
  const Replicator::Sweep& safe = replicator_.safe_sweep();
  if (std::exchange(reported_sweep_, safe.number) != safe.number) applier_.set_safe(safe.applied);
  applier_.poll();
}

void RowService::advance(Clock complete, bool at_barrier) {
  last_push_of_complete_clocks_ = flushed();
  applier_.advance(complete);
  server_.advance(complete, at_barrier);
  if (!at_barrier) return;
  last_barrier_ = complete;
  // Workers usually wait for the backups next, so all owners begin them without a request.
  last_requested_push_ = flushed();
  if (context_.tables.has_backups) replicator_.request_sweep(true);
}

void RowService::fetch(FetchCall& call) {
  if (table_.policy.bypasses_cache()) return;
  CacheParts& parts = cache_of(call.worker);
  if (wanted_.hot_rows && call.kind == ReadKind::pull) wanted_.hot_rows->count(call.keys);
  server_.reclaim(call.leased_out, &call);
  const auto guard = parts.cache.lock();
  parts.fetcher.fetch(call);
  parts.evictor.finish();
}

void RowService::push(const TableCall& call, TablePush& part) {
  UpdateSender& sender = cache_of(call.worker).sender;
  sender.set_author(call.worker, call.clock);
  for (const auto& updates : part.remote) sender.push(*updates);
  sender.finish();
  note_changes(part.owned, context_.place.self);
  part.remote.clear();
  part.owned.clear();
}

void RowService::intend(const TableCall& call, std::span<Intent> intents) {
  for (Intent& intent : intents) intents_.add(call.worker, std::move(intent));
  CacheParts& parts = cache_of(call.worker);
  const auto guard = parts.cache.lock();
  act_on_intents(call.worker, call.clock);
  parts.evictor.finish();
}

void RowService::flush(const FlushCall& call, RowUses& uses) {
  using Operation = TableCall::Operation;
  CacheParts& parts = cache_of(call.worker);
  note_changes(uses.owned, context_.place.self);
  parts.sender.set_author(call.worker,
                          call.operation == Operation::tick ? call.clock + -1 : call.clock);
  parts.sender.mark_dirty(uses.written);
  if (call.operation == Operation::barrier) {
    table_.options.coding.lossy() ? parts.sender.write_back_exactly() : parts.sender.write_back();
  } else if (call.operation == Operation::safe_point) {
    parts.sender.send_unleased();
  } else {
    parts.sender.send_due();
  }
  const UpdateSender::Totals sent = parts.sender.finish();
  for (const auto* slots : {&uses.written, &uses.read}) {
    for (const uint32_t slot : *slots)
      parts.cache.entry(slot).pins.fetch_sub(1, std::memory_order_relaxed);
  }
  uses.owned.clear(), uses.written.clear(), uses.read.clear();
  uses.sent_rows += sent.rows;
  uses.sent_bytes += sent.bytes;

  const auto guard = parts.cache.lock();
  parts.evictor.note_unpinned();
  if (call.operation == Operation::tick) {
    if (wanted_.hot_rows) wanted_.hot_rows->tick();
    parts.fetcher.tick();
  }
  if (call.operation == Operation::tick || call.operation == Operation::barrier)
    parts.evictor.tick();
  parts.evictor.finish();
}

void RowService::expire(ExpireCall& call) {
  for (size_t bytes = 0;
       call.next_partition < table_.homes.size() && bytes < kExpiryBytesPerCall;) {
    const uint32_t number = call.next_partition++;
    Partition* const partition = table_.store->owned(number);
    if (partition == nullptr) continue;
    const auto guard = table_.store->lock();
    bytes += partition->bytes();
    const ExpiryCheck check = check_expiry(*partition, table_.options, call.step);
    if (check.expired.empty() && !check.has_dated_rows) continue;
    replicator_.note_rewrite(number);
    table_.store->remove_rows(number, check.expired);
  }
}

void RowService::act_on_intents(WorkerId worker, Clock clock) {
  CacheParts& parts = cache_of(worker);
  const CachePolicy& policy = table_.policy;
  for (Intent& intent : intents_.activate(worker, clock, context_.now)) {
    const bool is_ahead = intent.last > clock + 1 || table_.options.placement.adapts();
    const CopyMode mode =
        parts.fetcher.affordable(is_ahead ? policy.mode_on_intent() : policy.mode_on_demand());
    // A subscription is kept fresh anyway, so its first values need not wait for a clock.
    const Clock needed =
        mode == CopyMode::temporary
            ? table_.options.staleness.needed(std::max(intent.first, clock), last_barrier_)
            : table_.options.staleness.needed(clock, last_barrier_);
    if (wanted_.hot_rows) count_uses(parts.cache, intent.keys);
    if (policy.follows_intents()) wanted_.begin_intent(intent.keys);
    prefetch_rows(parts, intent.keys, mode, needed, int64_t{intent.last.value} - clock.value);
    if (policy.follows_intents()) intents_.keep(worker, std::move(intent));
  }
  for (const Intent& intent : intents_.expire(worker, clock))
    stop_wanting(parts, wanted_.end_intent(intent.keys));
  if (!wanted_.hot_rows) return;
  if (!policy.fits()) wanted_.hot_rows->set_limit(parts.cache.capacity() / 2);
  HotRows::Change change = wanted_.hot_rows->reselect();
  std::erase_if(change.cold, [&](Key key) { return wanted_.is_wanted(key); });
  prefetch_rows(parts, change.hot, CopyMode::subscription, last_barrier_, 0);
  stop_wanting(parts, change.cold);
}

// A lease serves a row that one node uses, however often, so only the uses of shared rows count. A
// subscription shows that a row is shared, because its only user would be granted the lease.
void RowService::count_uses(RowCache& cache, std::span<const Key> keys) {
  if (!table_.policy.leases()) return wanted_.hot_rows->count(keys);
  std::vector<Key> shared;
  std::ranges::copy_if(keys, std::back_inserter(shared), [&](Key key) {
    if (table_.owner_of(key) == context_.place.self) return server_.is_shared(key);
    const uint32_t slot = cache.find(key);
    return slot != RowCache::kNoSlot && cache.entry(slot).state == CacheEntry::State::subscribed;
  });
  wanted_.hot_rows->count(shared);
  wanted_.hot_rows->skip(keys.size() - shared.size());
}

void RowService::prefetch_rows(CacheParts& parts, std::span<const Key> keys, CopyMode mode,
                               Clock needed, int64_t clocks) {
  if (keys.empty()) return;
  // Copies that were dropped earlier in this event must be unsubscribed before they are requested.
  parts.evictor.notify_owners();
  if (!table_.policy.follows_intents()) return parts.fetcher.prefetch(keys, mode, needed, clocks);
  std::vector<Key> own, hot, others;
  for (const Key key : keys) {
    (table_.owner_of(key) == context_.place.self ? own
     : wanted_.is_hot(key)                       ? hot
                                                 : others)
        .push_back(key);
  }
  server_.reclaim(own, nullptr);
  parts.fetcher.prefetch(hot, CopyMode::subscription, needed, clocks);
  parts.fetcher.prefetch(others, mode, needed, clocks);
}

void RowService::stop_wanting(CacheParts& parts, std::span<const Key> keys) {
  for (const Key key : keys) {
    if (const uint32_t slot = parts.cache.find(key); slot != RowCache::kNoSlot)
      parts.evictor.review(slot);
  }
  if (table_.policy.leases()) server_.offer_leases(keys);
}

// A strict table's pushes stay in the log until their worker has ticked, so making that worker wait
// for the log to shrink would deadlock.
size_t RowService::backlog_bytes() const {
  return table_.options.staleness.strict ? 0 : table_.log.bytes();
}

bool RowService::is_delivered(uint64_t flushed) const {
  return !ClockTree::needs_push_acks(context_.place) || table_.log.is_received_through(flushed);
}

TableService::Commit RowService::begin_commit(bool urgent) {
  for (const auto& parts : caches_) {
    parts->sender.write_back();
    parts->sender.finish();
  }
  if (urgent) request_backups();
  // In a strict table, the pushes of the current clock are held back until all workers have ticked,
  // including the one that waits for this commit. So the commit covers only complete clocks.
  const bool strict = table_.options.staleness.strict;
  return {strict ? last_push_of_complete_clocks_ : flushed(), replicator_.request_sweep(urgent)};
}

bool RowService::is_committed(const Commit& commit) const {
  return table_.log.is_safe_through(commit.flushed) && reported_sweep_ >= commit.round;
}

bool RowService::holds_back_updates() const {
  return table_.options.placement.adapts() && caches_[0]->sender.holds_changes();
}

Duration RowService::time_between_commits() const {
  return Duration{
      table_.policy.leases() ? kSyncIntervalsPerWriteBack * table_.options.sync_interval.ns : 0};
}

void RowService::add_bookkeeping(TableStateMachine::Bookkeeping& sum) const {
  sum.log_bytes += table_.log.bytes();
  sum.directory_entries += server_.directory_entries();
}

}  // namespace hemiola::table
