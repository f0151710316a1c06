// Simulated jobs under diloco(H), which check the invariants in average/schemes/diloco.h.
#include <gtest/gtest.h>

#include <cmath>
#include <ranges>

#include "hemiola/average/schemes/diloco.h"
#include "hemiola/sim/faults.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "tests/averaging/average_troubles.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {
namespace {

const char* const kDilocoCodecs[] = {"none",        "bf16",      "quantise(8)", "quantise(4)",
                                     "quantise(2)", "topk(0.1)", "sign"};
const std::vector<uint64_t> kUnequalMachines = {1, 2, 1, 3, 1, 2};  // by node

// Workers of equal speed, whose steps take much longer than the differences between their starts.
Trial diloco_trial(const char* rule, const char* codec) {
  Trial trial;
  trial.options.rule = parse_average(rule);
  trial.options.codec = codec;
  trial.options.outer_rate = 0.8;
  trial.options.outer_momentum = 0.5;
  trial.nodes = 3;
  trial.start_spread = microseconds(10);
  return trial;
}

// A step on a quadratic loss whose minimum depends on the worker.
template <class T>
void step_towards_own_minimum(WorkerId w, std::span<T> x) {
  for (size_t i = 0; i < x.size(); ++i)
    x[i] -= 0.1f * (x[i] - static_cast<T>(mix(w.value, i) % 10));
}

void use_quadratic_loss(Trial& trial) {
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
    step_towards_own_minimum(w, x);
  };
}

// Records the shared model after each round, and compares it between the nodes.
class SharedModels {
 public:
  explicit SharedModels(Trial& trial) : rounds_(trial.nodes) {
    trial.after_event = [this, seed = trial.seed](const std::vector<const Strategy*>& strategies) {
      for (size_t n = 0; n < strategies.size(); ++n) {
        const auto& diloco = static_cast<const Diloco&>(*strategies[n]);
        if (std::exchange(rounds_[n], diloco.rounds()) == diloco.rounds()) continue;
        const std::vector<float> model(diloco.shared_model().begin(), diloco.shared_model().end());
        EXPECT_EQ(by_round_.emplace(diloco.rounds(), model).first->second, model) << seed;
      }
    };
  }

  const std::vector<uint32_t>& rounds() const { return rounds_; }  // by node
  const std::vector<float>& last() const { return by_round_.rbegin()->second; }

 private:
  std::vector<uint32_t> rounds_;
  std::map<uint32_t, std::vector<float>> by_round_;
};

TEST(AverageDiloco, All_nodes_agree_on_the_shared_model_despite_uneven_work_and_faults) {
  uint64_t rounds = 0, too_late = 0;
  for (uint64_t seed = 1; seed <= 350; ++seed) {
    Random random(seed);
    const auto up_to = [&](uint32_t n) { return 1 + static_cast<uint32_t>(random.below(n)); };
    Trial trial = diloco_trial("diloco", kDilocoCodecs[seed % std::size(kDilocoCodecs)]);
    trial.seed = seed;
    trial.options.rule.every = up_to(8);
    trial.options.equal_weights = random.chance(0.5);
    trial.nodes = up_to(5);
    if (seed > 210) {
      trial.nodes += 3;
      for (uint32_t n = 0; n < trial.nodes; ++n) trial.machines.push_back(up_to(4));
    }
    trial.workers_per_node = up_to(3);
    trial.floats = up_to(60);
    trial.passes = up_to(3);
    trial.has_tiny_chunks = random.chance(0.5);
    trial.borrowed_arrays = up_to(3) - 1;
    trial.keeps_model_elsewhere = trial.borrowed_arrays > 0 && seed % 3 > 0;
    trial.network.jitter = milliseconds(up_to(3) - 1);
    trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 25); };
    trial.step_duration = [seed](WorkerId w, uint32_t step) {
      const uint64_t draw = mix(seed, w.value, step);
      return microseconds(static_cast<int64_t>((200 + draw % 1000) * (draw % 13 == 0 ? 20 : 1)));
    };
    if (trial.nodes > 1 && random.chance(0.5)) {
      sim::RandomFaultOptions faults;
      faults.nodes = trial.nodes;
      faults.horizon = milliseconds(60);
      faults.longest = milliseconds(6);
      faults.faults_per_node = 6;
      trial.faults = sim::random_faults(seed, faults);
    }
    use_quadratic_loss(trial);
    const SharedModels shared(trial);
    Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    for (const uint32_t of_node : shared.rounds()) EXPECT_EQ(of_node, shared.rounds()[0]) << seed;
    rounds += shared.rounds()[0];
    too_late += result.reasons["a worker was too late for its round"];
  }
  EXPECT_GT(rounds, 1000u);
  EXPECT_GT(too_late, 500u);
}

