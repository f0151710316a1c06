#include "hemiola/control/membership_store.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <thread>
#include <vector>

#include "hemiola/control/membership_frames.h"

namespace hemiola::net {
namespace {

// The service runs in a process of its own.
class MembershipStoreTest : public testing::Test {
 protected:
  MembershipStoreTest() { EXPECT_NE(::mkdtemp(folder_.data()), nullptr); }
  ~MembershipStoreTest() override {
    kill_service();
    std::filesystem::remove_all(folder_);
  }

  std::string path() const { return folder_ + "/memberships"; }

  void start_service() {
    service_ = ::fork();
    if (service_ != 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    serve_membership_store(path());
  }
  void kill_service() {
    if (service_ <= 0) return;
    ::kill(service_, SIGKILL);
    ::waitpid(service_, nullptr, 0);
    service_ = 0;
  }

 private:
  std::string folder_ = "/tmp/hemiola-memberships-XXXXXX";
  pid_t service_ = 0;
};

struct ObservedService {
  explicit ObservedService(const std::string& path) : store(membership_service_at(path)) {
    store->start([this](Event event) {
      const std::lock_guard lock(mutex);
      if (const auto* stored = std::get_if<MembershipStored>(&event))
        memberships.push_back(stored->membership);
      if (std::holds_alternative<StoreLost>(event)) ++lost;
      changed.notify_all();
    });
  }
  template <class F>
  bool await(F&& condition) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, std::chrono::seconds(10), [&] { return condition(*this); });
  }
  std::pair<int, size_t> counts() {
    const std::lock_guard lock(mutex);
    return {lost, memberships.size()};
  }
  Membership last() {
    const std::lock_guard lock(mutex);
    return memberships.back();
  }
  bool await_generation(uint32_t generation) {
    return await([=](const ObservedService& l) {
      return !l.memberships.empty() && l.memberships.back().generation == Generation{generation};
    });
  }

  std::mutex mutex;
  std::condition_variable changed;
  std::vector<Membership> memberships;
  int lost = 0;
  std::unique_ptr<MembershipStore> store;
};

Membership single_node_membership(uint32_t generation, uint32_t node) {
  return {Generation{generation}, {{NodeId{node}, "unix:/x", 1, WorkerId{0}, 5}}};
}

TEST_F(MembershipStoreTest,
       One_of_two_competing_proposals_wins_and_both_nodes_see_the_same_winner) {
  start_service();
  ObservedService a(path()), b(path());
  ASSERT_TRUE(a.await_generation(0));
  ASSERT_TRUE(b.await_generation(0));
  a.store->propose({Generation{0}, single_node_membership(1, 1)});
  b.store->propose({Generation{0}, single_node_membership(1, 2)});
  ASSERT_TRUE(a.await_generation(1));
  ASSERT_TRUE(b.await_generation(1));
  EXPECT_EQ(a.last().members[0].node, b.last().members[0].node);
}

TEST_F(MembershipStoreTest, A_service_that_is_killed_and_started_again_still_knows_the_membership) {
  start_service();
  ObservedService a(path());
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, single_node_membership(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  const auto [lost_before, reports_before] = a.counts();
  kill_service();
  ASSERT_TRUE(
      a.await([before = lost_before](const ObservedService& l) { return l.lost > before; }));
  start_service();
  ASSERT_TRUE(a.await([before = reports_before](const ObservedService& l) {
    return l.memberships.size() > before;
  }));
  EXPECT_EQ(a.last().generation, Generation{1});
  a.store->propose(
      {Generation{0}, single_node_membership(1, 9)});  // from a node that was suspended meanwhile
  a.store->propose({Generation{1}, single_node_membership(2, 1)});
  ASSERT_TRUE(a.await_generation(2));
  EXPECT_EQ(a.last().members[0].node, NodeId{1});
}

// The client's thread has just handled a message, and is about to wait again. If it missed the
// request to end at that moment, this test would hang.
TEST_F(MembershipStoreTest, A_client_ends_even_right_after_a_message) {
  start_service();
  for (int i = 0; i < 2000; ++i) {
    std::atomic<bool> has_message = false;
    const auto store = membership_service_at(path());
    store->start([&](const Event&) { has_message = true; });
    while (!has_message) std::this_thread::yield();
  }
}

TEST_F(MembershipStoreTest, A_missing_service_is_reported_once_and_retried_until_it_starts) {
  ObservedService a(path());
  ASSERT_TRUE(a.await([](const ObservedService& l) { return l.lost == 1; }));
  start_service();
  ASSERT_TRUE(a.await_generation(0));
  EXPECT_EQ(a.counts().first, 1);
}

TEST(MembershipFrameReader, A_frame_that_was_sent_just_before_the_other_end_closed_is_read) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const Membership membership{Generation{1}, {{NodeId{0}, "unix:a", 1, {}, 10}}};
  ASSERT_TRUE(send_membership_frame(ends[0], {Generation{0}, membership}));
  ::close(ends[0]);
  int frames = 0;
  EXPECT_FALSE(MembershipFrameReader().read_from(ends[1], [&](const auto&) { ++frames; }));
  EXPECT_EQ(frames, 1);
  ::close(ends[1]);
}

}  // namespace
}  // namespace hemiola::net
