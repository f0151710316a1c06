#include "hemiola/table/cache/row_fetcher.h"

#include <algorithm>

namespace hemiola::table {

RowFetcher::RowFetcher(Context& context, NodeTable& table, uint32_t cache_number, OwnerLinks& links,
                       UpdateSender& sender, CacheEvictor& evictor, const WantedRows& wanted,
                       Intents& intents)
    : context_(context),
      table_(table),
      cache_number_(cache_number),
      cache_(*table.caches[cache_number]),
      links_(links),
      sender_(sender),
      evictor_(evictor),
      wanted_(wanted),
      intents_(intents),
      drafts_(context.place.nodes),
      waiting_(context.place.nodes),
      credits_(context.place.nodes),
      scratch_(table.format.length()) {}

void RowFetcher::fetch(FetchCall& call) {
  call.rows.resize(call.keys.size());
  call.slots.resize(call.keys.size());
  for (size_t i = 0; i < call.keys.size(); ++i) {
    if (i + kPrefetchDistance < call.keys.size())
      cache_.prefetch_key(call.keys[i + kPrefetchDistance]);
    const Key key = call.keys[i];
    const uint32_t slot = call.slots[i] = cache_.find_or_insert(key, table_.owner_of(key));
    call.rows[i] = cache_.value(slot);
    CacheEntry& copy = cache_.entry(slot);
    copy.pins.fetch_add(1, std::memory_order_relaxed);
    copy.used.store(true, std::memory_order_relaxed);
    if (cache_.is_fresh(copy, call.needed)) continue;

    std::vector<Waiting>& waiting = waiting_[copy.owner.value];
    if (waiting.empty() || waiting.back().call != &call) waiting.push_back({&call, {}});
    waiting.back().slots.push_back(slot);
    ++call.missing;
    request_unless_due(slot, call);
  }
  send_pulls(call.needed);
  note_waits();
}

void RowFetcher::request_unless_due(uint32_t slot, const FetchCall& call) {
  const CacheEntry& copy = cache_.entry(slot);
  // A subscribed copy becomes fresh with its owner's next round.
  const bool is_on_its_way =
      copy.pulls_in_flight > 0 && copy.requested >= call.needed && copy.requested <= call.clock;
  if (copy.is_subscribed() || is_on_its_way) return;
  const CopyMode mode = call.kind == ReadKind::lookup ? CopyMode::temporary
                        : wanted_.is_hot(copy.key)    ? CopyMode::subscription
                                                      : affordable(table_.policy.mode_on_demand());
  if (mode == CopyMode::temporary) evictor_.keep_for(slot, table_.policy.lifetime_of_temporary());
  request(slot, mode, call.needed);
}

void RowFetcher::prefetch(std::span<const Key> keys, CopyMode mode, Clock needed, int64_t clocks) {
  const size_t max_in_flight = table_.policy.fits() ? SIZE_MAX : (cache_.capacity() + 1) / 2;
  const bool is_temporary = mode == CopyMode::temporary;
  for (size_t i = 0; i < keys.size() && rows_in_flight_ < max_in_flight; ++i) {
    if (i + kPrefetchDistance < keys.size()) cache_.prefetch_key(keys[i + kPrefetchDistance]);
    const uint32_t slot = cache_.find_or_insert(keys[i], table_.owner_of(keys[i]));
    CacheEntry& copy = cache_.entry(slot);
    copy.used.store(true, std::memory_order_relaxed);
    copy.unused_refreshes = 0;
    if (is_temporary) evictor_.keep_for(slot, clocks);
    if (copy.is_subscribed() || copy.subscribing) continue;
    // If the rows are wanted for later clocks, even a copy that is fresh enough is fetched again,
    // to get newer values, provided that the link has room.
    const bool is_for_now = clocks == 1 || table_.options.staleness.bound == 0 || is_backed_up();
    const bool is_sufficient = (copy.pulls_in_flight > 0 && copy.requested >= needed) ||
                               (is_for_now && cache_.is_fresh(copy, needed));
    if (is_temporary && is_sufficient) continue;
    copy.announced = true;
    request(slot, mode, needed);
  }
  send_pulls(needed);
}

void RowFetcher::request(uint32_t slot, CopyMode mode, Clock needed) {
  CacheEntry& copy = cache_.entry(slot);
  copy.requested = copy.pulls_in_flight++ == 0 ? needed : std::max(copy.requested, needed);
  copy.subscribing |= mode != CopyMode::temporary;
  ++rows_in_flight_;
  Draft& draft = drafts_[copy.owner.value];
  if (draft.keys.size() == keys_per_pull_ || draft.mode != mode) send_pull(copy.owner, needed);
  if (draft.keys.empty()) drafted_.push_back(copy.owner);
  draft.mode = mode;
  draft.keys.push_back(copy.key);
  draft.slots.push_back(slot);
}

void RowFetcher::send_pull(NodeId owner, Clock needed) {
  Draft& draft = drafts_[owner.value];
  if (draft.keys.empty()) return;
  const uint32_t request =
      links_.send_pull(owner, {0, cache_number_, draft.mode, needed}, draft.keys);
  if (!table_.options.placement.adapts()) pulls_[request] = draft.slots;
  // A pull that has to wait for a clock says nothing about the network.
  if (!timed_pull_ && needed.value <= context_.tables.slowest) timed_pull_ = {owner, context_.now};
  draft.keys.clear();
  draft.slots.clear();
}

void RowFetcher::send_pulls(Clock needed) {
  for (const NodeId owner : drafted_) send_pull(owner, needed);
  drafted_.clear();
}

bool RowFetcher::on_rows(NodeId owner, const RowsHead& head, std::span<const std::byte> rows) {
  const RowFormat& format = table_.format;
  const RowForm& form = format.form_of_copy(head.mode == CopyMode::lease);
  if (head.mode == CopyMode::lease && !table_.policy.leases()) return false;
  std::vector<uint32_t> slots;
  std::optional<Records> records;
  if (head.request != 0) {
    auto pull = pulls_.extract(head.request);
    if (pull.empty() || pull.mapped().size() * form.bytes() != rows.size()) return false;
    slots = std::move(pull.mapped());
    records = Records{rows.data(), form.bytes()};
  } else {
    records = Records::read(rows, format, form.bytes());
    if (!records) return false;
    cache_.find(records->keys, slots);
  }
  for (size_t i = 0; i < slots.size(); ++i) {
    cache_.prefetch_ahead(slots, i);
    // A refresh may arrive after this node has ended the subscription.
    const CacheEntry* const copy =
        slots[i] == RowCache::kNoSlot ? nullptr : &cache_.entry(slots[i]);
    if (head.mode == CopyMode::refresh && (!copy || !copy->is_subscribed())) continue;
    if (!copy || copy->owner != owner) return false;
    if (head.mode != CopyMode::refresh && copy->pulls_in_flight == 0) return false;
    install(slots[i], head, packer_.get(form, records->row(i)));
  }
  if (head.mode == CopyMode::refresh && is_backed_up()) unsubscribe(owner, slots, head.complete);
  if (head.mode == CopyMode::refresh) return true;
  if (head.mode != CopyMode::temporary && credits_[owner.value] == Credit::no_subscription)
    owe_credit(owner);
  if (timed_pull_ && timed_pull_->first == owner) {
    intents_.record_round_trip(context_.now - std::exchange(timed_pull_, std::nullopt)->second);
  }
  wake_workers(owner);
  return true;
}

void RowFetcher::unsubscribe(NodeId owner, std::span<const uint32_t> slots, Clock complete) {
  for (const uint32_t slot : slots) {
    if (slot == RowCache::kNoSlot) continue;
    // The answer to a pull in flight would renew a subscription that the owner then ends.
    const CacheEntry& copy = cache_.entry(slot);
    if (copy.is_subscribed() && copy.pulls_in_flight == 0) evictor_.unsubscribe(slot, complete);
  }
  evictor_.notify_owners();
  wake_workers(owner);
  for (const auto& [call, awaited] : waiting_[owner.value]) {
    for (const uint32_t slot : awaited) {
      if (cache_.entry(slot).pulls_in_flight == 0) request_unless_due(slot, *call);
    }
    send_pulls(call->needed);
  }
}

void RowFetcher::install(uint32_t slot, const RowsHead& head, const float* row) {
  using State = CacheEntry::State;
  CacheEntry& copy = cache_.entry(slot);
  if (head.mode != CopyMode::refresh) {
    --copy.pulls_in_flight;
    --rows_in_flight_;
  }
  // Replacing the base of a copy in the middle of a step would round the step's changes differently
  // from run to run.
  if (table_.options.staleness.strict && cache_.is_fresh(copy, head.complete)) return;
  if (copy.last_push.push > head.applied && table_.options.sabotage != Sabotage::replay_skipped) {
    vec().copy(scratch_.data(), row, scratch_.size());
    sender_.replay(copy, head.applied, scratch_.data());
    row = scratch_.data();
  }
  set_values(slot, row);
  if (head.mode == CopyMode::refresh) return evictor_.count_refresh(slot);
  copy.complete = std::max(copy.complete, head.complete);
  const State granted = head.mode == CopyMode::temporary ? State::temporary
                        : head.mode == CopyMode::lease   ? State::leased
                                                         : State::subscribed;
  if (granted == State::leased && copy.state != State::leased) ++table_.relocations;
  copy.state = std::max(copy.state, granted);
  copy.subscribing &= granted == State::temporary;
}

void RowFetcher::set_values(uint32_t slot, const float* row) {
  const RowFormat& format = table_.format;
  CacheEntry& copy = cache_.entry(slot);
  float* const value = cache_.value(slot);
  // Only the event loop changes the copies of a table with an optimizer, so `dirty` is exact there.
  const bool may_have_changes =
      std::exchange(copy.has_value, true) && (format.adds() || copy.dirty);
  if (!may_have_changes || table_.options.sabotage == Sabotage::refresh_overwrites) {
    vec().copy(value, row, format.length());
    if (cache_.has_bases()) vec().copy(cache_.base(slot), row, format.length());
    return;
  }
  // The holder of a lease keeps its own state of the optimizer.
  const LatchGuard guard(*table_.latches, value);
  vec().refresh(value, cache_.base(slot), row, format.adds() ? format.length() : format.values());
}

void RowFetcher::on_round_begins(NodeId owner) {
  if (table_.policy.may_suspend_subscriptions()) arriving_rounds_.insert(owner);
  note_waits();
}

void RowFetcher::note_waits() {
  const auto has_calls = [](const std::vector<Waiting>& calls) { return !calls.empty(); };
  backlog_.set_held_up(!arriving_rounds_.empty() && std::ranges::any_of(waiting_, has_calls),
                       context_.now);
}

void RowFetcher::on_round(NodeId owner, Clock complete) {
  cache_.set_round(owner, complete);
  arriving_rounds_.erase(owner);
  owe_credit(owner);
  wake_workers(owner);
}

void RowFetcher::on_grant(std::span<const Key> keys) {
  for (const Key key : keys) {
    const uint32_t slot = cache_.find(key);
    if (slot == RowCache::kNoSlot || cache_.entry(slot).state != CacheEntry::State::subscribed)
      continue;
    cache_.entry(slot).state = CacheEntry::State::leased;
    ++table_.relocations;
  }
}

void RowFetcher::wake_workers(NodeId owner) {
  std::erase_if(waiting_[owner.value], [&](Waiting& waiting) {
    FetchCall& call = *waiting.call;
    call.missing -= std::erase_if(waiting.slots, [&](uint32_t slot) {
      return cache_.is_fresh(cache_.entry(slot), call.needed);
    });
    call.waited_for = owner;
    return waiting.slots.empty();
  });
  note_waits();
}

void RowFetcher::owe_credit(NodeId owner) {
  if (std::exchange(credits_[owner.value], Credit::owed) != Credit::owed)
    owed_credits_.push_back(owner);
}

void RowFetcher::tick() {
  backlog_.tick(context_.now);
  for (const NodeId owner : owed_credits_) {
    context_.frames.open(owner, Section::credit, table_.id);
    credits_[owner.value] = Credit::given;
  }
  owed_credits_.clear();
}

}  // namespace hemiola::table
