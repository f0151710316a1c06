// Tables whose rows are compressed on the wire. Whatever a codec drops from updates, after a
// barrier every row equals its initial value plus all updates, wherever the row has migrated. Reads
// are close to that value, and the traffic falls as expected.
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <numeric>
#include <string>
#include <vector>

#include "tests/support/largest_error.h"
#include "tests/tables/numbered_rows.h"
#include "tests/tables/sweep.h"

namespace hemiola::oracle {
namespace {

constexpr TableId kTable{0};

struct Setting {
  const char* scheme;
  const char* placement;
};
constexpr Setting kSettings[] = {
    {"bsp", "static"},     {"ssp(2)", "static"}, {"essp(2)", "static"},
    {"async", "static"},   {"bsp", "relocate"},  {"ssp(1)", "replicate"},
    {"essp(1)", "intent"}, {"async", "intent"},  {"async", "nups"}};
constexpr const char* kCodings[] = {"bf16", "quantise(8)", "quantise(4)", "quantise(2)"};

// Workers add whole multiples of `unit` to rows. The first `values` columns are model values. The
// others stand for optimiser state, and only grow.
struct CodingWorkload {
  uint64_t seed = 1;
  uint32_t nodes = 3, workers_per_node = 2;
  uint32_t rows = 12, length = 8, values = 5;
  uint32_t phases = 2, clocks = 8, rows_per_clock = 4;
  float unit = 1;
  double push_chance = 0.2;          // other updates are made in place
  bool fetches_in_one_call = false;  // for all rows of a clock, as models do
  TableOptions table;
  Variation variation;
  std::vector<double> expected;  // by row and column: the sum of all that was added
  std::vector<double> largest;   // by row: the largest value it ever had
  // Of the reads after a barrier, relative to the row's largest value.
  double max_read_error = 0;

  size_t at(Key key) const { return size_t{key.value} * length; }
};

void one_clock(NumberedClient& client, CodingWorkload& job, Random& random) {
  std::vector<float> delta(job.length);
  std::vector<Key> keys(job.rows_per_clock);
  for (Key& key : keys) key = Key{random.below(job.rows)};
  std::vector<float*> rows(keys.size());
  if (job.fetches_in_one_call) client.rows(kTable, keys, Access::read, rows);
  for (const Key key : keys) {
    for (uint32_t c = 0; c < job.length; ++c) {
      const auto size = static_cast<int64_t>(random.below(c % 2 == 0 ? 9 : 900));
      delta[c] = job.unit * static_cast<float>(c < job.values ? size - 400 * (c % 2) : size);
      double& expected = job.expected[job.at(key) + c] += delta[c];
      double& largest = job.largest[key.value];
      if (c < job.values) largest = std::max(largest, std::abs(expected));
    }
    if (random.chance(job.push_chance)) {
      client.push(kTable, {&key, 1}, delta);
      continue;
    }
    float* const row = client.row(kTable, key);
    LatchGuard guard(client->latches(kTable), row);
    for (uint32_t c = 0; c < job.length; ++c) row[c] += delta[c];
  }
}

// Must be called between two barriers, so that no worker changes a row while it is read.
void measure_read_error(NumberedClient& client, CodingWorkload& job) {
  std::vector<float> row(job.length);
  for (uint32_t k = 0; k < job.rows; ++k) {
    client.pull(kTable, {{Key{k}}}, row);
    const double* expected = &job.expected[job.at(Key{k})];
    for (uint32_t c = 0; c < job.length; ++c) {
      const double scale = c < job.values ? 1e-9 + job.largest[k] : std::max(1.0, expected[c]);
      job.max_read_error =
          test::larger_error(job.max_read_error, std::abs(row[c] - expected[c]) / scale);
    }
  }
}

void work(WorkerPort& port, TableSet& tables, CodingWorkload& job) {
  NumberedClient client(tables, port);
  Random random(mix(job.seed, port.worker().value));
  for (uint32_t phase = 0; phase < job.phases; ++phase) {
    for (uint32_t clock = 0; clock < job.clocks; ++clock) {
      std::vector<Key> intended;
      for (int i = 0; i < 3; ++i) intended.push_back(Key{random.below(job.rows)});
      client.intend(kTable, intended, client->clock() + 1, client->clock() + 3);
      port.spend(microseconds(static_cast<int64_t>(random.below(300))));
      one_clock(client, job, random);
      if (clock + 1 < job.clocks) client->tick();
    }
    client->barrier();
    measure_read_error(client, job);
    client->barrier();
  }
}

struct CodingResult {
  SimulatedOutcome outcome;
  // Of the owners' rows at the end. It must be exactly 0, because all numbers are whole,
  // quantisation steps are powers of two, and floats hold the sums exactly.
  double max_error = 0;
};

CodingResult run(CodingWorkload& job, sim::WorldOptions world) {
  job.table.spec.name = "rows";
  job.table.spec.rows = job.rows;
  job.table.spec.row_length = job.length;
  job.table.spec.value_columns = job.values;
  job.variation.apply(job.table);
  job.expected.assign(size_t{job.rows} * job.length, 0);
  job.largest.assign(job.rows, 0);
  CodingResult result;
  SimulatedJob simulated;
  simulated.nodes = job.nodes;
  simulated.workers_per_node = job.workers_per_node;
  simulated.setup = job.variation.setup({job.table});
  simulated.work = [&](WorkerPort& port, TableSet& tables) { work(port, tables, job); };
  simulated.at_end = [&](const SimulatedJob::Nodes& nodes) {
    const auto rows = owned_rows(nodes, kTable, job.rows);
    for (uint32_t k = 0; k < job.rows; ++k) {
      for (uint32_t c = 0; c < job.length; ++c) {
        result.max_error = test::larger_error(
            result.max_error, std::abs(rows[k][c] - job.expected[job.at(Key{k}) + c]));
      }
    }
  };
  result.outcome = simulate(simulated, std::move(world));
  return result;
}

CodingWorkload random_workload(uint64_t seed, const Setting& setting, const char* coding) {
  Random random(mix(seed, 9));
  CodingWorkload job;
  job.seed = seed;
  job.nodes = 2 + static_cast<uint32_t>(random.below(3));
  job.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  job.rows = 1 + static_cast<uint32_t>(random.below(20));
  job.length = 1 + static_cast<uint32_t>(random.below(12));
  job.values = 1 + static_cast<uint32_t>(random.below(job.length));
  job.table.staleness = parse_staleness(setting.scheme);
  job.table.placement = parse_placement(setting.placement);
  job.table.coding = parse_row_coding(coding);
  return job;
}

CodingWorkload varied_workload(uint64_t seed, const Setting& setting, const char* coding) {
  CodingWorkload job = random_workload(seed, setting, coding);
  job.variation = random_variation(seed, std::string(setting.scheme) + setting.placement);
  job.variation.optimizer = false;  // the workers update the optimiser state themselves
  if (job.variation.many_nodes == 0) return job;
  job.nodes = job.variation.many_nodes;
  job.workers_per_node = job.phases = 1;
  return job;
}

class TableCoding : public testing::TestWithParam<Setting> {};
INSTANTIATE_TEST_SUITE_P(Settings, TableCoding, testing::ValuesIn(kSettings), [](const auto& at) {
  std::string name = std::string(at.param.scheme) + "_" + at.param.placement;
  std::erase_if(name, [](char c) { return !std::isalnum(c) && c != '_'; });
  return name;
});

TEST_P(TableCoding, After_a_barrier_rows_equal_the_sum_of_all_updates) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    const char* coding = kCodings[seed % std::size(kCodings)];
    CodingWorkload job = varied_workload(seed, GetParam(), coding);
    const CodingResult result = run(job, random_world(seed, job.nodes));
    ASSERT_EQ(result.outcome.violation, "") << seed;
    ASSERT_EQ(result.max_error, 0) << coding << ", seed " << seed;
    // A value that is read may be off by half a step of an eight-bit quantisation of the row as it
    // was sent. Optimiser state is sent as bf16, and loses its lowest bits.
    ASSERT_LE(job.max_read_error, 1.0 / 64) << coding << ", seed " << seed;
  }
}