// DiLoCo as in the paper, with a weight for each worker.
std::vector<double> reference_diloco(const Trial& trial, const std::vector<double>& weights) {
  const AverageOptions& options = trial.options;
  std::vector<double> shared(trial.floats), momentum(trial.floats);
  for (uint32_t round = 0; round < trial.passes; ++round) {
    std::vector<double> change(trial.floats);
    for (uint32_t w = 0; w < trial.workers(); ++w) {
      std::vector<double> x = shared;
      for (uint32_t step = 0; step < options.rule.every; ++step) {
        step_towards_own_minimum(WorkerId{w}, std::span(x));
      }
      for (size_t i = 0; i < x.size(); ++i) change[i] += weights[w] * (x[i] - shared[i]);
    }
    for (size_t i = 0; i < shared.size(); ++i) {
      momentum[i] = options.outer_momentum * momentum[i] + change[i];
      shared[i] += options.outer_rate * (change[i] + options.outer_momentum * momentum[i]);
    }
  }
  return shared;
}

// A pass is one round, so that no step overlaps with an exchange.
TEST(AverageDiloco, Without_a_codec_the_result_matches_the_paper_under_both_weightings) {
  const std::vector<double> equal(4, 0.25), by_examples{0.1, 0.2, 0.3, 0.4};
  for (const bool equal_weights : {false, true}) {
    for (const int layout : {0, 1, 2}) {
      Trial trial = diloco_trial("diloco(8)", "none");
      trial.options.equal_weights = equal_weights;
      trial.has_tiny_chunks = layout > 0;
      if (layout == 2) trial.machines = {1, 2, 1, 1};
      trial.nodes = layout == 2 ? 4 : 2;
      trial.workers_per_node = 4 / trial.nodes;
      trial.passes = 6;
      trial.steps = 8;
      trial.examples_of = [](WorkerId w) { return w.value + 1; };
      use_quadratic_loss(trial);
      const Result result = run(trial);
      ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
      EXPECT_LT(
          result.max_distance_from(reference_diloco(trial, equal_weights ? equal : by_examples)),
          1e-4);
      EXPECT_GT(
          result.max_distance_from(reference_diloco(trial, equal_weights ? by_examples : equal)),
          0.1);
    }
  }
}

// What the owner of value `i` has saved as the error of compressing its means.
float saved_residual(const Trial& trial, const Result& result, size_t i) {
  const size_t length = trial.options.chunking.values;
  const auto chunk = static_cast<uint32_t>(i / length);
  const Checkpoint& saved =
      result.checkpoints[MachineMap(trial.nodes, trial.machines).owner(chunk).value];
  if (!saved.vectors.contains("residual")) return 0;
  return saved.vectors.at(
      "residual")[chunk / saved.counts.at("owned.stride") * length + i % length];
}

// The largest deviations from the expected model, which is the sum of all updates divided by the
// number of workers.
struct UpdateErrors {
  double in_shared_model = 0;
  double with_residuals =
      0;  // in the mean of the replicas plus the residuals of the chunks' owners
};

