#include "hemiola/table/cache/cache_evictor.h"

#include <algorithm>

namespace hemiola::table {
namespace {

using CopyKind = CacheEntry::State;

// Fetching a row again costs about as much as this many refreshes. It costs more under lossy
// compression, where the copy must first be written back as uncompressed floats.
constexpr uint8_t kMaxUnusedRefreshes = 4;
constexpr uint8_t kMaxUnusedCodedRefreshes = 6;

}  // namespace

CacheEvictor::CacheEvictor(Context& context, NodeTable& table, RowCache& cache,
                           UpdateSender& sender, const WantedRows& wanted)
    : context_(context),
      table_(table),
      cache_(cache),
      sender_(sender),
      wanted_(wanted),
      ticks_per_clock_(context.place.workers_per_node /
                       static_cast<uint32_t>(table.caches.size())) {}

void CacheEvictor::keep_for(uint32_t slot, int64_t clocks) {
  constexpr int64_t kMaxClocksKept = 64;  // the queue of reviews must not grow without limit
  const int64_t until = ticks_ + std::min(clocks, kMaxClocksKept) * ticks_per_clock_;
  if (table_.policy.lifetime_of_temporary() > 0 && until > cache_.entry(slot).next_review) {
    schedule(slot, until);
  }
}

void CacheEvictor::schedule(uint32_t slot, int64_t tick) {
  cache_.entry(slot).next_review = tick;
  std::vector<uint32_t>& slots = reviews_[tick];
  slots.push_back(slot);
  // A program that pulls without ticking reuses the same slots again and again.
  if (slots.size() <= 2 * size_t{cache_.slots()}) return;
  std::ranges::sort(slots);
  slots.erase(std::ranges::unique(slots).begin(), slots.end());
}

// A strict table's owner holds pushes back, so a row that is fetched again would lack them.
bool CacheEvictor::can_drop(const CacheEntry& copy) const {
  return !copy.is_busy() &&
         !(table_.options.staleness.strict && table_.log.find(copy.last_push.push) != nullptr);
}

bool CacheEvictor::is_useless(const CacheEntry& copy) const {
  if (copy.state == CopyKind::free || copy.state == CopyKind::leased) return false;
  if (table_.options.sabotage == Sabotage::never_released && copy.is_subscribed()) return false;
  if (copy.state != CopyKind::subscribed) {
    if (copy.subscribing) return table_.policy.follows_intents() && !wanted_.is_wanted(copy.key);
    return table_.policy.lifetime_of_temporary() > 0 && copy.next_review <= ticks_;
  }
  if (table_.policy.follows_intents()) return !wanted_.is_wanted(copy.key);
  // A copy that was read without an intent stays, because its next reader would have to wait.
  const bool coded = table_.options.coding.lossy();
  return copy.announced && !table_.policy.replicates_all() &&
         copy.unused_refreshes >= (coded ? kMaxUnusedCodedRefreshes : kMaxUnusedRefreshes);
}

void CacheEvictor::review(uint32_t slot) {
  CacheEntry& copy = cache_.entry(slot);
  if (!is_useless(copy)) return;
  if (can_drop(copy)) return drop(slot);
  // Without a staleness bound, a copy that is always in use would never be fetched again unless it
  // is invalidated here.
  if (copy.state == CopyKind::temporary && !table_.options.staleness.bounded())
    copy.state = CopyKind::invalid;
  if (copy.next_review != ticks_ + 1) schedule(slot, ticks_ + 1);
}

void CacheEvictor::count_refresh(uint32_t slot) {
  CacheEntry& copy = cache_.entry(slot);
  if (copy.used.load(std::memory_order_relaxed)) {
    copy.used.store(false, std::memory_order_relaxed);
    copy.unused_refreshes = 0;
  } else if (copy.unused_refreshes < kMaxUnusedCodedRefreshes) {
    ++copy.unused_refreshes;
  }
  if (copy.unused_refreshes >= kMaxUnusedRefreshes) review(slot);
}

void CacheEvictor::unsubscribe(uint32_t slot, Clock complete) {
  CacheEntry& copy = cache_.entry(slot);
  if (table_.options.sabotage == Sabotage::unsubscribed_late) complete = complete + 1;
  copy.complete = std::max(copy.complete, complete);
  copy.state = CopyKind::temporary;
  unsubscribed_.add(copy.owner, copy.key);
  keep_for(slot, table_.policy.lifetime_of_temporary());
}

void CacheEvictor::tick() {
  const auto due = reviews_.extract(++ticks_);
  if (due.empty()) return;
  const std::vector<uint32_t>& slots = due.mapped();
  for (size_t i = 0; i < slots.size(); ++i) {
    cache_.prefetch_for_erasing(slots, i);
    review(slots[i]);
  }
}

void CacheEvictor::end_leases(NodeId owner, std::span<const Key> keys) {
  const Sabotage sabotage = table_.options.sabotage;
  for (const Key key : keys) {
    const uint32_t slot = cache_.find(key);
    if (slot == RowCache::kNoSlot || cache_.entry(slot).state != CopyKind::leased) continue;
    CacheEntry& copy = cache_.entry(slot);
    if (sabotage == Sabotage::write_back_lost || sabotage == Sabotage::write_back_twice) {
      const float share = sabotage == Sabotage::write_back_lost ? 1 : -1;
      for (uint32_t c = 0; c < table_.format.length(); ++c) {
        cache_.base(slot)[c] += share * (cache_.value(slot)[c] - cache_.base(slot)[c]);
      }
    }
    sender_.send_exactly(slot);
    copy.state = CopyKind::subscribed;
    if (wanted_.must_share(key)) continue;
    can_drop(copy) ? drop(slot) : schedule(slot, ticks_ + 1);
  }
  notify_owners();
  const RowFormat& format = table_.format;
  put_keys(context_.frames.open(owner, Section::released, table_.id), format, keys);
}

void CacheEvictor::drop(uint32_t slot) {
  const CacheEntry& copy = cache_.entry(slot);
  sender_.send_exactly(slot);
  if (copy.is_subscribed()) unsubscribed_.add(copy.owner, copy.key);
  cache_.erase(slot);
}

void CacheEvictor::finish() {
  if (std::exchange(last_capacity_, cache_.capacity()) > cache_.capacity()) shrink();
  if (cache_.size() >= size_of_next_search_) evict();
  notify_owners();
}

void CacheEvictor::shrink() {
  for (auto slot = static_cast<uint32_t>(cache_.capacity()); slot < cache_.slots(); ++slot) {
    const CacheEntry& copy = cache_.entry(slot);
    if (copy.state != CopyKind::free && can_drop(copy)) drop(slot);
  }
  cache_.release_memory();
}

void CacheEvictor::evict() {
  for (size_t steps = 2 * size_t{cache_.slots()}; steps > 0 && cache_.size() > cache_.capacity();
       --steps) {
    hand_ = hand_ + 1 < cache_.slots() ? hand_ + 1 : 0;
    CacheEntry& copy = cache_.entry(hand_);
    if (copy.state == CopyKind::free || !can_drop(copy)) continue;
    if (copy.used.load(std::memory_order_relaxed)) {
      copy.used.store(false, std::memory_order_relaxed);
    } else {
      drop(hand_);
    }
  }
  // If the budget is still exceeded, all copies are in use. Searching them again at every call of a
  // long step would take quadratic time.
  size_of_next_search_ = cache_.size() > cache_.capacity() ? cache_.size() * 9 / 8 : 0;
}

void CacheEvictor::notify_owners() {
  sender_.finish();
  unsubscribed_.send(context_.frames, Section::unsubscribe, table_.id, table_.format);
}

}  // namespace hemiola::table
