// Under every scheme, the size of the model affects the number of messages, but neither their size
// nor the bytes that are in flight on a link.
#include <gtest/gtest.h>

#include "tests/averaging/average_troubles.h"

namespace hemiola::averaging {
namespace {

constexpr Chunking kSmallChunks{.values = 256, .window = 2};
constexpr size_t kChunkBytes = kSmallChunks.values * sizeof(float) + 48;  // with the headers

// The links are much slower than the steps, and one of them is slower still.
Result run_on_slow_links(const char* rule, const char* codec, uint32_t chunks, Chunking chunking) {
  Trial trial;
  trial.options.rule = parse_average(rule);
  trial.options.codec = codec;
  trial.options.chunking = chunking;
  trial.floats = chunks * kSmallChunks.values;
  trial.steps = 4;
  trial.network.link_bytes_per_second = 1e6;
  trial.faults = {sim::clog(Instant{}, NodeId{0}, NodeId{1}, seconds(1000), milliseconds(20))};
  set_random_initial_values(trial);
  Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << rule << " " << result.outcome.stuck_reason;
  return result;
}

TEST(AverageChunks, Message_size_and_bytes_in_flight_do_not_grow_with_the_model) {
  for (const char* rule : {"allreduce", "local(2)", "outer(2)", "diloco(2)", "merge", "gossip",
                           "consensus", "backup_workers", "groups", "groups(2)"}) {
    for (const char* codec : {"none", "quantise(8)"}) {
      if (rule == std::string("merge") && codec != std::string("none")) continue;
      for (const uint32_t chunks : {50u, 200u}) {
        const Result result = run_on_slow_links(rule, codec, chunks, kSmallChunks);
        EXPECT_LE(result.largest_message, kChunkBytes) << rule << " " << codec;
        // Under groups, a round, a trade between groups and the answers to both may share a link.
        EXPECT_LE(result.max_in_flight, 4 * kSmallChunks.window * kChunkBytes)
            << rule << " " << codec << " " << chunks;
      }
    }
  }
}

TEST(AverageChunks, Without_a_window_the_bytes_in_flight_do_grow) {
  for (const char* rule : {"diloco(2)", "gossip", "consensus", "groups(2)"}) {
    const Result result = run_on_slow_links(rule, "none", 200, {kSmallChunks.values, 1000});
    EXPECT_GT(result.max_in_flight, 16 * kSmallChunks.window * kChunkBytes) << rule;
  }
}

}  // namespace
}  // namespace hemiola::averaging
