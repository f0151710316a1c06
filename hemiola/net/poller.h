// Waits for sockets, for a timer, or for a wake-up ("kick") from another thread.
//
// An event should wake only one thread, so there are two nested epoll instances. The inner one has
// the sockets and the timer, edge-triggered, and the driver (node.h) waits on it. The loop's thread
// waits on the outer one, the *gate*, which passes no inner events while a driver has closed it.
//
// Any thread may call kick_loop(), kick_driver(), wait_at_gate() and now(). The rest requires the
// loop lock, except for the driver's wait(). Only one thread at a time may be in wait().
#pragma once

#include <sys/epoll.h>

#include <cstdint>
#include <span>

#include "hemiola/core/types.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {

class Poller {
 public:
  // The tokens of the poller's own events; sockets have smaller ones.
  static constexpr uint64_t kKick = ~uint64_t{0};
  static constexpr uint64_t kTimer = ~uint64_t{0} - 1;

  Poller();

  void add(int fd, uint64_t token, uint32_t events);
  void change(int fd, uint64_t token, uint32_t events);

  // Like epoll_wait() on the inner instance.
  size_t wait(std::span<epoll_event> events, int timeout_ms);

  // Waits until there is an inner event and the gate is open, or until kick_loop().
  void wait_at_gate(int timeout_ms);
  void open_gate(bool open);

  // kick_loop() wakes the thread in wait_at_gate(). kick_driver() causes an inner event with the
  // token kKick. Both are safe in a signal handler.
  void kick_loop() const;
  void kick_driver() const;

  // Schedules one kTimer event, replacing any earlier setting.
  void arm(Instant when);

  // Real time since the poller was created.
  Instant now() const;

 private:
  int64_t start_ns_;
  Fd inner_epoll_;
  Fd gate_;
  Fd loop_kick_;
  Fd driver_kick_;
  Fd timer_;
  bool open_ = true;
};

}  // namespace hemiola::net
