#include "hemiola/net/membership/etcd_watch.h"

#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "hemiola/net/etcd_for_test.h"
#include "hemiola/net/membership/etcd_client.h"

namespace hemiola::net {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;

constexpr auto kWatchTimeout = seconds(30);

bool becomes_established(EtcdWatch& watch) {
  for (const auto end = steady_clock::now() + kWatchTimeout; steady_clock::now() < end;) {
    watch.wait(milliseconds(100));
    if (watch.is_established()) return true;
  }
  return false;
}

class EtcdWatchTest : public testing::Test {
 protected:
  // Retries, because a write succeeds only once the etcd cluster has a quorum.
  void write(EtcdForTest& etcd, const std::string& key) {
    EtcdClient client({etcd.endpoints()}, &ended_);
    for (int tries = 0; tries < 100; ++tries) {
      const auto entry = client.get(key);
      if (entry && client.compare_and_swap(key, entry->revision, "v", 0)) return;
      std::this_thread::sleep_for(milliseconds(100));
    }
    FAIL() << client.why();
  }

  const std::atomic<bool> ended_{false};
};

// Calls `change` while the watch waits, and returns whether the wait ended before its timeout.
bool is_woken_by(EtcdWatch& watch, const std::function<void()>& change) {
  std::thread changer([&] {
    std::this_thread::sleep_for(milliseconds(50));
    change();
  });
  const auto begin = steady_clock::now();
  watch.wait(kWatchTimeout);
  changer.join();
  return steady_clock::now() - begin < kWatchTimeout;
}

TEST_F(EtcdWatchTest, A_watch_wakes_when_its_key_changes_but_not_for_another_key) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd;
  EtcdWatch watch({etcd.endpoints()}, "k");
  ASSERT_TRUE(becomes_established(watch));
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(is_woken_by(watch, [&] { write(etcd, "k"); }));
  }
  write(etcd, "another");
  const auto begin = steady_clock::now();
  watch.wait(milliseconds(300));
  EXPECT_GE(steady_clock::now() - begin, milliseconds(300));
  EXPECT_TRUE(watch.is_established());
}

TEST_F(EtcdWatchTest, A_watch_moves_to_another_etcd_member_when_its_member_is_killed) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd(3);
  EtcdWatch watch({etcd.endpoints()}, "k");
  ASSERT_TRUE(becomes_established(watch));
  write(etcd, "k");
  etcd.kill(0);
  for (int i = 0; i < 20 && watch.is_established(); ++i) watch.wait(milliseconds(100));
  ASSERT_TRUE(becomes_established(watch));
  EXPECT_TRUE(is_woken_by(watch, [&] { write(etcd, "k"); }));
}

TEST_F(EtcdWatchTest, Without_a_reachable_member_a_watch_waits_for_its_timeout_or_for_wake) {
  EtcdWatch watch({"http://127.0.0.1:1,http://127.0.0.1:2"}, "k");
  const auto begin = steady_clock::now();
  watch.wait(milliseconds(500));
  EXPECT_GE(steady_clock::now() - begin, milliseconds(500));
  EXPECT_FALSE(watch.is_established());
  EXPECT_TRUE(is_woken_by(watch, [&] { watch.wake(); }));
  watch.wake();  // a wake() before the wait() must not be lost
  const auto again = steady_clock::now();
  watch.wait(kWatchTimeout);
  EXPECT_LT(steady_clock::now() - again, kWatchTimeout);
}

}  // namespace
}  // namespace hemiola::net
