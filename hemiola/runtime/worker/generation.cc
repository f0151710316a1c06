#include "hemiola/runtime/worker/generation.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/exit_status.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/steps/rows/held_rows.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::runtime {

WorkerGeneration::WorkerGeneration(WorkerPort& worker_port, NodeGeneration& node_generation,
                                   const Declarations& declared, const PositionTracker& position,
                                   MeteredWorker& worker_meter)
    : port(worker_port),
      node(node_generation),
      meter(worker_meter),
      state(make_shared_state(node.tables, node.replicas, declared, port, node.cost,
                              [this](size_t examples) { after_step(examples); })),
      cost_injector(port, node.cost, [](size_t) {}),
      blocks(port, *state, idle),
      position_(position),
      began_(port.now()) {}

void WorkerGeneration::begin() {
  port.call(begin_);
  require_same_start();
  was_concluded = log().concluded() != Concluded::not_yet;
  if (was_concluded) {
    if (is_first_of_node()) node.concluded = log().concluded();
    return;
  }
  stop_if_short_of_memory();
  if (node.memory && !node.first_pass && !node.exact_rows) check_memory_for_new_share();
  if (!node.has_initial_values) reseed_samplers();
  state->barrier();
  state->run_hooks(Hook::When::start);
  // This empty sum is a barrier: no worker may take a step while others still count as idle.
  if (node.replicas) sum({});
}

// Each generation has new samplers, which would repeat the draws from the beginning of the job. A
// loop over blocks seeds them with its own number, but a program need not have such loops.
void WorkerGeneration::reseed_samplers() {
  constexpr uint32_t kAboveAllLoops = 1U << 31;
  state->begin_pass(kAboveAllLoops | static_cast<uint32_t>(mix(log().pass(), node.number.value)));
}

// One checkpoint is chosen for all nodes, so this is only a last defence.
void WorkerGeneration::require_same_start() const {
  if (!node.first_pass || *node.first_pass == log().pass()) return;
  throw Error("not all nodes resume from the same checkpoint; run the job again with --resume");
}

// Sparse tables may grow at any time, so they are always checked. A node's share of dense tables
// grows only after a change of the membership, and slowly, so it is checked at most every 10 ms.
void WorkerGeneration::watch_memory() {
  bool has_sparse_table = false;
  for (TableId t{0}; t.value < node.tables.size(); ++t.value) {
    has_sparse_table = has_sparse_table || node.tables.options(t).spec.sparse();
  }
  if (!has_sparse_table && (node.first_pass || port.now() < next_memory_check_)) return;
  next_memory_check_ = port.now() + milliseconds(10);
  stop_if_short_of_memory();
}

TableSet::Memory WorkerGeneration::table_memory() const {
  if (!node.exact_rows) return node.tables.memory();
  const uint64_t bytes = node.exact_rows->bytes;
  const auto owned =
      static_cast<uint64_t>(static_cast<double>(bytes) * node.exact_rows->share_to_save);
  return {.owned_bytes = owned, .backup_bytes = bytes - owned};
}

void WorkerGeneration::stop_if_short_of_memory(uint64_t incoming_bytes) {
  if (!node.memory) return;
  const TableSet::Memory used = table_memory();
  const MemoryWatch::Rows rows{used.owned_bytes + used.backup_bytes, incoming_bytes};
  // Exact steps leave a small table to the other nodes if this one has no room.
  if (!node.memory->runs_short(rows, node.exact_rows ? 1 : place().nodes, port.now())) return;
  StopJob stop;
  port.call(stop);
}

// After a node is lost, the others copy its rows in the background while they train. If they cannot
// hold these rows, they must not even begin to copy, because the copying would finish before the
// last checkpoint is written.
void WorkerGeneration::check_memory_for_new_share() {
  const TableSet::Memory used = node.tables.memory();
  const double owned = sum({is_first_of_node() ? static_cast<double>(used.owned_bytes) : 0})[0];
  const TableLoad load{.bytes = static_cast<uint64_t>(owned),
                       .copies = node.tables.copies(),
                       .nodes = place().nodes,
                       .backed_up_nodes = node.tables.roster().nodes_backed_up_by(place().self)};
  const uint64_t share = load.bytes_per_node();
  stop_if_short_of_memory(share - std::min(share, used.owned_bytes + used.backup_bytes));
  if (any(node.memory->is_short())) node.tables.pause_copying = true;
}

