// What does it cost to pull or push one local row through the client? Rows have 100 or 1000 floats.
// They are hot (one key or 1000 keys) or cold (uniform over 100 000 keys). The benchmark measures a
// single node, and then one of two nodes with its own rows, with rows that an intent has moved
// there, and with copies. Times are the CPU time of the worker's thread.
//
// The budgets are set to beat the intent-based reference system, which needs 40 and 600 ns for a
// pull of 100 floats, 90 ns for a push of 100, and 765 ns for a hot push of 1000.
#include <algorithm>
#include <cstring>

#include "bench/support/processes.h"
#include "bench/support/report.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kColdKeys = 100'000;
constexpr TableId kTable{0};

double thread_seconds() {
  timespec t{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

struct AccessPattern {
  const char* name;
  uint32_t keys;  // the key is drawn from this many
  uint32_t dim;
  bool push;
  uint32_t calls;
  const char* budget;
};
constexpr AccessPattern kAccessPatterns[] = {
    {"pull_100_hot_1", 1, 100, false, 1'000'000, "<=25"},
    {"pull_100_hot_1000", 1000, 100, false, 1'000'000, "<=25"},
    {"pull_100_cold", kColdKeys, 100, false, 500'000, "<=250"},
    {"push_100_hot_1", 1, 100, true, 1'000'000, "<=35"},
    {"push_100_hot_1000", 1000, 100, true, 1'000'000, "-"},
    {"push_100_cold", kColdKeys, 100, true, 500'000, "-"},
    {"push_1000_hot_1", 1, 1000, true, 300'000, "<=120"},
};
constexpr int kRounds = 5;

// Which rows a worker of node 0 uses. With two nodes each owns the keys of one parity.
enum class Where : uint8_t { one_node, home, moved, copy };
const char* name_of(Where where) {
  switch (where) {
    case Where::one_node:
      return "one_node";
    case Where::home:
      return "home";
    case Where::moved:
      return "moved";
    case Where::copy:
      return "copy";
  }
  return "";
}

Key key_at(Where where, uint32_t i) {
  if (where == Where::one_node) return Key{i};
  return Key{2 * i + (where == Where::home ? 0 : 1)};
}

std::vector<Key> draw_keys(Where where, const AccessPattern& access) {
  std::vector<Key> keys;
  Random random(17);
  for (uint32_t i = 0; i < access.calls; ++i) {
    keys.push_back(key_at(where, static_cast<uint32_t>(random.below(access.keys))));
  }
  return keys;
}

// Returns the nanoseconds per access to a plain array, for reference.
double plain_ns(const AccessPattern& access) {
  const auto keys = draw_keys(Where::one_node, access);
  const size_t stride = row_stride(access.dim);
  Arena<float> rows(size_t{access.keys} * stride);
  for (size_t i = 0; i < rows.size(); ++i) rows[i] = 1;
  std::vector<float> buffer(access.dim);
  double best = 1e300;
  for (int round = 0; round < kRounds; ++round) {
    const double start = thread_seconds();
    for (const Key key : keys) {
      float* row = rows.data() + key.value * stride;
      access.push ? vec().add(row, buffer.data(), buffer.size())
                  : vec().copy(buffer.data(), row, buffer.size());
      do_not_optimize(buffer[0]);
    }
    best = std::min(best, thread_seconds() - start);
    std::fill(buffer.begin(), buffer.end(), 1e-6f);
  }
  return best * 1e9 / access.calls;
}

double client_ns(Client& client, Where where, const AccessPattern& access) {
  const auto keys = draw_keys(where, access);
  std::vector<float> row(access.dim, 1e-6f);
  double best = 1e300;
  for (int round = 0; round < kRounds; ++round) {
    const double start = thread_seconds();
    if (access.push) {
      for (const Key& key : keys) client.push(kTable, {&key, 1}, row);
    } else {
      for (const Key& key : keys) client.pull(kTable, {&key, 1}, row);
    }
    best = std::min(best, thread_seconds() - start);
    client.tick();
  }
  return best * 1e9 / access.calls;
}

// Declares an intent that never expires, and waits for its rows. Returns the share that arrived.
double make_local(Client& client, WorkerPort& port, Where where, uint32_t count) {
  std::vector<Key> keys;
  for (uint32_t i = 0; i < count; ++i) keys.push_back(key_at(where, i));
  client.intend(kTable, keys, client.clock(), kClockNever);
  uint32_t arrived = 0;
  for (int tries = 0; tries < 2000 && arrived < count; ++tries) {
    port.sleep(milliseconds(5));
    arrived = 0;
    for (const Key key : keys) arrived += client.is_available(kTable, key) ? 1 : 0;
  }
  return static_cast<double>(arrived) / count;
}

void work(WorkerPort& port, TableSet& tables, std::span<double> figures, Where where,
          const AccessPattern& access) {
  Client client(tables, port);
  const bool is_first_worker = port.worker().value == 0;
  if (where == Where::copy && !is_first_worker) make_local(client, port, where, access.keys);
  client.barrier();
  if (is_first_worker) {
    figures[1] = where == Where::one_node ? 1 : make_local(client, port, where, access.keys);
    std::vector<float> row(access.dim);
    for (uint32_t i = 0; i < access.keys; ++i) {  // fetches rows that did not arrive
      const Key key = key_at(where, i);
      client.pull(kTable, {&key, 1}, row);
    }
    figures[2] = static_cast<double>(tables.relocations(kTable)) / access.keys;
    figures[0] = client_ns(client, where, access);
  }
  client.barrier();
}

void measure(Where where, const AccessPattern& access, double plain) {
  Processes job;
  job.nodes = where == Where::one_node ? 1 : 2;
  TableOptions table;
  table.spec = {"rows", job.nodes * access.keys, access.dim, 0, {}};
  table.spec.init = {Initialiser::Kind::constant, 1, 0, 0, 0};
  table.staleness = parse_staleness("async");
  table.placement = parse_placement("intent");
  job.setup.tables = {table};
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    work(port, tables, figures, where, access);
  };
  const auto figures = run(job)[0];
  std::printf("%s of %s rows: %.1f ns, on an array %.1f ns; %.0f %% arrived, %.0f %% relocated\n",
              access.name, name_of(where), figures[0], plain, 100 * figures[1], 100 * figures[2]);
  result(std::string(access.name) + "_" + name_of(where), figures[0], "ns", access.budget);
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  for (const AccessPattern& access : kAccessPatterns) {
    const double plain = plain_ns(access);
    for (const Where where : {Where::one_node, Where::home, Where::moved, Where::copy}) {
      measure(where, access, plain);
    }
  }
}
