#include "hemiola/runtime/rows/expiry_schedule.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace hemiola::runtime {
namespace {

constexpr uint64_t kChecksPerLifetime = 4;

}  // namespace

// Takes the maximum of both counts over all workers. The only collective operation is a sum, so
// each worker writes its counts into its own elements of a vector that is otherwise zero.
void ExpirySchedule::agree_on_progress(WorkerGeneration& generation) {
  const size_t workers = generation.place().workers(), self = generation.port.worker().value;
  std::vector<double> all(2 * workers);
  all[self] = static_cast<double>(progress_.steps);
  all[workers + self] = static_cast<double>(progress_.steps_at_last_check);
  all = generation.sum(std::move(all));
  progress_ = {static_cast<uint64_t>(std::ranges::max(std::span(all).first(workers))),
               static_cast<uint64_t>(std::ranges::max(std::span(all).last(workers)))};
}

void ExpirySchedule::remove_expired_rows(WorkerGeneration& generation) {
  if (!declared_.expires_rows()) return;
  agree_on_progress(generation);
  Client& client = *generation.state->client();
  bool has_checked = false;
  for (TableId table{0}; table.value < declared_.tables().size(); ++table.value) {
    const uint64_t lifetime = declared_.table(table).growth.expire_after;
    const uint64_t period = std::max<uint64_t>(lifetime / kChecksPerLifetime, 1);
    if (lifetime == 0 || progress_.steps / period == progress_.steps_at_last_check / period)
      continue;
    if (generation.is_first_of_node()) client.expire(table, progress_.steps);
    has_checked = true;
  }
  if (!has_checked) return;
  generation.model_is_evaluated = false;
  // A worker that passes the barrier knows that the rows are also gone from all backups. If no
  // worker passes it, the check is repeated.
  client.request_safe_point(true);
  client.barrier();
  progress_.steps_at_last_check = progress_.steps;
}

}  // namespace hemiola::runtime