std::pair<ProgressLog, Duration> WorkerGeneration::current_log() {
  Begin now;
  port.call(now);
  return {std::move(now.log), now.elapsed};
}

void WorkerGeneration::finish() {
  defer_rebalancing();
  Finish call;
  port.call(call);
  throw JobEnded("this worker has finished");
}

bool WorkerGeneration::wants_pause(double seconds_without_pause) {
  if (!is_leader()) return false;
  return *node.cluster_wants_pause ||
         (node.checkpoints && node.checkpoints->is_overdue(job_seconds(), seconds_without_pause));
}

void WorkerGeneration::fail(const std::exception& error) {
  Fail call;
  call.text = exception_text(error);
  call.code = code_of(error);
  const bool is_newcomer = node.joined_running_job && place().self != NodeId{0};
  call.node_only = dynamic_cast<const Error*>(&error) == nullptr || is_exclusion(call.code) ||
                   call.code == ErrorCode::too_many_at_once ||
                   (call.code == ErrorCode::invalid_input && is_newcomer);
  port.call(call);
  throw JobEnded(call.text);
}

void WorkerGeneration::defer_rebalancing() {
  DeferRebalancing call(true);
  if (is_leader()) port.call(call);
}

void WorkerGeneration::allow_rebalancing() {
  DeferRebalancing call(false);
  if (is_leader()) port.call(call);
}

std::vector<double> WorkerGeneration::sum(std::vector<double> values) {
  reduce_.values = std::move(values);
  const Instant start = port.now();
  static_cast<Call&>(reduce_).done.store(0, std::memory_order_relaxed);
  port.call(reduce_);
  idle = idle + (port.now() - start);
  ++reduce_.round;
  return std::move(reduce_.values);
}

// Concatenates the lists of all workers. A first sum tells each worker where its list ends.
std::vector<uint32_t> WorkerGeneration::all_gather(const std::vector<uint32_t>& own) {
  const uint32_t self = port.worker().value;
  std::vector<double> ends(place().workers());
  std::fill(ends.begin() + self, ends.end(), static_cast<double>(own.size()));
  ends = sum(std::move(ends));
  if (ends.back() == 0) return {};
  std::vector<double> all(static_cast<size_t>(ends.back()));
  std::ranges::copy_backward(own, all.begin() + static_cast<ptrdiff_t>(ends[self]));
  all = sum(std::move(all));
  return {all.begin(), all.end()};
}

std::optional<PassTotals> WorkerGeneration::close_pass(std::vector<double> values,
                                                       std::vector<BlockDone> done) {
  watch_memory();
  reduce_.closes = position_.pass();
  reduce_.done = std::move(done);
  reduce_.blocks_withheld = blocks.take_was_refused();
  sum(std::move(values));
  reduce_.blocks_withheld = false;
  reduce_.done.clear();
  closed_last_pass = std::exchange(reduce_.closes, std::nullopt).has_value();
  if (!closed_last_pass) return std::nullopt;
  start_of_pass.reset();
  return std::move(reduce_.totals);
}

WorkerTotals WorkerGeneration::totals() {
  // The time spent waiting for others at the ends of passes, unless the tables' statistics have it.
  const bool waits_in_tables = !node.replicas && node.tables.size() > 0;
  const Duration at_pass_ends = waits_in_tables ? Duration{} : state->waited() - state->averaged();
  WorkerTotals own;
  own.tables.tables = state->stats();
  own.time.compute =
      std::max(0.0, seconds_since_begin() - (idle + evaluating + blocked()).seconds());
  own.time.evaluate = evaluating.seconds();
  own.time.average = (state->averaged() + averaging.waited).seconds();
  own.time.idle = (idle + state->stalled() + at_pass_ends).seconds();
  own.delays = node.borrowed_replicas ? averaging.delays : state->delays();
  own.rounds = node.borrowed_replicas ? averaging.rounds : state->rounds();
  return own;
}