TEST_P(TableCoding, Discarding_the_rounding_error_of_updates_is_detected) {
  int caught = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    CodingWorkload job = random_workload(seed, GetParam(), "quantise(4)");
    job.table.sabotage = Sabotage::residual_forgotten;
    job.push_chance = 0;
    // Without a staleness bound, changes are held back until they are worth sending.
    job.clocks = 40;
    caught += run(job, random_world(seed, job.nodes)).max_error > 0;
  }
  EXPECT_GE(caught, 6);
}

// The bytes that a job with rows of 128 floats sends.
double bytes_sent_with(const Setting& setting, const char* coding, uint64_t seed) {
  CodingWorkload job = random_workload(5, setting, coding);
  job.seed = seed;
  job.nodes = 3;
  job.workers_per_node = 1;
  job.rows = 60;
  job.length = job.values = 128;
  job.rows_per_clock = 20;
  job.clocks = 30;
  job.phases = 1;
  job.fetches_in_one_call = true;
  job.unit = 0.37f;  // whole numbers often leave no rounding error, and zeros are not sent
  job.push_chance = 0;
  sim::WorldOptions world;
  world.seed = seed;
  const CodingResult result = run(job, std::move(world));
  EXPECT_EQ(result.outcome.violation, "");
  return static_cast<double>(result.outcome.bytes_sent);
}

// Which rows move depends on timing, and in a single run that can outweigh two bits per value.
double bytes_sent_with(const Setting& setting, const char* coding) {
  double bytes = 0;
  for (uint64_t seed = 1; seed <= 16; ++seed) bytes += bytes_sent_with(setting, coding, seed);
  return bytes;
}

TEST_P(TableCoding, Stronger_compression_sends_fewer_bytes) {
  const double uncompressed = bytes_sent_with(GetParam(), "none");
  // Rows that move are sent as floats, and so is everything after a barrier.
  const bool moves = std::string("relocate nups intent").find(GetParam().placement) != SIZE_MAX;
  const std::array max_share = {0.6, 0.38, 0.33, 0.3};
  double previous_share = 1;
  for (size_t i = 0; i < std::size(kCodings); ++i) {
    const double share = bytes_sent_with(GetParam(), kCodings[i]) / uncompressed;
    EXPECT_LT(share, moves ? 0.9 : max_share[i]) << kCodings[i];
    EXPECT_LT(share, previous_share) << kCodings[i];
    previous_share = share;
  }
}

}  // namespace
}  // namespace hemiola::oracle
