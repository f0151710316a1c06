#include "hemiola/net/membership/etcd_client.h"

#include <gtest/gtest.h>

#include <thread>

#include "hemiola/net/etcd_for_test.h"

namespace hemiola::net {
namespace {

using std::chrono::seconds;

// etcd answers only while it has a quorum.
template <class F>
auto retry_until_answered(F&& call) {
  for (int tries = 0; tries < 100; ++tries) {
    if (auto answer = call()) return answer;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return call();
}

TEST(EtcdClientTest, Swap_writes_any_bytes_but_only_if_the_revision_is_unchanged) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  const std::atomic<bool> ended{false};
  EtcdClient client({etcd.endpoints()}, &ended);
  const auto none = retry_until_answered([&] { return client.get("k"); });
  ASSERT_TRUE(none) << client.why();
  EXPECT_EQ(none->revision, 0);
  for (size_t length = 0; length < 7; ++length) {
    std::string value("\0\xff=ab\n\0", length);
    const auto before = client.get("k");
    ASSERT_TRUE(before);
    EXPECT_EQ(client.compare_and_swap("k", before->revision, value, 0), true);
    EXPECT_EQ(client.compare_and_swap("k", before->revision, "late", 0), false);
    const auto after = client.get("k");
    ASSERT_TRUE(after);
    EXPECT_EQ(after->value, value);
    EXPECT_GT(after->revision, before->revision);
  }
}

TEST(EtcdClientTest, A_leased_key_stays_while_the_lease_is_renewed_and_then_expires) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  const std::atomic<bool> ended{false};
  EtcdClient client({etcd.endpoints()}, &ended);
  const auto lease = retry_until_answered([&] { return client.lease(seconds(2)); });
  ASSERT_TRUE(lease) << client.why();
  EXPECT_EQ(client.compare_and_swap("k", 0, "v", *lease), true);
  for (int i = 0; i < 4; ++i) {
    std::this_thread::sleep_for(seconds(1));
    EXPECT_TRUE(client.renew(*lease));
  }
  EXPECT_EQ(client.get("k")->lease, *lease);
  const auto gone = retry_until_answered([&] {
    const auto entry = client.get("k");
    return entry && entry->revision == 0 ? entry : std::nullopt;
  });
  EXPECT_TRUE(gone);
  EXPECT_FALSE(client.renew(*lease));
}

TEST(EtcdClientTest, Two_of_three_members_are_a_quorum_but_one_is_not) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd(3);
  const std::atomic<bool> ended{false};
  EtcdClient client({etcd.endpoints()}, &ended);
  ASSERT_TRUE(retry_until_answered([&] { return client.compare_and_swap("k", 0, "v", 0); }))
      << client.why();
  etcd.kill(0);
  const auto entry = retry_until_answered([&] { return client.get("k"); });
  ASSERT_TRUE(entry) << client.why();
  EXPECT_EQ(entry->value, "v");
  etcd.kill(1);
  EXPECT_FALSE(client.get("k"));
  EXPECT_NE(client.why().find("http://127.0.0.1:"), std::string::npos) << client.why();
  etcd.start(1);
  ASSERT_TRUE(retry_until_answered([&] { return client.get("k"); })) << client.why();
}

TEST(EtcdClientTest, An_endpoint_that_never_answers_is_named_in_the_error) {
  const std::atomic<bool> ended{false};
  const Listener silent_listener = Listener::open("tcp:127.0.0.1:0");
  std::string address = "http://" + silent_listener.address().substr(4);
  EtcdClient client({address}, &ended);
  EXPECT_FALSE(client.get("k"));  // it accepts the connection, but never answers
  EXPECT_NE(client.why().find(address), std::string::npos) << client.why();
}

}  // namespace
}  // namespace hemiola::net
