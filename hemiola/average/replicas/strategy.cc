#include "hemiola/average/replicas/strategy.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "hemiola/average/groups/groups.h"
#include "hemiola/average/schemes/diloco.h"
#include "hemiola/average/schemes/fastest_only.h"
#include "hemiola/average/schemes/gossip.h"
#include "hemiola/average/schemes/mean_rounds.h"
#include "hemiola/average/schemes/merging.h"
#include "hemiola/average/schemes/neighbour_rounds.h"
#include "hemiola/core/finite.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

ReplicaGroup::ReplicaGroup(ReplicaSet& replicas) : replicas_(replicas) {
  for (uint32_t w = 0; w < place().workers_per_node; ++w) {
    local_.push_back(WorkerId{place().first_worker().value + w});
  }
  states_.resize(local_.size());
}

std::span<float> ReplicaGroup::values(WorkerId worker) {
  for (uint32_t chunk = 0; chunk < state(worker).is_uncollected.size(); ++chunk)
    values(worker, chunk);
  return replica(worker).values();
}

std::span<float> ReplicaGroup::values(WorkerId worker, uint32_t chunk) {
  const std::span<float> part = chunking().chunk_of(replica(worker).values(), chunk);
  std::vector<bool>& is_uncollected = state(worker).is_uncollected;
  if (!is_uncollected.empty() && is_uncollected[chunk]) {
    is_uncollected[chunk] = false;
    replica(worker).collect_range(chunk * chunking().values, part.size());
    require_finite(part);
  }
  return part;
}

void ReplicaGroup::offer_changes(WorkerId worker) {
  State& s = state(worker);
  if (!s.is_lent) return;
  values(worker);  // the update overwrites the rows
  replica(worker).write_update(!s.updates.empty());
  s.updates.assign_range(std::views::iota(0u, chunks()));
  s.offered_changes = s.changes;
}

void ReplicaGroup::release(WorkerId worker, Outbox& out, bool has_changed_values) {
  State& s = state(worker);
  HEMIOLA_CHECK(s.step);
  StepCall& call = *std::exchange(s.step, nullptr);
  const bool updates_rows = s.is_collected && s.is_uncollected.empty();
  if (updates_rows) replicas_.of(worker).update_rows();
  call.has_changed_rows = updates_rows && has_changed_values;
  call.updates = take_updates(worker);
  s.changes = s.offered_changes = 0;
  out.complete(call);
}

std::vector<ValueRange> ReplicaGroup::take_updates(WorkerId worker) {
  std::vector<uint32_t> chunks = std::exchange(state(worker).updates, {});
  std::ranges::sort(chunks);
  std::vector<ValueRange> ranges;
  for (const uint32_t chunk : chunks) {
    const size_t first = chunk * chunking().values;
    if (ranges.empty() || ranges.back().first + ranges.back().count != first)
      ranges.push_back({first, 0});
    ranges.back().count += std::min(chunking().values, values() - first);
  }
  return ranges;
}

void require_codec_fits(const AverageRule& rule, const CodecRule& codec) {
  using Rule = AverageRule::Kind;
  if (codec == CodecRule::Kind::none) return;
  if (rule.merges()) {
    throw Error("sync.compress = \"" + codec.name() +
                "\" cannot be used with the scheme merge; average at a fixed interval, such as "
                "sync.scheme = \"local(64)\"");
  }
  if (rule.keeps_replicas_equal()) return;
  const bool has_small_error = codec == CodecRule::Kind::bf16 ||
                               (codec.kind == CodecRule::Kind::quantise && codec.bits >= 4);
  if (rule.kind == Rule::groups && !has_small_error) {
    throw Error("\"" + rule.name() + "\" has no error feedback for its deltas, so \"" +
                codec.name() +
                "\" loses too much precision; choose bf16, quantise(8) or quantise(4)");
  }
  if (codec == CodecRule::Kind::sign) {
    throw Error("under \"" + rule.name() + "\" the codec \"sign\" converges too slowly when " +
                "replicas differ in only some values; choose quantise(2) or topk(SHARE)");
  }
}

std::unique_ptr<Strategy> make_strategy(ReplicaGroup& replica_group) {
  require_codec_fits(replica_group.options().rule, replica_group.options().codec);
  using Rule = AverageRule::Kind;
  switch (replica_group.options().rule.kind) {
    case Rule::local:
      if (replica_group.options().rule.merges()) return std::make_unique<Merging>(replica_group);
      return std::make_unique<MeanRounds>(replica_group);
    case Rule::allreduce:
    case Rule::outer:
      return std::make_unique<MeanRounds>(replica_group);
    case Rule::diloco:
      return std::make_unique<Diloco>(replica_group);
    case Rule::groups:
      return std::make_unique<GroupRounds>(replica_group);
    case Rule::gossip:
      return std::make_unique<Gossip>(replica_group);
    case Rule::consensus:
    case Rule::backup:
      if (replica_group.options().sabotage == AverageSabotage::fastest_only) {
        return std::make_unique<FastestOnly>(replica_group);
      }
      return std::make_unique<NeighbourRounds>(replica_group);
    default:
      throw Error("\"" + replica_group.options().rule.name() + "\" is not implemented");
  }
}

}  // namespace hemiola