record::ProcessUsage WorkerGeneration::row_reads() const {
  const TableStats rows = WorkerStats{state->stats()}.total();
  const uint64_t missed = std::min(rows.missed_rows, rows.remote_rows);
  record::ProcessUsage reads{.rows_local = static_cast<double>(rows.local_rows),
                             .rows_cached = static_cast<double>(rows.remote_rows - missed),
                             .rows_fetched = static_cast<double>(missed)};
  const auto take_staleness = [&](const auto& histogram) {
    reads.staleness_count = static_cast<double>(histogram.count());
    reads.staleness_sum = histogram.mean() * reads.staleness_count;
  };
  take_staleness(rows.staleness);
  if (node.replicas) take_staleness(state->delays());
  if (node.borrowed_replicas && reads.staleness_count == 0) take_staleness(averaging.delays);
  return reads;
}

void call_steps(WorkerGeneration& generation, Call& call) {
  const Instant start = generation.port.now();
  try {
    generation.port.call(call);
  } catch (const Error& error) {
    generation.fail(error);
  }
  generation.idle = generation.idle + (generation.port.now() - start);
}

RunTotals totals_of_all_workers(WorkerGeneration& generation) {
  TableSet& tables = generation.node.tables;
  WorkerTotals spent = generation.totals();
  NodeCounters node;
  if (generation.is_first_of_node()) {
    for (uint32_t t = 0; t < spent.tables.tables.size(); ++t) {
      spent.tables.tables[t].moved_rows = tables.relocations(TableId{t});
    }
    if (generation.node.counters) node = generation.node.counters();
  }
  spent.add_earlier(generation.earlier_totals());

  std::vector<double> own = {spent.time.compute,
                             spent.time.evaluate,
                             spent.time.idle,
                             spent.time.average,
                             static_cast<double>(node.bytes_sent),
                             static_cast<double>(node.messages),
                             node.cpu_seconds};
  const size_t delays_at = own.size();
  const auto delays = spent.delays.pack();
  own.insert(own.end(), delays.begin(), delays.end());
  const size_t tables_at = own.size();
  const StatsSum packing(tables.size(), tables.place().nodes, tables.place().workers());
  const auto packed = packing.pack(spent.tables, generation.port.worker());
  own.insert(own.end(), packed.begin(), packed.end());
  const auto sums = generation.sum(std::move(own));

  RunTotals totals;
  totals.time.compute = sums[0];
  totals.time.evaluate = sums[1];
  totals.time.idle = sums[2];
  totals.time.average = sums[3];
  totals.bytes_sent = static_cast<uint64_t>(sums[4]);
  totals.messages = static_cast<uint64_t>(sums[5]);
  totals.cpu_seconds = sums[6];
  totals.rounds = std::move(spent.rounds);
  totals.delays = DelayHistogram::unpack(std::span(sums).subspan(delays_at, delays.size()));
  totals.tables = packing.unpack(std::span(sums).subspan(tables_at));
  const TableStats all = totals.tables.total();
  if (tables.model_table_count() < tables.size()) totals.tables.tables = {all};
  totals.time.wait_rows = all.wait_rows.seconds();
  totals.time.wait_clock = all.wait_clock.seconds();
  totals.history = generation.log().history().counts();
  totals.membership_changes = totals.history.changes;
  return totals;
}

void WorkerGeneration::begin_new_work() const {
  if (RunReport* leaders_report = report()) leaders_report->begin_new_work();
}

void WorkerGeneration::warn(std::string_view line) const {
  if (RunReport* to = report()) to->events().log(Level::warning, line);
}

}  // namespace hemiola::runtime
