#include "hemiola/table/frame_streams.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/core/random.h"

namespace hemiola::table {
namespace {

constexpr size_t kSmallMessage = 100;

struct FrameEndpoint {
  NodeId self, peer;
  FrameStreams streams{2, kSmallMessage};
  Outbox in_flight{};
  std::vector<std::vector<uint64_t>> sent{}, received{};

  void send(Random& random) {
    auto& content = sent.emplace_back(random.below(random.chance(0.1) ? 300 : 13));
    for (uint64_t& word : content) word = random.below(1'000'000);
    Writer frame;
    frame.put(StreamHead{}).put_all(std::span<const uint64_t>(content));
    streams.send(peer, std::move(frame), in_flight);
    streams.flush(peer, in_flight);
  }

  // Returns false if nothing is on its way.
  bool receive_from(FrameEndpoint& other) {
    auto& sends = other.in_flight.sends;
    if (sends.empty()) return false;
    EXPECT_LE(sends[0].body.size(), kSmallMessage);
    size_t chunk_bytes = 0;
    for (const auto& send : sends)
      chunk_bytes += send.kind == Kind::table_chunk ? send.body.size() : 0;
    EXPECT_LE(chunk_bytes, 10 * kSmallMessage);
    const Bytes frame = streams.receive({peer, self, {}, sends[0].kind, sends[0].body}).value();
    sends.erase(sends.begin());
    streams.flush(peer, in_flight);
    Reader reader(frame);
    if (reader.skip(sizeof(StreamHead))) received.push_back(reader.get_all<uint64_t>());
    return true;
  }
};

bool delivers_all_frames(uint64_t seed, bool resends) {
  Random random(seed);
  FrameEndpoint ends[2] = {{NodeId{0}, NodeId{1}}, {NodeId{1}, NodeId{0}}};
  for (int event = 0; event < 1000; ++event) {
    const size_t side = random.below(2);
    // With odd seeds no frames flow back that could carry acknowledgements.
    if (random.chance(0.2)) ends[seed % 2 == 0 ? side : 0].send(random);
    ends[side].receive_from(ends[1 - side]);
    if (!random.chance(0.02)) continue;
    for (FrameEndpoint& end : ends) {
      end.in_flight.clear();
      if (resends) end.streams.link_restored(end.peer, end.in_flight);
    }
  }
  while (ends[0].receive_from(ends[1]) || ends[1].receive_from(ends[0])) continue;
  return ends[0].received == ends[1].sent && ends[1].received == ends[0].sent;
}

TEST(FrameStreams, Frames_of_any_size_arrive_whole_once_and_in_order_although_links_break) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    EXPECT_TRUE(delivers_all_frames(seed, true)) << seed;
    EXPECT_FALSE(delivers_all_frames(seed, false)) << seed;
  }
}

TEST(FrameStreams, A_chunk_that_does_not_fit_its_frame_is_reported) {
  FrameStreams streams(2, kSmallMessage);
  uint32_t number = 0;
  const auto receive_8_bytes_of = [&](uint64_t rest) {
    Writer chunk;
    chunk.put(StreamHead{++number, 0}).put(rest).put(uint64_t{0});
    return streams.receive({NodeId{0}, NodeId{1}, {}, Kind::table_chunk, std::move(chunk).take()});
  };
  EXPECT_FALSE(receive_8_bytes_of(7));
  EXPECT_FALSE(receive_8_bytes_of(UINT64_MAX));
  EXPECT_TRUE(receive_8_bytes_of(16).value().empty());
  EXPECT_FALSE(receive_8_bytes_of(24));
  EXPECT_EQ(receive_8_bytes_of(8).value().size(), 16u);
}

}  // namespace
}  // namespace hemiola::table
