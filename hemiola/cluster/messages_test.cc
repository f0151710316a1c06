#include "hemiola/cluster/messages.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

Membership two_nodes() {
  Membership membership;
  membership.generation = Generation{1};
  membership.members = {{NodeId{0}, "tcp:a:1", 2, WorkerId{0}},
                        {NodeId{1}, "tcp:b:1", 3, WorkerId{2}}};
  return membership;
}

// Returns the kind and the body of one message of each kind.
std::vector<std::pair<Kind, Bytes>> samples() {
  Join join;
  join.rank = NodeId{1}, join.nodes = 2, join.workers = 3, join.instance = 9;
  join.address = "tcp:b:1", join.job_summary = "dim = 16\nseed = 7\n";
  ProgressLog progress_log;
  progress_log.add(0, {3, {1, 2}});
  progress_log.close({7}, 0.25);
  progress_log.add(1, {5, {0.5}});
  const PassTotals totals{{1, 2}, {0.5, 3}, 9};
  return {
      {Kind::join, encode(join)},
      {Kind::membership, encode(two_nodes())},
      {Kind::ready, encode(Ready{progress_log})},
      {Kind::start, encode(Start{progress_log})},
      {Kind::heartbeat, encode(Heartbeat{4, seconds(2), 7})},
      {Kind::failed, encode(Failed{Failed::What::lost, 1, "reset"})},
      {Kind::finished, encode(Finished{WorkerId{4}})},
      {Kind::end, encode(End{false, 0, "node 1 was lost"})},
      {Kind::want_block, encode(WantBlock{WorkerId{4}, 1, 7, 12, 99})},
      {Kind::give_block, encode(GiveBlock{WorkerId{4}, 1, {5, 6}})},
      {Kind::reduce_part, encode(ReducePart{WorkerId{4}, 2, 1, {0.5, -1}})},
      {Kind::reduce_sum, encode(ReduceSum{2, 1, totals})},
      {Kind::blocks_done, encode(BlocksDone{1, {{5, {0.5}}}})},
      {Kind::ask_leave, encode(AskLeave{true})},
  };
}

bool expect_same_encoding(const Bytes& reencoded, const Bytes& body) {
  EXPECT_TRUE(std::ranges::equal(reencoded.span(), body.span()));
  return true;
}

// Returns whether the body decodes. If it does, encoding the message must give the same bytes.
template <class Message>
bool decodes(const Bytes& body) {
  const auto message = try_decode<Message>(body);
  return message && expect_same_encoding(encode(*message), body);
}

bool decodes(Kind kind, const Bytes& body) {
  switch (kind) {
    case Kind::join:
      return decode_join(body) &&
             (decode_join(body)->version != kWireVersion || decodes<Join>(body));
    case Kind::membership:
      return try_decode<Membership>(body) &&
             expect_same_encoding(encode(*try_decode<Membership>(body)), body);
    case Kind::ready:
    case Kind::start:
      return decodes<Ready>(body);
    case Kind::heartbeat:
      return decodes<Heartbeat>(body);
    case Kind::failed:
      return decodes<Failed>(body);
    case Kind::finished:
      return decodes<Finished>(body);
    case Kind::end:
      return decodes<End>(body);
    case Kind::want_block:
      return decodes<WantBlock>(body);
    case Kind::give_block:
      return decodes<GiveBlock>(body);
    case Kind::reduce_part:
      return decodes<ReducePart>(body);
    case Kind::reduce_sum:
      return decodes<ReduceSum>(body);
    case Kind::ask_leave:
      return decodes<AskLeave>(body);
    case Kind::blocks_done:
      return decodes<BlocksDone>(body);
    default:
      return false;
  }
}

TEST(ClusterMessages, Every_kind_of_message_survives_encoding_and_decoding) {
  const auto all = samples();
  const auto join = decode_join(all[0].second).value();
  EXPECT_EQ(join.rank, NodeId{1});
  EXPECT_EQ(join.instance, 9u);
  EXPECT_EQ(join.job_summary, "dim = 16\nseed = 7\n");
  EXPECT_EQ(try_decode<Membership>(all[1].second)->members[1].address, "tcp:b:1");
  const char* expected[] = {
      "join 3 workers at tcp:b:1",
      "membership generation 1: 0 1 | 2 3 4",
      "ready",
      "start",
      "heartbeat 4",
      "failed lost 1: reset",
      "finished worker 4",
      "end failed: node 1 was lost",
      "want_block worker 4 pass 1",
      "give_block worker 4 pass 1: block 5",
      "reduce_part 2 worker 4: 0.5 -1",
      "reduce_sum 2: 0.5 3 closes pass 1",
      "blocks_done pass 1: 5",
      "ask_leave whole job",
  };
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(describe(all[i].first, all[i].second), expected[i]);
  }
  const auto none = try_decode<GiveBlock>(encode(GiveBlock{WorkerId{1}, 0, {}})).value();
  EXPECT_TRUE(none.blocks.empty());
}

TEST(ClusterMessages, A_message_with_missing_or_extra_bytes_does_not_decode) {
  for (const auto& [kind, body] : samples()) {
    for (size_t size = 0; size < body.size(); ++size) {
      EXPECT_FALSE(decodes(kind, body.slice(0, size)))
          << describe(kind, body) << " cut to " << size;
    }
    MutableBytes longer(body.size() + 1);
    if (!body.empty()) std::memcpy(longer.data(), body.data(), body.size());
    longer.data()[body.size()] = std::byte{0};
    EXPECT_FALSE(decodes(kind, std::move(longer).freeze())) << describe(kind, body);
  }
}

TEST(ClusterMessages, A_join_of_another_version_decodes_to_its_version) {
  Join join;
  join.version = kWireVersion + 1;
  const auto read = decode_join(encode(join));
  ASSERT_TRUE(read);
  EXPECT_EQ(read->version, kWireVersion + 1);
}

TEST(ClusterMessages, Random_bytes_either_fail_to_decode_or_encode_to_the_same_bytes) {
  Random random(1);
  const auto all = samples();
  for (int i = 0; i < 200'000; ++i) {
    const auto& [kind, body] = all[random.below(all.size())];
    MutableBytes noise(random.below(80));
    for (std::byte& b : noise.span()) b = static_cast<std::byte>(random() & 0xff);
    if (!body.empty() && random.chance(0.7)) {  // a real message with a few bytes changed
      noise = MutableBytes(body.size());
      std::memcpy(noise.data(), body.data(), body.size());
      for (int change = 0; change < 3; ++change) {
        noise.data()[random.below(body.size())] = static_cast<std::byte>(random() & 0xff);
      }
    }
    decodes(kind, std::move(noise).freeze());
  }
}

}  // namespace
}  // namespace hemiola