// The workers add numbers only in the first rounds, each of which overlaps with some steps.
UpdateErrors update_errors_with(const char* codec, AverageSabotage sabotage,
                                const std::vector<uint64_t>& machines = {}) {
  Trial trial = diloco_trial("diloco(6)", codec);
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.options.sabotage = sabotage;
  trial.options.chunking.values = machines.empty() ? 300 : 100;
  trial.machines = machines;
  if (!machines.empty()) trial.nodes = static_cast<uint32_t>(machines.size());
  trial.floats = 700;
  trial.steps = 1200;
  trial.network.latency = microseconds(1200);
  std::vector<double> expected(trial.floats);
  trial.apply_step = [&](WorkerId w, uint32_t step, std::span<float> x) {
    for (size_t i = 0; i < x.size() && step < 30; ++i) {
      const auto added = static_cast<float>(mix(w.value, step, i) % 21) - 10;
      x[i] += added;
      expected[i] += added / trial.workers();
    }
  };
  const SharedModels shared(trial);
  Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << codec;
  UpdateErrors errors;
  for (size_t i = 0; i < expected.size(); ++i) {
    const double kept = result.mean(i) + saved_residual(trial, result, i);
    errors.with_residuals = test::larger_error(errors.with_residuals, std::abs(kept - expected[i]));
    errors.in_shared_model =
        test::larger_error(errors.in_shared_model, std::abs(shared.last()[i] - expected[i]));
  }
  return errors;
}

TEST(AverageDiloco, Nothing_is_lost_by_compression_or_by_steps_during_a_round) {
  for (const std::string codec : kDilocoCodecs) {
    for (const std::vector<uint64_t>& machines : {std::vector<uint64_t>(), kUnequalMachines}) {
      SCOPED_TRACE(machines.size());
      const UpdateErrors errors =
          update_errors_with(codec.c_str(), AverageSabotage::none, machines);
      EXPECT_LT(errors.with_residuals, 1e-3) << codec;
      // These two codecs need more than the 200 rounds of this run to transmit their residuals.
      if (codec == "sign" || codec == "quantise(2)") continue;
      EXPECT_LT(errors.in_shared_model, 1e-2) << codec;
    }
  }
  EXPECT_GT(update_errors_with("quantise(4)", AverageSabotage::drops_progress).with_residuals, 10);
}

// In each step, worker w adds 1 to the values whose index is w modulo 7. The outer optimiser merely
// adds the mean change.
Trial counting_trial(const char* codec) {
  Trial trial = diloco_trial("diloco(6)", codec);
  trial.machines = kUnequalMachines;
  trial.nodes = 6;
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.options.chunking = {.values = 20, .window = 1};
  trial.floats = 280;
  trial.steps = 60;
  trial.network.latency = microseconds(200);
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
    for (size_t i = w.value; i < x.size(); i += 7) x[i] += 1;
  };
  return trial;
}

// How far the workers are from each holding exactly those of its own changes that no owner has got.
double misplaced_change(const Trial& trial) {
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  const std::vector<float>& shared = result.checkpoints[0].vectors.at("reference");
  double error = 0;
  for (size_t i = 0; i < trial.floats; ++i) {
    const double sent = trial.nodes * (double{shared[i]} + saved_residual(trial, result, i));
    for (uint32_t w = 0; w < trial.nodes; ++w) {
      const double unsent = i % 7 == w ? trial.steps - sent : 0;
      error = test::larger_error(error, std::abs(result.values[w][i] - shared[i] - unsent));
    }
  }
  return error;
}

// So the failure of a node, even a delegate, costs the others nothing of their changes.
TEST(AverageDiloco, What_a_delegate_omits_stays_with_the_worker_whose_change_it_is) {
  for (const char* codec : {"bf16", "topk(0.1)"})
    EXPECT_LT(misplaced_change(counting_trial(codec)), 1e-3) << codec;

  // The negative control: delegates claim to have sent the whole change.
  Trial control = counting_trial("topk(0.1)");
  std::map<std::pair<uint32_t, uint32_t>, Bytes> changes;  // by worker and chunk
  control.alter_messages = [&](std::vector<Outbox::Send>& sends, size_t first) {
    for (Outbox::Send& send : std::span(sends).subspan(first)) {
      const auto head = Reader(send.body).get<ChunkHead>();
      if (send.kind == Kind::chunk_part) changes[{head.worker, head.chunk}] = send.body;
      if (send.kind == Kind::chunk_taken) send.body = changes.at({head.worker, head.chunk});
    }
  };
  EXPECT_GT(misplaced_change(control), 1);
}

