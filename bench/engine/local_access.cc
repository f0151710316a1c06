// What does it cost to pull or push one local row through the client? Rows have 100 and 1000
// floats. They are hot (one key, 1000 keys) or cold (uniform over 100 000 keys). On one node, and
// on one of two nodes: for its own rows, for rows that moved there by an intent, and for copies.
// The budgets are the CPU times of the intent-based reference system: hot, it needs 40 and 600 ns
// for a pull of 100 floats, 90 ns for a push of 100 and 765 ns for a push of 1000.
#include <algorithm>
#include <cstring>

#include "bench/support/processes.h"
#include "bench/support/report.h"
#include "hemiola/core/random.h"
#include "hemiola/kernels/vec.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kColdKeys = 100'000;
constexpr TableId kTable{0};

double thread_seconds() {
  timespec t{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

struct OneKey {
  const char* name;
  uint32_t keys;  // the key is drawn from this many
  uint32_t length;
  bool push;
  uint32_t calls;
  const char* budget;
};
constexpr OneKey kAccesses[] = {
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

std::vector<Key> draw(Where where, const OneKey& access) {
  std::vector<Key> keys;
  Random random(17);
  for (uint32_t i = 0; i < access.calls; ++i) {
    keys.push_back(key_at(where, static_cast<uint32_t>(random.below(access.keys))));
  }
  return keys;
}

// The same on an array, for reference.
double plain_ns(const OneKey& access) {
  const auto keys = draw(Where::one_node, access);
  const size_t stride = row_stride(access.length);
  Arena<float> rows(size_t{access.keys} * stride);
  for (size_t i = 0; i < rows.size(); ++i) rows[i] = 1;
  std::vector<float> one(access.length);
  double best = 1e300;
  for (int round = 0; round < kRounds; ++round) {
    const double start = thread_seconds();
    for (const Key key : keys) {
      float* row = rows.data() + key.value * stride;
      access.push ? vec().add(row, one.data(), one.size())
                  : vec().copy(one.data(), row, one.size());
      use(one[0]);
    }
    best = std::min(best, thread_seconds() - start);
    std::fill(one.begin(), one.end(), 1e-6f);
  }
  return best * 1e9 / access.calls;
}

double client_ns(Client& client, Where where, const OneKey& access) {
  const auto keys = draw(where, access);
  std::vector<float> row(access.length, 1e-6f);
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

// Announces rows without an end and waits for them. Returns the share that arrived.
double bring(Client& client, WorkerPort& port, Where where, uint32_t count) {
  std::vector<Key> keys;
  for (uint32_t i = 0; i < count; ++i) keys.push_back(key_at(where, i));
  client.intend(kTable, keys, client.clock(), kClockNever);
  uint32_t here = 0;
  for (int tries = 0; tries < 2000 && here < count; ++tries) {
    port.sleep(milliseconds(5));
    here = 0;
    for (const Key key : keys) here += client.here(kTable, key) ? 1 : 0;
  }
  return static_cast<double>(here) / count;
}

void work(WorkerPort& port, TableSet& tables, std::span<double> figures, Where where,
          const OneKey& access) {
  Client client(tables, port);
  const bool first = port.worker().value == 0;
  if (where == Where::copy && !first) bring(client, port, where, access.keys);
  client.barrier();
  if (first) {
    figures[1] = where == Where::one_node ? 1 : bring(client, port, where, access.keys);
    std::vector<float> row(access.length);
    for (uint32_t i = 0; i < access.keys; ++i) {  // fetches rows that did not arrive
      const Key key = key_at(where, i);
      client.pull(kTable, {&key, 1}, row);
    }
    figures[2] = static_cast<double>(tables.relocations(kTable)) / access.keys;
    figures[0] = client_ns(client, where, access);
  }
  client.barrier();
}

void measure(Where where, const OneKey& access, double plain) {
  Processes job;
  job.nodes = where == Where::one_node ? 1 : 2;
  TableOptions table;
  table.spec = {"rows", job.nodes * access.keys, access.length, 0, {}};
  table.spec.init = {Initialiser::Kind::constant, 1, 0, 0, 0};
  table.staleness = parse_staleness("async");
  table.placement = parse_placement("intent");
  job.setup.tables = {table};
  job.work = [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    work(port, tables, figures, where, access);
  };
  const auto figures = run(job)[0];
  std::printf("%s of %s rows: %.1f ns, on an array %.1f ns; %.0f %% came, %.0f %% relocated\n",
              access.name, name_of(where), figures[0], plain, 100 * figures[1], 100 * figures[2]);
  result(std::string(access.name) + "_" + name_of(where), figures[0], "ns", access.budget);
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  for (const OneKey& access : kAccesses) {
    const double plain = plain_ns(access);
    for (const Where where : {Where::one_node, Where::home, Where::moved, Where::copy}) {
      measure(where, access, plain);
    }
  }
}
