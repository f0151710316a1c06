#include "hemiola/core/window.h"

#include <gtest/gtest.h>

#include <deque>

namespace hemiola {
namespace {

// Sends pieces for 20 seconds over a path with that rate and round trip.
void send_through(Window& window, double rate, double round_trip) {
  constexpr uint64_t kPiece = 32 << 10;
  std::deque<double> acks;
  uint64_t sent = 0, delivered = 0;
  for (double now = 0, free_at = 0; now < 20; acks.pop_front()) {
    for (; sent + kPiece <= delivered + window.bytes(); sent += kPiece) {
      window.on_begun(sent, Instant{} + seconds(now));
      free_at = std::max(free_at, now) + kPiece / rate;
      acks.push_back(free_at + round_trip);
    }
    now = acks.front();
    window.on_delivered(delivered += kPiece, Instant{} + seconds(now));
  }
}

TEST(Window, It_holds_about_twice_what_the_path_delivers_in_a_round_trip) {
  for (const auto& [rate, round_trip] : {std::pair(125e6, 0.04), {12.5e6, 0.2}, {2.5e6, 0.3}}) {
    Window window(1 << 20, 16 << 20);
    send_through(window, rate, round_trip);
    EXPECT_NEAR(static_cast<double>(window.bytes()) / (rate * round_trip), 2, 0.2);
  }
}

TEST(Window, It_stays_within_its_bounds) {
  Window slow(1 << 20, 16 << 20), long_and_fast = slow;
  send_through(slow, 1e5, 0.02);
  send_through(long_and_fast, 1e9, 0.2);
  EXPECT_EQ(slow.bytes(), 1u << 20);
  EXPECT_EQ(long_and_fast.bytes(), 16u << 20);
}

}  // namespace
}  // namespace hemiola
