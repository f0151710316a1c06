// Simulated jobs whose workers exchange compressed values with their neighbours. Whatever a codec
// drops and whatever happens to messages, the sum over all replicas is preserved and every replica
// converges to the mean.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/codec/codec.h"
#include "hemiola/unstable/core/check.h"
#include "tests/averaging/average_troubles.h"

namespace hemiola::averaging {
namespace {

const char* const kLossy[] = {"bf16", "quantise(8)", "quantise(4)", "quantise(2)", "topk(0.1)"};
const char* const kRules[] = {"consensus", "backup_workers", "gossip", "groups(3)", "groups(4, 2)"};

std::vector<const char*> codecs_for(std::string_view rule) {
  if (rule.starts_with("groups")) return {"bf16", "quantise(8)", "quantise(4)"};
  return {std::begin(kLossy), std::end(kLossy)};
}

class AverageCodec : public testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Rules, AverageCodec, testing::ValuesIn(kRules), [](const auto& at) {
  std::string name = at.param;
  std::erase_if(name, [](char c) { return !std::isalnum(c); });
  return name;
});

Trial codec_trial(const char* rule, const char* codec, uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average(rule);
  trial.options.codec = codec;
  trial.options.topology = "ring";
  trial.nodes = 6;
  trial.floats = 200;
  trial.network.jitter = microseconds(200);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(200 + static_cast<int64_t>(mix(seed, w.value, step) % 2000));
  };
  return trial;
}

Trial codec_trial_with_faults(const char* rule, uint64_t seed) {
  const char* const topologies[] = {"", "ring", "complete", "star", "tree"};
  Random random(seed);
  const auto codecs = codecs_for(rule);
  Trial trial = codec_trial(rule, codecs[seed % codecs.size()], seed);
  trial.options.topology = topologies[random.below(std::size(topologies))];
  trial.nodes = 1 + static_cast<uint32_t>(random.below(6));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(2));
  trial.floats = 1 + static_cast<uint32_t>(random.below(60));
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.passes = 1 + static_cast<uint32_t>(random.below(3));
  trial.network.latency = microseconds(20 + static_cast<int64_t>(random.below(2000)));
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 30); };
  if (random.chance(0.4)) trial.alter_messages = duplicate_messages(seed);
  if (random.chance(0.5) && trial.nodes > 1) {
    trial.passes = 1;
    trial.steps_of = [seed](WorkerId w) {
      return 60 + static_cast<uint32_t>(mix(seed, w.value) % 30);
    };
    drop_links(trial, random);
  }
  return trial;
}

TEST_P(AverageCodec, The_mean_is_preserved_despite_compression_and_lost_or_duplicated_messages) {
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    Trial trial = codec_trial_with_faults(GetParam(), seed);
    Result result;
    ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << "seed " << seed << " " << trial.options.codec.name() << " "
        << result.outcome.stuck_reason;
  }
}

// When only some members of a group take part in a round, the error of a single run occasionally
// rises. In that case the geometric mean over many seeds must fall.
TEST_P(AverageCodec, Without_gradients_the_distance_from_the_mean_falls_with_more_rounds) {
  const uint32_t seeds = GetParam() == std::string("groups(4, 2)") ? 30 : 1;
  for (const char* codec : codecs_for(GetParam())) {
    for (const char* topology : {"ring", "complete"}) {
      double before = 50;
      for (const uint32_t steps : {100u, 200u, 400u}) {
        double error = 1;
        for (uint32_t seed = 1; seed <= seeds; ++seed) {
          Trial trial = codec_trial(GetParam(), codec, seed);
          trial.options.topology = topology;
          trial.steps = steps;
          error *= std::pow(consensus_of(trial).error, 1.0 / seeds);
        }
        EXPECT_LT(error, std::max(0.7 * before, 1e-3)) << codec << " " << topology;
        before = error;
      }
      EXPECT_LT(before, 1) << codec << " " << topology;
    }
  }
}

TEST_P(AverageCodec, All_replicas_converge_to_the_mean_even_with_tiny_chunks) {
  uint64_t seed = 0;
  for (const char* codec : codecs_for(GetParam())) {
    Trial trial = codec_trial(GetParam(), codec, ++seed);
    trial.floats = 20;
    trial.has_tiny_chunks = true;
    trial.steps = 400;
    EXPECT_LT(consensus_of(trial).error, 1) << codec;
  }
}

// Each worker has its own optimum and curvature.
Result run_noisy_descent(const char* rule, const char* codec) {
  Trial trial = codec_trial(rule, codec, 3);
  trial.steps = 1500;
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    const float rate = (1 + static_cast<float>(w.value % 3)) / (40 + static_cast<float>(step));
    for (size_t i = 0; i < x.size(); ++i) {
      const auto best = static_cast<float>(mix(w.value, i) % 100);
      const auto noise = static_cast<float>(mix(w.value, step, i) % 21) - 10;
      x[i] -= rate * (x[i] - best + noise);
    }
  };
  return run(trial);
}

