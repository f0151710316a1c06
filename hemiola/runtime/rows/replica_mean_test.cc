#include "hemiola/runtime/rows/replica_mean.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/core/random.h"

namespace hemiola::runtime {
namespace {

enum class MeanDefect { none, forgets_contribution, ignores_readers };

// Workers take the mean of one number. An attempt stops in a random step, which only some of them
// have taken, and may cost a worker. The result must be the mean of those who last pushed.
bool reaches_mean(uint64_t seed, MeanDefect defect) {
  struct Member {
    double wanted, value = wanted, base = 0;
    ReplicaMean mean = {};
  };
  Random random(seed);
  std::vector<Member> members;
  for (int i = 0; i < 5; ++i) members.push_back({random.uniform(1, 2)});
  double table = 0, expected = 0;
  for (uint64_t stops_in = 0; stops_in <= 3;) {
    if (members.size() > 2 && random.chance(0.5)) members.pop_back();
    stops_in = 1 + random.below(4);
    const auto take_step = [&](uint64_t step, const auto& action) {
      for (Member& member : members) {
        if (step < stops_in || (step == stops_in && random.chance(0.5))) action(member);
      }
    };
    std::vector<double> sums(2);
    for (Member& m : members) {
      if (defect == MeanDefect::ignores_readers && m.mean.is_complete()) m.mean = {};
      for (const size_t i : {0, 1}) sums[i] += m.mean.vote(m.value != m.base)[i];
    }
    bool pushes = false;
    for (Member& m : members) pushes = m.mean.on_votes(sums);
    if (pushes) {
      const auto count = static_cast<double>(members.size());
      expected = 0;
      for (const Member& m : members) expected += m.wanted / count;
      take_step(1, [&](Member& m) {
        if (!m.mean.keeps_contribution() || defect == MeanDefect::forgets_contribution)
          m.value += table - m.base;
        m.base = table;
        m.mean.on_contribution_fixed();
      });
      take_step(2, [&](Member& m) { table += (m.value - m.base) / count, m.base = m.value; });
    }
    take_step(3, [&](Member& m) { m.mean.on_read(), m.value = m.base = table; });
  }
  return std::abs(table - expected) < 1e-9;
}

TEST(ReplicaMean, The_table_gets_the_mean_wherever_attempts_stop_and_each_defect_is_caught) {
  using enum MeanDefect;
  for (const MeanDefect defect : {none, forgets_contribution, ignores_readers}) {
    int wrong = 0;
    for (uint64_t seed = 1; seed <= 2000; ++seed) wrong += !reaches_mean(seed, defect);
    EXPECT_EQ(wrong == 0, defect == none) << static_cast<int>(defect);
  }
}

}  // namespace
}  // namespace hemiola::runtime
