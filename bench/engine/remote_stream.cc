// What does access to random rows cost if their intents are declared in time? In each clock a
// worker pulls and pushes 10 uniformly random rows of 100 000, with 100 floats each, for which it
// declared an intent 1000 clocks earlier. The benchmark measures the CPU time of all processes per
// row, and the share of rows that were local when needed, with one process and with two. It also
// measures intents that come far too early, and rows without an intent in calls of 100.
//
// The intent-based reference system needs 0.68 us per row with one process, 7.9 us with two, and
// 4.1 us in calls of 100.
#include <algorithm>

#include "bench/support/processes.h"
#include "bench/support/report.h"
#include "hemiola/core/random.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kRows = 100'000;
constexpr uint32_t kDim = 100;
constexpr uint32_t kPerClock = 10;
constexpr TableId kTable{0};

struct Stream {
  uint32_t nodes = 2;
  int32_t ahead = 1000;  // how many clocks early intents are declared; 0 for no intents
  int32_t clocks = 120'000;
  const char* placement = "intent";
};

struct Cost {
  double us_per_row = 0;  // CPU time of all nodes
  double local = 0;       // share of the rows
  double seconds = 0;     // wall time of the slowest node
  double bytes = 0;       // sent by the tables' clients, per row
};

TableOptions table_options(const char* placement) {
  TableOptions options;
  options.spec = {"rows", kRows, kDim, 0, {}};
  options.spec.init = {Initialiser::Kind::constant, 1, 0, 0, 0};
  options.staleness = parse_staleness("async");
  options.placement = parse_placement(placement);
  return options;
}

void keys_of(uint32_t worker, int32_t clock, std::vector<Key>& keys) {
  Random random(mix(23, worker, static_cast<uint64_t>(clock)));
  keys.resize(kPerClock);
  for (Key& key : keys) key = Key{random.below(kRows)};
}

void work(WorkerPort& port, TableSet& tables, std::span<double> figures, const Stream& stream) {
  Client client(tables, port);
  const uint32_t self = port.worker().value;
  std::vector<Key> keys;
  std::vector<float> values(size_t{kPerClock} * kDim), deltas(values.size(), 1e-6f);
  client.barrier();
  const Clock start = client.clock();
  const auto declare_intent = [&](int32_t clock) {
    keys_of(self, clock, keys);
    client.intend(kTable, keys, start + clock, start + (clock + 1));
  };
  const double cpu = cpu_seconds(), wall = wall_seconds();
  for (int32_t clock = 0; clock < std::min(stream.ahead, stream.clocks); ++clock)
    declare_intent(clock);
  uint64_t local_rows = 0;
  for (int32_t clock = 0; clock < stream.clocks; ++clock) {
    if (stream.ahead > 0 && clock + stream.ahead < stream.clocks)
      declare_intent(clock + stream.ahead);
    keys_of(self, clock, keys);
    for (const Key key : keys) local_rows += client.is_available(kTable, key) ? 1 : 0;
    client.pull(kTable, keys, values);
    client.push(kTable, keys, deltas);
    client.tick();
  }
  client.barrier();
  const double rows = double(stream.clocks) * kPerClock;
  figures[0] = cpu_seconds() - cpu;
  figures[1] = static_cast<double>(local_rows) / rows;
  figures[2] = wall_seconds() - wall;
  figures[3] = static_cast<double>(client.stats()[0].bytes_out) / rows;
}

Cost measure(const Stream& stream) {
  Processes job;
  job.nodes = stream.nodes;
  job.setup.tables = {table_options(stream.placement)};
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    work(port, tables, figures, stream);
  };
  Cost cost;
  const double rows = double(stream.clocks) * kPerClock * stream.nodes;
  for (const auto& node : run(job)) {
    cost.us_per_row += node[0] * 1e6 / rows;
    cost.local += node[1] / stream.nodes;
    cost.seconds = std::max(cost.seconds, node[2]);
    cost.bytes += node[3] / stream.nodes;
  }
  std::printf(
      "%s, %u nodes, intents %d clocks ahead: %.2f us CPU per row, "
      "%.2f %% local, %.0f B sent, %.2f s\n",
      stream.placement, stream.nodes, stream.ahead, cost.us_per_row, 100 * cost.local, cost.bytes,
      cost.seconds);
  std::fflush(stdout);
  return cost;
}

// Returns the cost with intents 100 000 clocks ahead, relative to the mean cost with 100 and 1000.
// Each cost is the best of three runs, which alternate so that other load affects all alike.
double early_intent_cost_ratio() {
  constexpr int32_t kAheads[] = {100, 1000, 100'000};
  double best[] = {1e300, 1e300, 1e300};
  for (int round = 0; round < 3; ++round) {
    for (size_t i = 0; i < 3; ++i) {
      best[i] = std::min(best[i], measure({.ahead = kAheads[i]}).us_per_row);
    }
  }
  return best[2] / (0.5 * (best[0] + best[1]));
}

// Pulls or pushes the other node's rows under static placement, 100 per call.
void measure_batches(bool push) {
  constexpr int kCalls = 20'000;
  Processes job;
  job.setup.tables = {table_options("static")};
  job.setup.tables[0].staleness = parse_staleness("bsp");  // each clock fetches rows again
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Client client(tables, port);
    Random random(3);
    std::vector<Key> keys(100);
    std::vector<float> rows(keys.size() * kDim, 1e-6f);
    client.barrier();
    const double cpu = cpu_seconds();
    for (int i = 0; port.worker().value == 0 && i < kCalls; ++i) {
      for (Key& key : keys) key = Key{random.below(kRows) | 1};  // node 1 owns the odd keys
      push ? client.push(kTable, keys, rows) : client.pull(kTable, keys, rows);
      if (!push) client.tick();
    }
    client.barrier();
    figures[0] = cpu_seconds() - cpu;
  };
  const auto figures = run(job);
  const double us = (figures[0][0] + figures[1][0]) * 1e6 / (kCalls * 100.0);
  result(push ? "remote_push_batch_100" : "remote_pull_batch_100", us, "us/row", "<=1");
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  const Cost one = measure({.nodes = 1});
  const Cost two = measure({.nodes = 2});
  const Cost none = measure({.nodes = 2, .ahead = 0, .clocks = 30'000});
  result("stream_1_process", one.us_per_row, "us/row", "<=0.68");
  result("stream_2_processes", two.us_per_row, "us/row", "<=7.9");
  result("stream_2_processes_local", two.local, "share", ">=0.984");
  result("stream_2_processes_unannounced", none.us_per_row, "us/row");
  result("stream_said_too_early", early_intent_cost_ratio(), "x", "<=1.05");
  measure_batches(false);
  measure_batches(true);
}
