// Two ends exchange random bytes through a relay that fails. The oracle is what each has written.
#include "hemiola/control/relay_stream.h"

#include <gtest/gtest.h>

#include <deque>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"

namespace hemiola::fleet {
namespace {

class ModelRelay {
 public:
  enum class Sabotage : uint8_t { none, no_rewind, wrong_offset, early_end };

  ModelRelay(uint64_t seed, Sabotage sabotage) : random_(seed), sabotage_(sabotage) {
    for (End& end : ends_) {
      end.stream.emplace(Window(1 + random_.below(window_), window_), 1 + random_.below(5));
      end.length = random_.below(60);
    }
  }

  // Returns the first flaw, or an empty string.
  std::string run() {
    for (int step = 0; step < 20'000; ++step) {
      now_ = now_ + milliseconds(1);
      const size_t side = random_.below(2);
      End &own = ends_[side], &other = ends_[1 - side];
      if (step < 2000 && random_.chance(0.02)) break_channel(own);
      if (!own.is_connected && random_.chance(0.2))
        own.is_connected = own.must_rewind = other.must_rewind = true;
      if (own.stream) act(own, other);
      if (!own.inbox.empty() && random_.chance(0.5)) receive(own, other);

      if (!other.written.starts_with(own.read)) return "wrong bytes";
      if (own.written.size() > other.read.size() + window_) return "window exceeded";
      if ((!own.stream || own.stream->has_output_ended()) && own.read.size() < other.length)
        return "cut short";
      if (!own.stream && !other.stream) return "";
    }
    return "stuck";
  }

 private:
  struct End {
    std::optional<RelayStream> stream;  // until it is done or reset, as in the gateway
    size_t length = 0;
    std::string written, read;
    std::deque<Segment> inbox;
    bool is_connected = true, must_rewind = false;
  };

  void break_channel(End& broken) {
    broken.is_connected = false;
    for (End& end : ends_) end.inbox.resize(random_.below(end.inbox.size() + 1));
  }

  void send(End& to, Segment segment) {
    if (sabotage_ == Sabotage::wrong_offset && random_.chance(0.1)) ++segment.offset;
    if (sabotage_ == Sabotage::early_end) segment.ends = true;
    if (ends_[0].is_connected && ends_[1].is_connected) to.inbox.push_back(std::move(segment));
  }

  void act(End& own, End& other) {
    RelayStream& stream = *own.stream;
    while (stream.room() > 0 && own.written.size() < own.length && random_.chance(0.6)) {
      own.written += static_cast<char>(random_());
      stream.write({&own.written.back(), 1});
    }
    if (own.written.size() == own.length && random_.chance(0.2)) stream.end_input();
    const size_t bytes = random_.below(stream.output().size() + 1);
    own.read += stream.output().substr(0, bytes);
    stream.consume(bytes);
    if (random_.chance(0.2) && std::exchange(own.must_rewind, false) &&
        sabotage_ != Sabotage::no_rewind)
      stream.rewind();
    if (auto segment = random_.chance(0.5) ? stream.next_segment(now_) : std::nullopt)
      send(other, *segment);
    if (stream.is_done()) own.stream.reset();
  }

  void receive(End& own, End& other) {
    if (own.inbox.front().resets) {
      own.stream.reset();
    } else if (own.stream) {
      own.stream->on_segment(own.inbox.front(), now_);
    } else {
      send(other, {.resets = true});
    }
    own.inbox.pop_front();
  }

  Random random_;
  const Sabotage sabotage_;
  const size_t window_ = 1 + random_.below(12);
  End ends_[2];
  Instant now_;
};

TEST(RelayStream, Every_byte_arrives_once_and_in_order_and_both_ends_finish) {
  for (uint64_t n = 0; n < (test::all_seeds() ? 20'000 : 500); ++n) {
    const uint64_t seed = test::first_seed() + n;
    ASSERT_EQ(ModelRelay(seed, {}).run(), "") << "HEMIOLA_FIRST_SEED=" << seed;
  }
}

TEST(RelayStream, The_oracle_notices_sabotage) {
  using enum ModelRelay::Sabotage;
  for (const auto& [sabotage, flaw] :
       {std::pair(no_rewind, "stuck"), {wrong_offset, "wrong bytes"}, {early_end, "cut short"}}) {
    for (uint64_t seed = 0; ModelRelay(seed, sabotage).run() != flaw; ++seed)
      ASSERT_LT(seed, 300u) << flaw;
  }
}

TEST(RelayStream, A_peer_cannot_exceed_the_window) {
  RelayStream stream({4, 4});
  stream.on_segment({.bytes = "abc"}, {});
  stream.on_segment({.offset = 3, .bytes = "de"}, {});
  EXPECT_EQ(stream.output(), "abc");
}

TEST(RelayQueue, Streams_take_turns_and_each_keeps_its_order) {
  RelayQueue queue;
  for (const char* bytes : {"a", "b", "c", "d"}) queue.push({.ticket = 1, .bytes = bytes});
  for (const char* bytes : {"X", "Y"}) queue.push({.ticket = 2, .bytes = bytes});
  std::string sent;
  while (!queue.empty()) sent += queue.pop().bytes;
  EXPECT_EQ(sent, "aXbYcd");
}

}  // namespace
}  // namespace hemiola::fleet
