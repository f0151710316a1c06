#include "hemiola/table/cache/intents.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola::table {
namespace {

constexpr WorkerId kOnlyWorker{0};

Intent intent_for(int32_t first, int32_t last) {
  return {TableId{0}, Clock{first}, Clock{last}, {Key{7}}};
}

TEST(Intents, An_early_intent_becomes_active_just_in_time_and_expires_at_its_last_clock) {
  Intents intents(Place{});
  intents.add(kOnlyWorker, intent_for(100, 102));
  const int32_t lead = intents.lead(kOnlyWorker);
  EXPECT_TRUE(intents.activate(kOnlyWorker, Clock{99 - lead}, {}).empty());
  auto active = intents.activate(kOnlyWorker, Clock{100 - lead}, {});
  ASSERT_EQ(active.size(), 1u);
  intents.keep(kOnlyWorker, active[0]);
  EXPECT_TRUE(intents.expire(kOnlyWorker, Clock{101}).empty());
  EXPECT_EQ(intents.expire(kOnlyWorker, Clock{102}).size(), 1u);
}

TEST(Intents, An_expired_intent_never_becomes_active) {
  Intents intents(Place{});
  intents.add(kOnlyWorker, intent_for(1, 3));
  EXPECT_TRUE(intents.activate(kOnlyWorker, Clock{3}, {}).empty());
}

TEST(Intents, The_lead_covers_two_round_trips_but_never_exceeds_its_limit) {
  Intents unlimited(Place{}), limited(Place{}, 3);
  for (Intents* intents : {&unlimited, &limited}) {
    intents->record_round_trip(milliseconds(50));
    for (int32_t clock = 0; clock < 5; ++clock) {
      intents->activate(kOnlyWorker, Clock{clock}, Instant{milliseconds(clock).ns});
    }
  }
  EXPECT_GT(unlimited.lead(kOnlyWorker), 100);
  EXPECT_LT(unlimited.lead(kOnlyWorker), 150);
  EXPECT_EQ(limited.lead(kOnlyWorker), 3);
}

TEST(Intents, The_quantile_bounds_the_Poisson_tail) {
  for (const double mean : {0.1, 1.0, 10.0, 100.0}) {
    double term = std::exp(-mean), below = 0;
    for (int32_t k = 0; k <= poisson_quantile(mean); term *= mean / ++k) below += term;
    EXPECT_GE(below, 0.9999) << mean;
  }
}

}  // namespace
}  // namespace hemiola::table
