// How long does it take from an intent until the row is local, if nothing else happens? One of two
// processes announces rows of the other, 1 or 100 at a time, and polls until they are here, or asks
// for them. How much CPU do processes use whose workers sleep while intents are active? The
// intent-based reference system needs 1.0 ms, and 0.17 of a core while idle.
#include <algorithm>

#include "bench/support/processes.h"
#include "bench/support/report.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kRows = 200'000;
constexpr uint32_t kLength = 100;
constexpr TableId kTable{0};
constexpr uint32_t kTries = 300;
constexpr double kPatience = 0.1;  // seconds; rows that take longer count as not arrived

enum class How : uint8_t {
  now,   // for the present clock; polls
  next,  // for the next clock, which starts at once; polls
  asks,  // for the present clock; asks for the rows
};

struct Question {
  const char* name;
  How how;
  uint32_t keys;
  const char* budget;
};
constexpr Question kQuestions[] = {
    {"intent_to_local_1", How::now, 1, "<=0.3"},
    {"intent_to_local_100", How::now, 100, "<=0.3"},
    {"intent_then_tick_1", How::next, 1, "<=0.3"},
    {"intent_then_rows_1", How::asks, 1, "<=0.3"},
    {"intent_then_rows_100", How::asks, 100, "<=0.3"},
};

// Returns milliseconds, or kPatience if the rows did not arrive.
double one(Client& client, const Question& question, const std::vector<Key>& keys) {
  const double start = wall_seconds();
  const Clock first = question.how == How::next ? client.clock() + 1 : client.clock();
  client.intend(kTable, keys, first, first + 1);
  if (question.how == How::next) client.tick();
  if (question.how == How::asks) {
    std::vector<float*> rows(keys.size());
    client.rows(kTable, keys, Access::read, rows);
  }
  for (const Key key : keys) {
    while (!client.here(kTable, key) && wall_seconds() < start + kPatience) continue;
  }
  return (wall_seconds() - start) * 1e3;
}

void ask(Client& client, WorkerPort& port, const Question& question, std::span<double> figures) {
  std::vector<double> times;
  uint32_t fresh = 0;
  const double cpu = cpu_seconds();
  for (uint32_t i = 0; i < kTries; ++i) {
    std::vector<Key> keys;  // rows of node 1 that were never used before
    for (uint32_t k = 0; k < question.keys; ++k) keys.push_back(Key{2 * fresh++ + 1});
    times.push_back(one(client, question, keys));
    port.sleep(milliseconds(2));
    client.tick();
  }
  std::sort(times.begin(), times.end());
  figures[0] = times[kTries / 2];
  figures[1] = times[kTries * 95 / 100];
  figures[2] = static_cast<double>(client.tables().relocations(kTable)) / fresh;
  figures[3] = (cpu_seconds() - cpu) * 1e6 / kTries;
}

Processes two_nodes() {
  Processes job;
  TableOptions table;
  table.spec = {"rows", kRows, kLength, 0, {}};
  table.staleness = parse_staleness("async");
  table.placement = parse_placement("intent");
  job.setup.tables = {table};
  return job;
}

void measure(const Question& question) {
  Processes job = two_nodes();
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Client client(tables, port);
    client.barrier();
    if (port.worker().value == 0) ask(client, port, question, figures);
    client.barrier();
  };
  const auto figures = run(job)[0];
  std::printf("%s: p50 %.3f ms, p95 %.3f ms, %.0f %% relocated, %.0f us CPU each\n", question.name,
              figures[0], figures[1], 100 * figures[2], figures[3]);
  result(std::string(question.name) + "_p50", figures[0], "ms", question.budget);
  result(std::string(question.name) + "_p95", figures[1], "ms");
}

// Both nodes sleep. They hold rows of each other, some moved and some copied.
void idle() {
  Processes job = two_nodes();
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Client client(tables, port);
    std::vector<Key> keys;
    for (uint32_t k = 0; k < 1000; ++k) keys.push_back(Key{k});
    for (uint32_t k = 0; k < 1000; ++k) keys.push_back(Key{2000 + 2 * k + port.worker().value});
    client.intend(kTable, keys, client.clock(), kClockNever);
    std::vector<float> ones(keys.size() * kLength, 1);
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
  for (const Question& question : kQuestions) measure(question);
  idle();
}