// Interrupts counting_trial() at a random time, and checks the mean from which the survivors go on.
//
// A step counts 1/6 in the shared model, and 1/survivors while it is in a replica. That is the
// allowance of any job: at most two rounds are not in the shared model yet, and the one in flight
// may have been applied by only some nodes.
bool survives_loss(uint64_t seed, Trial trial) {
  trial.seed = seed;
  trial.steps = 1000;
  trial.deadline = Instant{microseconds(100'000 + static_cast<int64_t>(mix(seed) % 6000)).ns};
  std::vector<double> steps(trial.nodes);
  trial.apply_step = [&, add = trial.apply_step](WorkerId w, uint32_t step, std::span<float> x) {
    ++steps[w.value];
    add(w, step, x);
  };
  const Result before = run(trial);
  std::vector<uint32_t> lost;
  const uint64_t victim = seed / 2 % trial.nodes;
  for (uint32_t n = 0; n < trial.nodes; ++n) {
    if (seed % 2 == 0 ? n == victim : trial.machines[n] == trial.machines[victim])
      lost.push_back(n);
  }
  const auto survivors = static_cast<double>(trial.nodes - lost.size());
  trial = after_change(trial, before, lost, std::vector<uint64_t>(seed % 3, 1));
  trial.apply_step = nullptr;
  trial.steps = 20;
  const SharedModels shared(trial);
  const Result after = run(trial);
  EXPECT_TRUE(after.outcome.finished) << seed << " " << after.outcome.stuck_reason;
  const double round = trial.options.rule.every;
  for (size_t i = 0; i < trial.floats; ++i) {
    const auto w = static_cast<uint32_t>(i % 7);
    const double change = after.means.at(0)[i] - (w < 6 ? steps[w] / 6 : 0);
    const double least = (std::ranges::contains(lost, w) ? -2 : -1) * round / 6;
    if (!(change >= least && change <= 2 * round / survivors)) return false;
  }
  return true;
}

TEST(AverageDiloco, The_loss_of_a_node_or_a_machine_affects_only_the_rounds_in_flight) {
  for (uint64_t seed = 1; seed <= 72; ++seed) {
    Trial trial = counting_trial(seed <= 36 ? "none" : "quantise(8)");
    EXPECT_TRUE(survives_loss(seed, trial)) << seed;
    trial.hides_machines = true;
    EXPECT_TRUE(survives_loss(seed, trial)) << seed << ", without combining";
  }
  // The negative control: in some rounds, delegates claim to have sent nothing, so changes count
  // twice.
  Trial control = counting_trial("none");
  control.alter_messages = [](std::vector<Outbox::Send>& sends, size_t first) {
    for (Outbox::Send& send : std::span(sends).subspan(first)) {
      const auto head = Reader(send.body).get<ChunkHead>();
      if (send.kind == Kind::chunk_taken && head.round % 4 == 0)
        send.body = with_floats(head, std::vector<float>(20));
    }
  };
  EXPECT_FALSE(survives_loss(2, control));
}

// Node 0 owns chunk 0, and is its machine's delegate for chunk 1. Node 1 has these roles for the
// chunks 2 and 3.
TEST(AverageDiloco, Messages_that_do_not_follow_the_route_of_their_chunk_are_refused) {
  AverageOptions options{.rule = parse_average("diloco"), .chunking = {.values = 4}};
  ReplicaSet set({{.name = "x", .rows = 1, .row_length = 16}}, {NodeId{0}, 4, 1}, options);
  set.move_to(set.place(), {1, 1, 2, 2});
  ReplicaGroup group(set);
  Diloco diloco(group);
  Outbox out;
  const auto is_accepted = [&](Kind kind, uint32_t from, uint32_t worker, uint32_t chunk,
                               size_t floats = 4) {
    const Bytes body =
        with_floats(ChunkHead{kLaneOfRounds, 0, chunk, worker, 1}, std::vector<float>(floats));
    try {
      diloco.on_message({NodeId{from}, NodeId{0}, Generation{1}, kind, body}, Instant{}, out);
      return true;
    } catch (const InvalidMessage&) {
      return false;
    }
  };
  EXPECT_FALSE(is_accepted(Kind::chunk_part, 3, 3, 0));     // it bypasses its delegate
  EXPECT_FALSE(is_accepted(Kind::chunk_part, 2, 2, 1));     // it is from the owner
  EXPECT_FALSE(is_accepted(Kind::chunk_part, 1, 1, 3));     // the sender is the delegate
  EXPECT_FALSE(is_accepted(Kind::chunk_part, 1, 1, 1, 3));  // it is too short
  EXPECT_FALSE(is_accepted(Kind::chunk_taken, 1, 0, 3));    // the worker has sent nothing
  EXPECT_FALSE(is_accepted(Kind::chunk_taken, 1, 99, 3));   // there is no such worker
  EXPECT_TRUE(is_accepted(Kind::chunk_part, 2, 2, 0));
  EXPECT_TRUE(is_accepted(Kind::chunk_part, 1, 1, 1));
  EXPECT_FALSE(is_accepted(Kind::chunk_part, 1, 1, 1));  // a duplicate
}

// Returns the most bytes that one of three machines with that many nodes has sent to the others.
double network_bytes_with(const std::vector<uint32_t>& nodes, uint32_t steps, bool is_borrowed,
                          bool hides_machines = false) {
  Trial trial = diloco_trial("diloco(4)", "quantise(4)");
  for (uint64_t machine = 0; machine < nodes.size(); ++machine)
    trial.machines.insert(trial.machines.end(), nodes[machine], machine);
  trial.nodes = static_cast<uint32_t>(trial.machines.size());
  trial.hides_machines = hides_machines;
  trial.borrowed_arrays = is_borrowed;
  trial.options.chunking.values = 2048;
  trial.floats = 12 * 2048;
  trial.steps = steps;
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  return static_cast<double>(std::ranges::max(result.network_bytes_from | std::views::values));
}

TEST(AverageDiloco, A_machine_uses_the_network_like_one_node_in_rounds_and_in_means) {
  for (const bool is_borrowed : {false, true}) {
    const auto bytes = [&](const std::vector<uint32_t>& nodes, bool hides_machines = false) {
      const double mean = network_bytes_with(nodes, 0, is_borrowed, hides_machines);
      return std::pair(mean, network_bytes_with(nodes, 20, is_borrowed, hides_machines) - mean);
    };
    const auto [mean, rounds] = bytes({1, 1, 1});
    for (const std::vector<uint32_t>& nodes : {std::vector{4u, 4u, 4u}, std::vector{1u, 6u, 2u}}) {
      EXPECT_NEAR(bytes(nodes).first, mean, 0.01 * mean);
      EXPECT_NEAR(bytes(nodes).second, rounds, 0.01 * rounds);
    }
    const auto [control_mean, control_rounds] = bytes({4, 4, 4}, true);
    EXPECT_GT(control_mean, 3 * mean);
    EXPECT_GT(control_rounds, 3 * rounds);
  }
}

// Returns the time, in milliseconds, at which worker 0 finishes its 300 steps of 1 ms each.
double finish_time_of_worker_0(Trial trial) {
  if (!trial.steps_of) trial.steps = 300;
  use_quadratic_loss(trial);
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  return 1e3 * (result.step_ends[0].back() - Instant{}).seconds();
}

TEST(AverageDiloco, A_slow_or_stalled_worker_delays_nobody) {
  for (const char* rule : {"diloco(30)", "diloco(2)", "outer(30)"}) {
    for (const int64_t step_of_worker_2 : {4, 1000}) {
      Trial trial = diloco_trial(rule, "quantise(4)");
      trial.step_duration = [=](WorkerId w, uint32_t) {
        return milliseconds(w.value == 2 ? step_of_worker_2 : 1);
      };
      trial.options.chunking.values = 8;
      for (const std::vector<uint64_t>& machines : {std::vector<uint64_t>(), {1, 2, 1}}) {
        trial.machines = machines;
        const double end = finish_time_of_worker_0(trial);
        EXPECT_TRUE(rule == std::string("outer(30)") ? end > 1000 : end < 305)
            << rule << " " << end;
      }
    }
  }
}

// Worker w adds 1 to value w in each step. Worker 1 takes a quarter as many steps as worker 0.
TEST(AverageDiloco, The_change_of_a_slow_worker_is_weighted_by_its_number_of_examples) {
  Trial trial = diloco_trial("diloco(40)", "none");
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.nodes = trial.floats = 2;
  trial.steps_of = [](WorkerId w) { return w.value == 0 ? 40 : 10; };
  trial.step_duration = [](WorkerId w, uint32_t) {
    return microseconds(w.value == 0 ? 1000 : 4100);
  };
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) { x[w.value] += 1; };
  EXPECT_LT(run(trial).max_distance_from(std::vector{0.8 * 40, 0.2 * 10}), 1e-4);
  trial.options.equal_weights = true;
  EXPECT_LT(run(trial).max_distance_from(std::vector{0.5 * 40, 0.5 * 10}), 1e-4);
}

// A round sends 10 KB in each direction, which takes as long as 20 steps.
TEST(AverageDiloco, Transfers_over_a_slow_link_overlap_with_the_steps) {
  for (const char* rule : {"diloco(30)", "outer(30)"}) {
    Trial trial = diloco_trial(rule, "quantise(4)");
    trial.nodes = 2;
    trial.floats = 20'000;
    trial.options.chunking.values = 1024;
    trial.network.link_bytes_per_second = 0.5e6;
    const double end = finish_time_of_worker_0(trial);
    EXPECT_TRUE(rule == std::string("outer(30)") ? end > 450 : end < 305) << rule << " " << end;
  }
}

// The checkpoint is taken three steps after a round.
Trial trial_to_resume(const std::vector<uint64_t>& machines) {
  Trial trial = diloco_trial("diloco(8)", "quantise(4)");
  trial.machines = machines;
  trial.nodes = static_cast<uint32_t>(machines.size());
  trial.workers_per_node = 2;
  trial.has_tiny_chunks = true;
  trial.steps = 19;
  trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(10); };
  trial.examples_of = [](WorkerId w) { return w.value + 1; };
  use_quadratic_loss(trial);
  return trial;
}

