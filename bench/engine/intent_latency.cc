// How long does it take from an intent until the row is local, in an otherwise idle job? One of two
// processes declares an intent for 1 or 100 rows of the other, and then either polls until they are
// local or reads them. The benchmark also measures the CPU use of processes whose workers sleep
// while intents are active. The intent-based reference system needs 1.0 ms, and 0.17 of a core
// while idle.
#include <algorithm>

#include "bench/support/processes.h"
#include "bench/support/report.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kRows = 200'000;
constexpr uint32_t kDim = 100;
constexpr TableId kTable{0};
constexpr uint32_t kTrials = 300;
constexpr double kTimeoutSeconds = 0.1;  // for polling

enum class Mode : uint8_t {
  poll,            // declares the intent for the current clock, and polls
  tick_then_poll,  // declares it for the next clock, advances the clock, and polls
  read,            // declares it for the current clock, and reads the rows
};

struct Scenario {
  const char* name;
  Mode mode;
  uint32_t keys;
  const char* budget;
};
constexpr Scenario kScenarios[] = {
    {"intent_to_local_1", Mode::poll, 1, "<=0.3"},
    {"intent_to_local_100", Mode::poll, 100, "<=0.3"},
    {"intent_then_tick_1", Mode::tick_then_poll, 1, "<=0.3"},
    {"intent_then_rows_1", Mode::read, 1, "<=0.3"},
    {"intent_then_rows_100", Mode::read, 100, "<=0.3"},
};

// Returns the milliseconds until the rows are local, or until polling times out.
double latency_ms(Client& client, const Scenario& scenario, const std::vector<Key>& keys) {
  const double start = wall_seconds();
  const Clock first = scenario.mode == Mode::tick_then_poll ? client.clock() + 1 : client.clock();
  client.intend(kTable, keys, first, first + 1);
  if (scenario.mode == Mode::tick_then_poll) client.tick();
  if (scenario.mode == Mode::read) {
    std::vector<float*> rows(keys.size());
    client.rows(kTable, keys, Access::read, rows);
  }
  for (const Key key : keys) {
    while (!client.is_available(kTable, key) && wall_seconds() < start + kTimeoutSeconds) continue;
  }
  return (wall_seconds() - start) * 1e3;
}

void run_trials(Client& client, WorkerPort& port, const Scenario& scenario,
                std::span<double> figures) {
  std::vector<double> times;
  uint32_t rows_used = 0;
  const double cpu = cpu_seconds();
  for (uint32_t i = 0; i < kTrials; ++i) {
    std::vector<Key> keys;  // rows of node 1 that were never used before
    for (uint32_t k = 0; k < scenario.keys; ++k) keys.push_back(Key{2 * rows_used++ + 1});
    times.push_back(latency_ms(client, scenario, keys));
    port.sleep(milliseconds(2));
    client.tick();
  }
  std::sort(times.begin(), times.end());
  figures[0] = times[kTrials / 2];
  figures[1] = times[kTrials * 95 / 100];
  figures[2] = static_cast<double>(client.tables().relocations(kTable)) / rows_used;
  figures[3] = (cpu_seconds() - cpu) * 1e6 / kTrials;
}

Processes two_nodes() {
  Processes job;
  TableOptions table;
  table.spec = {"rows", kRows, kDim, 0, {}};
  table.staleness = parse_staleness("async");
  table.placement = parse_placement("intent");
  job.setup.tables = {table};
  return job;
}

void measure(const Scenario& scenario) {
  Processes job = two_nodes();
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Client client(tables, port);
    client.barrier();
    if (port.worker().value == 0) run_trials(client, port, scenario, figures);
    client.barrier();
  };
  const auto figures = run(job)[0];
  std::printf("%s: p50 %.3f ms, p95 %.3f ms, %.0f %% relocated, %.0f us CPU each\n", scenario.name,
              figures[0], figures[1], 100 * figures[2], figures[3]);
  result(std::string(scenario.name) + "_p50", figures[0], "ms", scenario.budget);
  result(std::string(scenario.name) + "_p95", figures[1], "ms");
}

// Measures the CPU use while both workers sleep. Each node holds rows of the other, some relocated
// and some copied.
void measure_idle() {
  Processes job = two_nodes();
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Client client(tables, port);
    std::vector<Key> keys;
    for (uint32_t k = 0; k < 1000; ++k) keys.push_back(Key{k});
    const uint32_t other_node = 1 - port.worker().value;
    for (uint32_t k = 0; k < 1000; ++k) keys.push_back(Key{2000 + 2 * k + other_node});
    client.intend(kTable, keys, client.clock(), kClockNever);
    std::vector<float> ones(keys.size() * kDim, 1);
    client.push(kTable, keys, ones);
    client.barrier();
    port.sleep(milliseconds(200));
    const double cpu = cpu_seconds(), start = wall_seconds();
    port.sleep(seconds(3));
    figures[0] = (cpu_seconds() - cpu) / (wall_seconds() - start);
    client.barrier();
  };
  const auto figures = run(job);
  result("idle_share_of_a_core", std::max(figures[0][0], figures[1][0]), "cores", "<=0.01");
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  for (const Scenario& scenario : kScenarios) measure(scenario);
  measure_idle();
}
