#include "hemiola/train/epochs.h"

#include <algorithm>
#include <cmath>
#include <string>

#include "hemiola/core/check.h"

namespace hemiola {

EpochRecord record_of(const NodeShare& share, std::span<const PassTotals> passes, uint32_t epoch) {
  const PassTotals& trained = passes[2 * size_t{epoch}];
  EpochRecord record;
  record.epoch = epoch + 1;
  const auto at = [](const std::vector<double>& v, size_t i) { return i < v.size() ? v[i] : 0; };
  const double examples = at(trained.blocks, 1);
  record.loss = examples > 0 ? at(trained.blocks, 0) / examples : 0;
  record.samples = static_cast<uint64_t>(examples);
  record.seconds = trained.ended - (epoch == 0 ? 0 : passes[2 * size_t{epoch} - 1].ended);
  record.elapsed = trained.ended;
  if (share.replicas && !share.replicas->shared()) {
    // Sums over all workers: of distances, and of the mean's length, which is the same for each.
    const double workers = std::max(1.0, at(trained.reduced, 2));
    const double length2 = std::max(at(trained.reduced, 1) / workers, 1e-30);
    record.spread = std::sqrt(at(trained.reduced, 0) / workers / length2);
  }
  if (2 * size_t{epoch} + 1 >= passes.size()) return record;
  const PassTotals& evaluated = passes[2 * size_t{epoch} + 1];
  record.elapsed = evaluated.ended;
  if (!share.settings.evaluates(epoch)) return record;
  std::vector<double> sums = evaluated.blocks;
  sums.resize(share.task.metric_sums());
  record.metrics = share.task.metrics(sums);
  return record;
}

std::vector<EpochRecord> records_of(const NodeShare& share, std::span<const PassTotals> passes) {
  std::vector<EpochRecord> done;
  for (uint32_t e = 0; e < passes.size() / 2; ++e) done.push_back(record_of(share, passes, e));
  return done;
}

void refuse_divergence(const NodeShare& share, std::span<const PassTotals> passes, bool thorough) {
  const auto epoch = static_cast<uint32_t>(passes.size() / 2);
  const EpochRecord record = record_of(share, passes, epoch);
  const double first = record_of(share, passes, 0).loss;
  const auto useless = [&] {
    return thorough && share.settings.is_last(epoch) && first > 0 && record.loss > 2 * first &&
           record.loss > 2 * share.task.guessing();
  };
  if (std::isfinite(record.loss) && !useless()) return;
  throw Error("training diverged: the loss of epoch " + std::to_string(record.epoch) + " is " +
              std::to_string(record.loss) + ", that of epoch 1 was " + std::to_string(first) +
              "; lower train.learning_rate, or take fewer workers");
}

std::vector<uint32_t> parts_of(WorkerId worker, const NodeShare& share,
                               const Checkpoints::Sum& sum) {
  const Place& place = share.tables.place();
  const bool rotates = share.tables.rotated();
  std::vector<double> node(share.task.evaluation_parts());
  for (uint32_t part = 0; part < node.size(); ++part) {
    const bool here = rotates && share.tables.rows(TableId{0}).owns(share.task.partition_for(part));
    node[part] = !rotates ? part : here && worker == place.first_worker() ? place.self.value : 0;
  }
  // Also a piece that is on its way gets exactly one node.
  if (rotates) node = sum(std::move(node));
  std::vector<uint32_t> parts;
  uint32_t turn = worker.value - place.first_worker().value;
  for (uint32_t part = 0; part < share.task.evaluation_parts(); ++part) {
    if (static_cast<uint32_t>(node[part]) % place.nodes != place.self.value) continue;
    if (turn == 0) parts.push_back(part);
    turn = turn == 0 ? place.workers_per_node - 1 : turn - 1;
  }
  return parts;
}

RunTotals totals_of_all(WorkerTotals spent, const NodeCounters& node, const TableSet& tables,
                        WorkerId worker, const Checkpoints::Sum& sum) {
  const Place& place = tables.place();
  std::vector<double> own = {spent.time.compute,
                             spent.time.evaluate,
                             spent.time.idle,
                             spent.time.average,
                             static_cast<double>(node.bytes_sent),
                             static_cast<double>(node.messages),
                             node.cpu_seconds,
                             static_cast<double>(spent.gaps.held),
                             static_cast<double>(spent.gaps.passed_over)};
  const auto delays = spent.delays.pack();
  own.insert(own.end(), delays.begin(), delays.end());
  const size_t own_values = own.size();
  const StatsSum packing(tables.size(), place.nodes, place.workers());
  const auto packed = packing.pack(spent.tables, worker);
  own.insert(own.end(), packed.begin(), packed.end());
  const auto sums = sum(std::move(own));
  RunTotals totals;
  totals.time.compute = sums[0];
  totals.time.evaluate = sums[1];
  totals.time.idle = sums[2];
  totals.time.average = sums[3];
  totals.bytes_sent = static_cast<uint64_t>(sums[4]);
  totals.messages = static_cast<uint64_t>(sums[5]);
  totals.cpu_seconds = sums[6];
  totals.gaps = {static_cast<uint64_t>(sums[7]), static_cast<uint64_t>(sums[8])};
  totals.rounds = std::move(spent.rounds);
  totals.delays = DelayHistogram::unpack(
      std::span(sums).subspan(own_values - DelayHistogram::kPacked, DelayHistogram::kPacked));
  totals.tables = packing.unpack(std::span(sums).subspan(own_values));
  const TableStats job = totals.tables.total();
  if (tables.rotated()) totals.tables.tables = {job};
  totals.time.wait_rows = job.wait_rows.seconds();
  totals.time.wait_clock = job.wait_clock.seconds();
  return totals;
}

LiveState live_state(const NodeShare& share, uint32_t first, uint32_t epoch, uint64_t examples,
                     double seconds, uint64_t before) {
  LiveState live;
  live.nodes = share.tables.place().nodes;
  const auto per_epoch = static_cast<double>(std::max<uint64_t>(share.examples_per_epoch, 1));
  const double here = static_cast<double>(examples) * live.nodes;
  const double all = first * per_epoch + static_cast<double>(before) + here;
  live.epoch = epoch + 1;
  if (!share.settings.open) live.epochs = share.settings.epochs;
  live.epoch_share = std::clamp(all / per_epoch - epoch, 0.0, 1.0);
  live.samples_per_second = seconds > 0 ? here / seconds : 0;
  const double left = per_epoch * live.epochs - all;
  if (live.samples_per_second > 0 && left > 0) live.seconds_left = left / live.samples_per_second;
  return live;
}

}  // namespace hemiola
