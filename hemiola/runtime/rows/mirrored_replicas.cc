#include "hemiola/runtime/rows/mirrored_replicas.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/core/finite.h"

namespace hemiola::runtime {

void MirroredReplicas::add(TableId table, const AveragedValues& memory) {
  Replica replica{table, memory};
  // Changes to stale values are added up only if several workers share the table.
  if (!config_.sync.averages() && !declared_.is_alone()) replica.statistics = memory.statistics;
  for (uint32_t k = 0; k < declared_.table(table).spec.rows; ++k) replica.keys.push_back(Key{k});
  replica.base.assign_range(memory.values);
  replicas_.push_back(std::move(replica));
}

// The program may have changed the statistics before its first call. The worker keeps these
// changes only if the table still has the initial values from which they were computed.
void MirroredReplicas::start(WorkerGeneration& generation) {
  copy_from_models();
  if (!are_shared()) return push_changes(generation), refresh(generation);
  // The changes wait for the first step or mean. Shares pushed now would not survive a failure.
  for (Replica& replica : replicas_) {
    rebase(generation, replica, false);
    if (!generation.node.has_initial_values) {
      std::ranges::copy(std::span(replica.base).last(replica.statistics),
                        replica.values.last(replica.statistics).begin());
    }
    copy_to_model(replica.memory);
  }
}

void MirroredReplicas::load(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) replica.is_pushed = true;
  refresh(generation);
}

void MirroredReplicas::push_changes(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) {
    if (!replica.is_pushed) push_replica(generation, replica);
    replica.is_pushed = true;
  }
}

void MirroredReplicas::push_step(WorkerGeneration& generation) {
  if (declared_.is_alone()) return;
  ++steps_since_average_;
  copy_from_models();
  for (Replica& replica : replicas_) set_statistics_aside(replica);
  push_changes(generation);
}

void MirroredReplicas::push_together(WorkerGeneration& generation) {
  copy_from_models();
  if (!are_shared()) return push_changes(generation);
  // After this barrier the tables have all steps, and every worker has read its replicas.
  generation.state->barrier();
  if (mean_.on_votes(generation.sum(mean_.vote(has_changed_replicas())))) {
    for (Replica& replica : replicas_) {
      rebase(generation, replica, mean_.keeps_contribution());
      copy_to_model(replica.memory);  // from which a repeated attempt begins
    }
    mean_.on_contribution_fixed();
    const auto steps = static_cast<double>(steps_since_average_);
    const double all_steps = generation.sum({steps})[0], share = 1.0 / generation.place().workers();
    for (Replica& replica : replicas_) {
      push_share(generation, replica, share, all_steps > 0 ? steps / all_steps : share);
    }
  }
  for (Replica& replica : replicas_) replica.is_pushed = true;
}

bool MirroredReplicas::has_changed_replicas() const {
  return std::ranges::any_of(replicas_, [this](const Replica& replica) {
    return (replica.statistics > 0 && steps_since_average_ > 0) || differs_from_base(replica);
  });
}

bool MirroredReplicas::differs_from_base(const Replica& replica) {
  return std::memcmp(replica.values.data(), replica.base.data(), replica.values.size_bytes()) != 0;
}

void MirroredReplicas::rebase(WorkerGeneration& generation, Replica& replica, bool keeps_values) {
  const auto rows =
      access_.locate(access_.for_reading(generation), replica.table, replica.keys, Access::read);
  const size_t length = declared_.table(replica.table).length;
  const size_t values_to_shift = keeps_values ? 0 : replica.values.size() - replica.statistics;
  for (size_t row = 0, i = 0; row < rows.size(); ++row) {
    for (size_t column = 0; column < length && i < replica.values.size(); ++column, ++i) {
      const float current = rows[row][column];
      if (i < values_to_shift && current != replica.base[i]) {
        replica.values[i] = current + (replica.values[i] - replica.base[i]);
      }
      replica.base[i] = current;
    }
  }
}

void MirroredReplicas::push_share(WorkerGeneration& generation, Replica& replica,
                                  double of_trained_values, double of_statistics) {
  // add() takes a single factor, which is that of the trained values. The statistics need another
  // one, so their distance from the base is scaled by the ratio of the two factors.
  const auto ratio = static_cast<float>(of_statistics / of_trained_values);
  for (size_t i = replica.values.size() - replica.statistics; i < replica.values.size(); ++i) {
    replica.base[i] = replica.values[i] - ratio * (replica.values[i] - replica.base[i]);
  }
  access_.add(generation, replica.table, replica.keys, replica.values, replica.base.data(),
              static_cast<float>(of_trained_values));
}

void MirroredReplicas::copy_from_models() {
  for (const Replica& replica : replicas_) {
    if (!replica.is_pushed && replica.own_statistics.empty()) copy_from_model(replica.memory);
  }
}

void MirroredReplicas::set_statistics_aside(Replica& replica) {
  if (replica.is_pushed || !replica.own_statistics.empty()) return;
  const std::span<float> statistics = replica.values.last(replica.statistics);
  replica.own_statistics.assign(statistics.begin(), statistics.end());
  std::ranges::copy(std::span(replica.base).last(replica.statistics), statistics.begin());
}

void MirroredReplicas::push_replica(WorkerGeneration& generation, Replica& replica) {
  // The rows of a replica's table have no gaps between them.
  const auto overwrite = [&](Parameters& rows) {
    std::ranges::copy(replica.values, rows.direct(replica.table)->base);
  };
  if (replica.refreshed_from) return overwrite(*replica.refreshed_from);
  if (!differs_from_base(replica)) return;
  Parameters& training = generation.state->training();
  if (declared_.is_alone() && replica.was_ever_refreshed && training.direct(replica.table)) {
    // The values are overwritten, because adding the difference would round them.
    require_finite(replica.values);
    access_.note_change();
    return overwrite(training);
  }
  // Tables sum the changes of all workers, whereas a replica must get their mean.
  const uint32_t divisor = declared_.averages_tables() ? 1 : generation.place().workers();
  access_.add(generation, replica.table, replica.keys, replica.values, replica.base.data(),
              1 / static_cast<float>(divisor));
}

void MirroredReplicas::refresh(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) {
    if (!replica.is_pushed) continue;
    // A collective operation refreshes the replicas only after all workers have pushed.
    mean_.on_read();
    if (mean_.is_complete()) steps_since_average_ = 0;
    access_.read(access_.for_reading(generation), replica.table, replica.keys, replica.values);
    replica.refreshed_from = declared_.averages_tables() && access_.has_changed()
                                 ? &generation.state->training()
                                 : nullptr;
    const size_t refreshed = replica.values.size() - replica.own_statistics.size();
    if (!replica.refreshed_from) {
      std::ranges::copy(replica.values.first(refreshed), replica.base.begin());
    }
    std::ranges::copy(replica.own_statistics, replica.values.subspan(refreshed).begin());
    replica.own_statistics.clear();
    copy_to_model(replica.memory);
    replica.is_pushed = false;
    replica.was_ever_refreshed = true;
  }
}

void MirroredReplicas::end_generation() {
  for (Replica& replica : replicas_) {
    if (replica.refreshed_from)
      access_.read(*std::exchange(replica.refreshed_from, nullptr), replica.table, replica.keys,
                   replica.base);
  }
}

}  // namespace hemiola::runtime