TEST(AverageDiloco, A_run_that_resumes_from_a_checkpoint_ends_with_the_same_bits) {
  for (Trial trial : {trial_to_resume({1, 2, 3}), trial_to_resume(kUnequalMachines)}) {
    Trial uninterrupted = trial;
    uninterrupted.passes = 2;
    const auto expected = run(uninterrupted).values;
    trial.resumes_from = run(trial).checkpoints;
    EXPECT_EQ(run(trial).values, expected);
    trial.resumes_state = false;
    EXPECT_NE(run(trial).values, expected);
  }
}

// On the machines {1, 1, 2, 2}, nodes 1 and 2 own each other's former chunks.
TEST(AverageDiloco, A_node_resumes_with_its_residual_only_if_it_owns_the_same_chunks) {
  for (const bool is_of_version_0_5 : {false, true}) {
    Trial trial = trial_to_resume({1, 2, 3, 4});
    trial.resumes_from = run(trial).checkpoints;
    for (Checkpoint& saved : trial.resumes_from) {
      std::erase_if(saved.counts, [&](const auto& field) {
        return is_of_version_0_5 && field.first.starts_with("owned.");
      });
    }
    trial.steps = 0;
    for (const std::vector<uint64_t>& machines :
         {std::vector<uint64_t>{1, 2, 3, 4}, {1, 1, 1, 1}, {1, 1, 2, 2}}) {
      trial.machines = machines;
      const Result result = run(trial);
      for (uint32_t n = 0; n < 4; ++n) {
        auto expected = trial.resumes_from[n].vectors;
        if (machines[3] == 2 && (n == 1 || n == 2)) std::ranges::fill(expected["residual"], 0.0f);
        EXPECT_EQ(result.checkpoints[n].vectors, expected) << n;
      }
    }
    trial.machines = {1, 1, 1, 2};  // the residuals now have other sizes
    EXPECT_TRUE(run(trial).outcome.finished);
  }
}

}  // namespace
}  // namespace hemiola::averaging
