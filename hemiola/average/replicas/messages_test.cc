#include "hemiola/average/replicas/messages.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(WorkerMessage, A_truncated_or_misaddressed_message_is_rejected) {
  const auto read = [](uint32_t from, uint32_t to, size_t bytes = sizeof(PeerHead) + 4) {
    const Bytes body = with_floats(PeerHead{WorkerId{from}, WorkerId{to}}, std::vector{7.0f});
    return PeerMessage::of({NodeId{0}, NodeId{1}, Generation{1}, Kind::mix, body.slice(0, bytes)},
                           Place{NodeId{1}, 2, 1});
  };
  EXPECT_EQ(floats_of(read(0, 1).tail)[0], 7);
  EXPECT_THROW(read(0, 1, sizeof(PeerHead) - 1), InvalidMessage);
  EXPECT_THROW(read(0, 5), InvalidMessage);  // to a worker that does not exist
  EXPECT_THROW(read(0, 0), InvalidMessage);  // to a worker of another node
  EXPECT_THROW(read(1, 1), InvalidMessage);  // not from a worker of the sender
}

}  // namespace
}  // namespace hemiola