TEST_P(AverageCodec, With_gradients_a_compressed_run_ends_near_the_uncompressed_one) {
  const Result uncompressed = run_noisy_descent(GetParam(), "none");
  for (const char* codec : codecs_for(GetParam())) {
    const Result compressed = run_noisy_descent(GetParam(), codec);
    ASSERT_TRUE(compressed.outcome.finished) << codec;
    double largest_difference = 0;
    for (size_t i = 0; i < uncompressed.means[0].size(); ++i) {
      largest_difference = std::max(
          largest_difference, std::abs(0.0 + compressed.means[0][i] - uncompressed.means[0][i]));
    }
    EXPECT_LT(largest_difference, 1.5) << codec;
    // The squared distance is summed over 200 numbers, whose optima differ by about 40 between
    // workers.
    const bool is_precise = codec == std::string("bf16") || codec == std::string("quantise(8)") ||
                            codec == std::string("quantise(4)");
    EXPECT_LT(compressed.distances[0], is_precise ? 8 * uncompressed.distances[0] + 1 : 500)
        << codec;
  }
}

// The bytes that a job sends to average 20,000 numbers.
double bytes_of(const char* rule, const char* codec) {
  Trial trial = codec_trial(rule, codec, 2);
  trial.floats = 20'000;
  set_random_initial_values(trial);
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << codec;
  return static_cast<double>(result.bytes_sent);
}

TEST_P(AverageCodec, Compression_reduces_the_bytes_sent_by_the_expected_factor) {
  const double uncompressed = bytes_of(GetParam(), "none");
  // Some values are not compressed: the means that groups trade with each other, and under all
  // schemes the mean at the end of a pass.
  const bool groups = std::string_view(GetParam()).starts_with("groups");
  EXPECT_LT(bytes_of(GetParam(), "bf16") / uncompressed, groups ? 0.65 : 0.58);
  EXPECT_LT(bytes_of(GetParam(), "quantise(8)") / uncompressed, groups ? 0.5 : 0.36);
  EXPECT_LT(bytes_of(GetParam(), "quantise(4)") / uncompressed, groups ? 0.4 : 0.25);
}

TEST_P(AverageCodec, Messages_average_at_most_the_encoded_size_plus_a_header) {
  if (std::string_view(GetParam()).starts_with("groups")) {
    GTEST_SKIP() << "this scheme sends blocks, not replicas";
  }
  for (const char* codec : codecs_for(GetParam())) {
    Trial trial = codec_trial(GetParam(), codec, 2);
    trial.floats = 20'000;
    size_t messages = 0, bytes = 0;
    trial.alter_messages = [&](std::vector<Outbox::Send>& sends, size_t first) {
      for (size_t i = first; i < sends.size(); ++i) {
        const Kind kind = sends[i].kind;
        const bool carries_values =
            kind == Kind::mix || kind == Kind::propose || kind == Kind::accept;
        if (!carries_values) continue;
        ++messages;
        bytes += sends[i].body.size();
      }
    };
    set_random_initial_values(trial);
    ASSERT_TRUE(run(trial).outcome.finished);
    EXPECT_GT(messages, 60u);
    const size_t header_bytes = 36,
                 max_bytes = make_codec(codec)->bytes_for(trial.floats) + header_bytes;
    EXPECT_LE(bytes, messages * max_bytes) << codec;
    EXPECT_LT(max_bytes, trial.floats * (codec == std::string("bf16") ? 2.1 : 1.1)) << codec;
  }
}

TEST_P(AverageCodec, Values_are_not_compressed_within_a_node) {
  Trial trial = codec_trial(GetParam(), "none", 3);
  trial.nodes = 1;
  trial.workers_per_node = 4;
  set_random_initial_values(trial);
  const Result uncompressed = run(trial);
  trial.options.codec = "quantise(4)";
  EXPECT_EQ(run(trial).values, uncompressed.values);
}

TEST_P(AverageCodec, The_same_seed_gives_the_same_bits) {
  for (const char* codec : codecs_for(GetParam())) {
    Trial trial = codec_trial(GetParam(), codec, 5);
    set_random_initial_values(trial);
    const Result one = run(trial), two = run(trial);
    EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash) << codec;
    EXPECT_EQ(one.values, two.values) << codec;
  }
}

TEST(AverageCodecs, An_encoded_answer_that_is_added_twice_moves_the_mean) {
  int caught = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Trial trial = codec_trial("gossip", "quantise(8)", seed);
    trial.alter_messages = duplicate_messages(seed);
    trial.options.sabotage = AverageSabotage::answers_twice;
    caught += drift_of_the_mean(trial) > 1e-5;
  }
  EXPECT_GT(caught, 15);
}

TEST(AverageCodecs, Schemes_reject_codecs_under_which_replicas_do_not_converge) {
  for (const char* rule : kRules) EXPECT_THROW(run(codec_trial(rule, "sign", 1)), Error) << rule;
  for (const char* codec : {"quantise(2)", "topk(0.5)"}) {
    EXPECT_THROW(run(codec_trial("groups(3)", codec, 1)), Error) << codec;
  }
}

}  // namespace
}  // namespace hemiola::averaging
