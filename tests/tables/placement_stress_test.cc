// Checks the invariants (a) to (d) of placement_storm.h with real processes on Unix sockets, for
// every placement that moves or replicates rows. These tests also run under the thread sanitizer.
#include <gtest/gtest.h>

#include "hemiola/unstable/kernels/vec.h"
#include "tests/support/processes.h"
#include "tests/support/seeds.h"
#include "tests/tables/placement_storm.h"

namespace hemiola::storm {
namespace {

struct Case {
  const char* placement;
  const char* scheme;
  uint32_t nodes;
  uint32_t workers;
  oracle::Variation variation = {};
};

std::string case_name(const testing::TestParamInfo<Case>& info) {
  std::string name = info.param.placement;
  std::erase_if(name, [](char c) { return !std::isalnum(c); });
  return name + "_" + std::to_string(info.param.nodes) + "x" + std::to_string(info.param.workers);
}

TableOptions options(const Case& c, uint32_t rows, uint32_t length) {
  TableOptions table;
  table.spec = {.name = "rows", .rows = rows, .row_length = length};
  table.spec.init = {.kind = Initialiser::Kind::uniform, .a = -1, .b = 1, .seed = 9};
  table.placement = parse_placement(c.placement);
  table.staleness = parse_staleness(c.scheme);
  return table;
}

void run(const Case& c, TableSetup setup,
         const std::function<void(WorkerPort&, TableSet&, std::span<double>)>& work) {
  test::Processes job;
  job.nodes = c.nodes;
  job.workers = c.workers;
  job.setup = std::move(setup);
  job.work = work;
  const auto figures = test::run_processes(job);
  ASSERT_EQ(figures.size(), c.nodes) << "a node failed: see its error message above";
  for (const auto& node : figures) EXPECT_GT(node[0], 0) << "nothing was checked";
}

class PlacementStress : public testing::TestWithParam<Case> {};

// Invariants (b) and (c).
TEST_P(PlacementStress, Growing_values_never_shrink_and_subtraction_restores_the_initial_values) {
  const Case& c = GetParam();
  Storm storm;
  storm.seed = 11;
  storm.nodes = c.nodes;
  storm.workers_per_node = c.workers;
  storm.rows = 40;
  storm.hot = 4;
  storm.rounds = 2;
  storm.clocks = 150 / kLengthDivisor;
  storm.calls = 6;
  storm.max_clocks_ahead = 100;
  storm.work = microseconds(300);
  storm.sleeps = true;
  storm.table = options(c, 0, 0);
  storm.variation = c.variation;
  run(c, storm.make_setup(), [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
    Ledger ledger;
    work(port, tables, storm, ledger);
    if (port.worker().value % c.workers == 0) figures[0] = static_cast<double>(ledger.reads);
  });
}

// Invariant (a): rows that no worker changes keep their initial values wherever they move.
void read_and_move(WorkerPort& port, TableSet& tables, std::span<double> figures, uint32_t rounds) {
  Client client(tables, port);
  const TableSpec& spec = tables.options(TableId{0}).spec;
  Random random(mix(5, port.worker().value));
  std::vector<float> expected(spec.row_length), values;
  for (uint32_t round = 0; round < rounds; ++round) {
    std::vector<Key> intended, keys;
    for (int i = 0; i < 20; ++i) intended.push_back(Key{random.below(spec.rows)});
    client.intend(TableId{0}, intended, client.clock() + 1, client.clock() + 2);
    for (int i = 0; i < 10; ++i) {
      keys.push_back(random.chance(0.5) ? intended[random.below(intended.size())]
                                        : Key{random.below(spec.rows)});
    }
    values.assign(keys.size() * spec.row_length, 0);
    client.pull(TableId{0}, keys, values);
    for (size_t i = 0; i < keys.size(); ++i) {
      initialise_row(spec, keys[i], expected);
      if (!std::equal(expected.begin(), expected.end(), values.begin() + i * expected.size())) {
        throw Violation("row " + std::to_string(keys[i].value) + " was read wrong");
      }
    }
    client.tick();
  }
  client.barrier();
  if (port.worker().value % tables.place().workers_per_node == 0) figures[0] = rounds;
}

TEST_P(PlacementStress, Pulls_return_correct_values_while_rows_move_at_random) {
  const Case& c = GetParam();
  run(c, c.variation.setup({options(c, 2000, 50)}),
      [&](WorkerPort& port, TableSet& tables, std::span<double> figures) {
        read_and_move(port, tables, figures, 1500 / kLengthDivisor);
      });
}

// Invariant (d): each worker pushes to the same row, up to 100 000 times or for two seconds. Before
// a push it reads the row, which must include all that it had seen or pushed four iterations ago.
void push_to_one_row(WorkerPort& port, TableSet& tables, std::span<double> figures) {
  Client client(tables, port);
  const TableId row{0}, totals{1};
  const Key key{0};
  const std::vector<float> one(tables.options(row).spec.row_length, 1);
  std::vector<float> seen[4];
  for (auto& values : seen) values.resize(one.size());
  const Instant end = port.now() + seconds(2);
  float max_seen = 0, pushes = 0, at_least[4] = {};
  for (int i = 0; i < 100'000 && (i % 64 != 0 || port.now() < end); ++i) {
    const int slot = i % 4;
    if (i >= 4) {
      client.pull(row, {&key, 1}, seen[slot]);
      max_seen = std::max(max_seen, seen[slot][0]);
      if (seen[slot][0] < at_least[slot]) throw Violation("a row went back, or missed an own push");
    }
    if (i % 16 == 0) client.intend(row, {&key, 1}, client.clock(), client.clock() + 2);
    client.push(row, {&key, 1}, one);
    ++pushes;
    at_least[slot] = std::max(max_seen, pushes);
    client.prefetch(row, {&key, 1});
    if (i % 16 == 15) client.tick();
  }
  client.push(totals, {&key, 1}, {&pushes, 1});
  client.barrier();
  float total = 0;
  client.pull(totals, {&key, 1}, {&total, 1});
  client.pull(row, {&key, 1}, seen[0]);
  for (const float value : seen[0]) {
    if (value == total) continue;
    throw Violation("of " + std::to_string(total) + " pushes the row has " + std::to_string(value));
  }
  client.barrier();
  if (port.worker().value % tables.place().workers_per_node == 0) figures[0] = pushes;
}

TEST_P(PlacementStress, Pushes_of_many_workers_to_one_row_add_up_to_the_exact_total) {
  const Case& c = GetParam();
  TableOptions row = options(c, 3, 20), totals = options({"static", c.scheme, 0, 0}, 1, 1);
  row.spec.init = totals.spec.init = {};
  totals.spec.name = "told";
  run(c, c.variation.setup({row, totals}), push_to_one_row);
}

std::vector<Case> all_cases() {
  std::vector<Case> cases;
  for (const char* placement :
       {"relocate", "replicate", "replicate(3)", "nups", "nups(3)", "intent", "rotate"}) {
    cases.push_back({placement, "async", 2, 2});
    cases.push_back({placement, "essp(2)", 4, 1});
  }
  for (size_t i = 0; i < cases.size(); ++i) {
    cases[i].variation = {.tiny_cache = i % 3 == 1, .sparse = i % 5 < 2, .optimizer = i % 7 == 3};
  }
  return cases;
}

INSTANTIATE_TEST_SUITE_P(All, PlacementStress, testing::ValuesIn(all_cases()), case_name);

}  // namespace
}  // namespace hemiola::storm
