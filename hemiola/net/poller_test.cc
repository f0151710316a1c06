#include "hemiola/net/poller.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <thread>

namespace hemiola::net {
namespace {

using namespace std::chrono_literals;

struct ConnectedSockets {
  ConnectedSockets() {
    int fds[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    near = Fd(fds[0]);
    far = Fd(fds[1]);
  }
  void write() { EXPECT_EQ(::send(far.get(), "x", 1, 0), 1); }
  Fd near, far;
};

TEST(Poller, A_socket_is_reported_once_and_again_only_when_more_data_arrives) {
  Poller poller;
  ConnectedSockets sockets;
  std::array<epoll_event, 4> events;
  poller.add(sockets.near.get(), 7, EPOLLIN);
  EXPECT_EQ(poller.wait(events, 0), 0u);
  sockets.write();
  ASSERT_EQ(poller.wait(events, 1000), 1u);
  EXPECT_EQ(events[0].data.u64, 7u);
  EXPECT_EQ(poller.wait(events, 0), 0u);
  sockets.write();
  EXPECT_EQ(poller.wait(events, 0), 1u);
}

TEST(Poller, The_timer_fires_at_its_time_and_a_new_time_replaces_the_old) {
  Poller poller;
  std::array<epoll_event, 4> events;
  const Instant start = poller.now();
  poller.arm(start + seconds(1000));
  poller.arm(start + milliseconds(20));
  ASSERT_EQ(poller.wait(events, 5000), 1u);
  EXPECT_EQ(events[0].data.u64, Poller::kTimer);
  EXPECT_GE((poller.now() - start).ns, 20'000'000);
  poller.arm(start);  // in the past: fires at once
  EXPECT_EQ(poller.wait(events, 1000), 1u);
}

TEST(Poller, An_event_does_not_wake_the_loop_until_the_gate_opens) {
  Poller poller;
  ConnectedSockets sockets;
  poller.add(sockets.near.get(), 7, EPOLLIN);
  std::atomic<bool> woken{false};
  poller.open_gate(false);
  std::thread loop([&] {
    poller.wait_at_gate(-1);
    woken = true;
  });
  sockets.write();
  std::this_thread::sleep_for(30ms);
  EXPECT_FALSE(woken);
  poller.open_gate(true);
  loop.join();
  std::array<epoll_event, 4> events;
  EXPECT_EQ(poller.wait(events, 0), 1u);
}

TEST(Poller, A_kick_wakes_the_loop_at_a_closed_gate_or_the_driver_in_wait) {
  Poller poller;
  poller.open_gate(false);
  std::thread loop([&] { poller.wait_at_gate(-1); });
  poller.kick_loop();
  loop.join();
  std::array<epoll_event, 4> events;
  EXPECT_EQ(poller.wait(events, 0), 0u);
  std::thread driver([&] { EXPECT_EQ(poller.wait(events, -1), 1u); });
  poller.kick_driver();
  driver.join();
  EXPECT_EQ(events[0].data.u64, Poller::kKick);
}

}  // namespace
}  // namespace hemiola::net
