// Waits for sockets, for a timer, or for a wake-up ("kick") from another thread.
//
// A node handles these events in its event loop. Both the loop's own thread and the training
// threads wait here, and an event should wake only one of them. So there are two nested epoll
// instances. The inner one holds the sockets and the timer. A training thread may run the event
// loop itself while it waits for the node to complete a request of that thread, such as a barrier;
// it is then called the *driver*, and waits on the inner instance directly. The loop's own thread
// waits on the outer one, called the *gate* because it can be opened and closed: it reports the
// inner events only while it is open. A driver closes the gate, and then knows that the inner
// events wake no other thread. The inner events are edge-triggered.
//
// Thread safety: any thread may call kick_loop(), kick_driver(), wait_at_gate() and now(). The
// other methods require the event loop's lock (loop_lock.h), except that the driver calls wait()
// without it. Only one thread at a time may be in wait().
#pragma once

#include <sys/epoll.h>

#include <cstdint>
#include <span>

#include "hemiola/core/types.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {

class Poller {
 public:
  // A token is the number that identifies the source of an event. These are the tokens of the
  // poller's own events; sockets have smaller ones.
  static constexpr uint64_t kKick = ~uint64_t{0};
  static constexpr uint64_t kTimer = ~uint64_t{0} - 1;

  Poller();

  // add() registers a socket with the inner instance, and change() modifies its registration.
  // `events` is an epoll mask, such as EPOLLIN.
  void add(int fd, uint64_t token, uint32_t events);
  void change(int fd, uint64_t token, uint32_t events);

  // Waits on the inner instance and returns the number of events. A timeout of -1 means no limit,
  // and 0 only polls.
  size_t wait(std::span<epoll_event> events, int timeout_ms);

  // Waits until there is an inner event and the gate is open, or until kick_loop().
  void wait_at_gate(int timeout_ms);
  void open_gate(bool open);  // false closes it

  // kick_loop() wakes the thread in wait_at_gate(). kick_driver() causes an inner event with the
  // token kKick. Both are safe in a signal handler.
  void kick_loop() const;
  void kick_driver() const;

  // Sets the timer, so that an event with the token kTimer occurs once when now() reaches `when`.
  // This replaces any time that was set before.
  void arm(Instant when);

  // Real time since the poller was created.
  Instant now() const;

 private:
  int64_t start_ns_;  // the monotonic clock when the poller was created
  Fd inner_epoll_;
  Fd gate_;         // the outer epoll instance
  Fd loop_kick_;    // the eventfd of kick_loop()
  Fd driver_kick_;  // the eventfd of kick_driver()
  Fd timer_;
  bool open_ = true;  // whether the gate is open
};

}  // namespace hemiola::net
