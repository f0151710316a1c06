#include "tests/averaging/average_troubles.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/replicas/messages.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {

std::vector<Edge> cliques_with_a_bridge(uint32_t size) {
  std::string text = "# two cliques and a bridge\n";
  for (uint32_t a = 0; a < 2 * size; ++a) {
    for (uint32_t b = a + 1; b < 2 * size; ++b) {
      const bool edge = a / size == b / size || (a == size - 1 && b == size);
      if (edge) text += std::to_string(a) + " " + std::to_string(b) + "\n";
    }
  }
  return parse_edges(text, "cliques");
}

std::function<void(std::vector<Outbox::Send>&, size_t)> duplicate_messages(uint64_t seed) {
  struct Memory {
    Random random;
    std::vector<Outbox::Send> old;
  };
  auto memory = std::make_shared<Memory>(Memory{Random(mix(seed, 2)), {}});
  return [memory](std::vector<Outbox::Send>& sends, size_t first) {
    Random& random = memory->random;
    const size_t end = sends.size();
    for (size_t i = first; i < end; ++i) {
      const Outbox::Send send = sends[i];
      if (send.kind < Kind::mix || send.stream.number == 0) continue;  // 0: within a node
      if (random.chance(0.3)) sends.push_back(send);
      if (random.chance(0.2)) memory->old.push_back(send);
      if (random.chance(0.1)) {
        sends.push_back(
            {send.to, send.kind, send.body.slice(0, random.below(send.body.size())), send.stream});
      }
    }
    // An old message must be repeated by the node that sent it, so it is repeated only when the
    // same worker sends again.
    if (first < end && !memory->old.empty() && random.chance(0.3)) {
      Reader reader(memory->old.back().body), current(sends[first].body);
      const auto from = reader.get<PeerHead>().from;
      if (sends[first].kind >= Kind::mix && current.get<PeerHead>().from == from) {
        sends.push_back(memory->old.back());
        memory->old.pop_back();
      }
    }
  };
}

double drift_of_the_mean(Trial& trial, Result* result_out) {
  const uint64_t seed = trial.seed;
  const auto added = [seed](WorkerId w, uint32_t step, size_t i) {
    return static_cast<double>(mix(seed, w.value * 1000 + step, i) % 201) - 100;
  };
  trial.apply_step = [&](WorkerId w, uint32_t step, std::span<float> values) {
    for (size_t i = 0; i < values.size(); ++i) {
      values[i] += static_cast<float>(added(w, step, i));
    }
  };
  const Result result = run(trial);
  if (result_out) *result_out = result;
  if (!result.outcome.finished) return 1e9;
  double most = 0;
  for (uint32_t pass = 0; pass < trial.passes; ++pass) {
    for (size_t i = 0; i < trial.floats; ++i) {
      double expected = 0, magnitude = 0;
      for (uint32_t w = 0; w < trial.workers(); ++w) {
        const uint32_t steps = trial.steps_of ? trial.steps_of(WorkerId{w}) : trial.steps;
        for (uint32_t s = 0; s < steps * (pass + 1); ++s) {
          expected += added(WorkerId{w}, s, i);
          magnitude += std::abs(added(WorkerId{w}, s, i));
        }
      }
      const double mean = expected / trial.workers();
      if (magnitude > 0)
        most = test::larger_error(
            most, std::abs(result.means[pass][i] - mean) * trial.workers() / magnitude);
    }
  }
  return most;
}

void drop_links(Trial& trial, Random& random) {
  for (int i = 0; i < 8; ++i) {
    const auto a = static_cast<uint32_t>(random.below(trial.nodes));
    const auto b = (a + 1 + static_cast<uint32_t>(random.below(trial.nodes - 1))) % trial.nodes;
    const Instant at{microseconds(static_cast<int64_t>(2000 + random.below(30'000))).ns};
    trial.faults.push_back(sim::drop_link(at, NodeId{a}, NodeId{b}, microseconds(700)));
  }
}

Consensus consensus_of(Trial trial) {
  const auto expected = mean_of(set_random_initial_values(trial));
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << trial.seed << " " << result.outcome.stuck_reason;
  return {result.max_distance_from(expected), result.max_distance_from(mean_of(result.values))};
}

ManualTwoNodeJob::ManualTwoNodeJob(const char* rule) {
  AverageOptions options;
  options.rule = parse_average(rule);
  for (uint32_t n = 0; n < 2; ++n) {
    sets_.push_back(std::make_unique<ReplicaSet>(
        std::vector{TableSpec{.name = "x", .rows = 1, .row_length = 1}}, Place{NodeId{n}, 2, 1},
        options));
    machines_.push_back(std::make_unique<AverageStateMachine>(*sets_.back()));
    calls_[n].worker = WorkerId{n};
  }
}

ManualTwoNodeJob::Sends ManualTwoNodeJob::step(uint32_t n, float by) {
  sets_[n]->of(WorkerId{n}).rows()[0] += by;
  return handle_event(n, CallPosted{&calls_[n]});
}

ManualTwoNodeJob::Sends ManualTwoNodeJob::deliver(const Outbox::Send& send) {
  const NodeId from{1 - send.to.value};
  return handle_event(send.to.value, MessageArrived{{from, send.to, Generation{1}, send.kind,
                                                     send.body, send.stream}});
}

ManualTwoNodeJob::Sends ManualTwoNodeJob::reconnect(uint32_t n) {
  Sends sends = handle_event(n, PeerUp{NodeId{1 - n}, true});
  std::erase_if(sends, [](const Outbox::Send& s) { return s.kind == Kind::average_acked; });
  return sends;
}

ManualTwoNodeJob::Sends ManualTwoNodeJob::handle_event(uint32_t n, Event event) {
  Outbox out;
  machines_[n]->on(event, Instant{}, out);
  return out.sends;
}

}  // namespace hemiola::averaging
