// The messages that coordinate a job must not grow with its size: from 16 nodes on, their number
// per node may grow like log n, but no faster.
//
// The models here are so small that the data of a step fit into a few messages, and so all messages
// can be counted. The cost of a step, of an epoch and of an idle second is the difference between
// two runs that differ only in that respect.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstring>

#include "hemiola/events/summary.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

struct Length {
  int epochs = 2;
  size_t steps = 32;           // per worker and epoch
  size_t idle_seconds = 0;     // the length of one extra step in which all workers only compute
  uint32_t micro_batches = 1;  // per worker and step
};

constexpr size_t kExamplesPerSecond = 1000;

void train_table(Run& run, const Length& length) {
  const Table table = run.table("rows", {.rows = 4096, .dim = 4});
  Random random(static_cast<uint64_t>(run.id()));
  for (const int epoch : run.epochs(length.epochs)) {
    if (epoch == 0) run.step(1 + length.idle_seconds * kExamplesPerSecond);
    for ([[maybe_unused]] const Examples block :
         run.blocks(length.steps * static_cast<size_t>(run.workers()), 1)) {
      const std::vector keys{random.below(4096)};
      table.pull(keys);
      table.push(keys, {1, 1, 1, 1});
    }
  }
}

void train_dense_model(Run& run, const Length& length) {
  std::vector<float> model(1024), gradient(model.size(), 1e-3f);
  ExactSteps exact = run.exact_steps(
      {.tensors = {{"weights", model.size()}},
       .save = [&] { return std::vector{std::as_bytes(std::span(model))}; },
       .load = [&](auto bytes) { std::memcpy(model.data(), bytes.data(), bytes.size()); },
       .averaged = {model}});
  for (const int epoch : run.epochs(length.epochs)) {
    if (epoch == 0) run.step(1 + length.idle_seconds * kExamplesPerSecond);
    for ([[maybe_unused]] const uint64_t step : exact.steps(length.steps)) {
      for ([[maybe_unused]] const uint32_t index :
           exact.micro_batches(length.micro_batches * static_cast<uint32_t>(run.workers()))) {
        exact.contribute({{gradient}, 1});
      }
      model[0] += exact.is_local() ? static_cast<float>(run.id()) : 1;
    }
  }
  run.finish();
}

double messages_per_node(const std::string& scheme, int nodes, const Length& length) {
  Config config = silent({.nodes = nodes,
                          .scheme = scheme,
                          .simulation = {.ns_per_example = 1e9 / kExamplesPerSecond}});
  if (scheme.starts_with("diloco")) config.settings = {"sync.warm_start=0"};
  std::vector<RunFinished> results;
  collect(config, results);
  simulate(config, [&](Run& run) {
    scheme == "ssp(3)" ? train_table(run, length) : train_dense_model(run, length);
  });
  return static_cast<double>(results.at(0).summary->totals.messages) / nodes;
}

struct Costs {
  double idle_second, step, epoch;
};

Costs costs_of(const std::string& scheme, int nodes) {
  const auto messages = [&](const Length& length) {
    return messages_per_node(scheme, nodes, length);
  };
  const double base = messages({.epochs = 1, .steps = 16});
  const double longer_epoch = messages({.epochs = 1, .steps = 32});
  const Costs costs{
      .idle_second = (messages({.epochs = 1, .steps = 16, .idle_seconds = 4}) - base) / 4,
      .step = (longer_epoch - base) / 16,
      .epoch = messages({.epochs = 2, .steps = 16}) - longer_epoch};
  fmt::print(
      "{:10} {:4} nodes: {:7.1f} messages per node in an idle second, {:6.1f} in a step, {:6.1f} "
      "more in an epoch\n",
      scheme, nodes, costs.idle_second, costs.step, costs.epoch);
  return costs;
}

void expect_logarithmic_growth(const std::string& scheme, int nodes) {
  constexpr int kFewNodes = 16;
  const Costs few = costs_of(scheme, kFewNodes), many = costs_of(scheme, nodes);
  const double allowed = std::log(nodes) / std::log(kFewNodes);
  EXPECT_LE(many.idle_second, allowed * few.idle_second) << scheme;
  EXPECT_LE(many.step, allowed * few.step) << scheme;
  // The difference of two runs is uncertain by about the cost of a step.
  EXPECT_LE(many.epoch, allowed * few.epoch + few.step) << scheme;
}

const std::vector<std::string> kSchemes = {"ssp(3)", "exact", "diloco(8)", "gossip"};

TEST(ControlMessages, Grow_at_most_logarithmically_up_to_48_nodes) {
  for (const std::string& scheme : kSchemes) expect_logarithmic_growth(scheme, 48);
}

TEST(ControlMessages, Grow_at_most_logarithmically_up_to_256_nodes) {
  for (const std::string& scheme : kSchemes) expect_logarithmic_growth(scheme, 256);
}

// Returns how many more messages the whole job sends if each worker processes 1000 more blocks of
// 1 ms. The messages that the same steps would cause outside of blocks are subtracted.
double messages_for_short_blocks(int nodes) {
  const auto messages = [&](size_t blocks_per_worker, size_t plain_steps) {
    Config config = silent({.nodes = nodes,
                            .scheme = "async",
                            .simulation = {.ns_per_example = 1e9 / kExamplesPerSecond}});
    std::vector<RunFinished> results;
    collect(config, results);
    simulate(config, [&](Run& run) {
      for (size_t step = 0; step < plain_steps; ++step) run.step(1);
      for ([[maybe_unused]] const Examples block :
           run.blocks(blocks_per_worker * static_cast<size_t>(run.workers()), 1)) {
      }
    });
    return static_cast<double>(results.at(0).summary->totals.messages);
  };
  return messages(2000, 0) - messages(1000, 1000);
}

TEST(ControlMessages, The_scheduler_gets_no_more_requests_per_second_in_a_larger_job) {
  const double few = messages_for_short_blocks(16), many = messages_for_short_blocks(64);
  fmt::print("messages for a second of blocks: {} with 16 nodes, {} with 64\n", few, many);
  EXPECT_GT(few, 0);
  EXPECT_LE(many, 2 * few);  // with requests of a fixed size, there would be four times as many
}

TEST(ControlMessages, The_leader_gets_no_more_claims_per_second_in_a_larger_job) {
  const auto messages_for_more_micro_batches = [](int nodes) {
    const auto messages = [&](uint32_t micro_batches) {
      return nodes * messages_per_node("exact", nodes,
                                       {.epochs = 1, .steps = 2, .micro_batches = micro_batches});
    };
    return messages(200) - messages(100);
  };
  const double few = messages_for_more_micro_batches(16),
               many = messages_for_more_micro_batches(64);
  fmt::print("messages for 0.2 s of micro-batches: {} with 16 nodes, {} with 64\n", few, many);
  EXPECT_GT(few, 0);
  EXPECT_LE(many, 2 * few);  // one claim per micro-batch would give four times as many
}

}  // namespace
}  // namespace hemiola::runtime
