// File descriptors that close themselves, and the sockets that connect the nodes of a job.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "hemiola/net/address.h"

namespace hemiola::net {

class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  ~Fd() { reset(); }
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd&& other) noexcept {
    if (this != &other) {
      reset();
      fd_ = std::exchange(other.fd_, -1);
    }
    return *this;
  }

  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }
  void reset();

 private:
  int fd_ = -1;
};

// Does not block. Returns an empty Fd and sets errno on an immediate failure.
Fd start_connect(const SocketAddress& to);

// Two connected Unix sockets that do not block. Throws Error.
std::pair<Fd, Fd> socket_pair();
// Likewise with TCP on the loopback interface.
std::pair<Fd, Fd> loopback_pair();

// A connection that one process passes to another over a Unix socket.
struct PassedSocket {
  Fd fd;
  bool leaves_machine = false;  // directly, or through a relay
  bool was_refused = false;     // in the result of take_passed_socket()
};
// With an empty Fd, this says that nothing listens where the connection was to lead.
void pass_socket(int over, const PassedSocket& socket);
// Returns nullopt if nothing has arrived yet, and an empty Fd if nothing will.
std::optional<PassedSocket> take_passed_socket(int over);

// For TCP, disables Nagle's algorithm and makes the connection fail when the peer's machine has not
// responded for `silence_ms`, whether or not data are in flight.
void configure_connection(int fd, int silence_ms);

// Makes a TCP socket refuse further bytes while it holds about `bytes` that it has not yet sent. It
// does nothing to a Unix socket, whose bytes reach the receiver as soon as they are written.
void limit_unsent_bytes(int fd, int bytes);

// It is opened before the Node is constructed, so that the port for "tcp:host:0" is known by then.
class Listener {
 public:
  // Throws Error if the address is in use, is not this machine's, or is too long.
  static Listener open(const std::string& address);
  // Returns a listener without a socket, for a job that has only one node.
  static Listener none() { return Listener(Fd(), "", ""); }
  ~Listener();
  Listener(Listener&&) = default;
  Listener& operator=(Listener&&) = delete;

  // The address on which it listens, with the port that the system has chosen in place of 0.
  const std::string& address() const { return address_; }
  int fd() const { return fd_.get(); }

  // Does not block. Returns an empty Fd and sets errno if no connection waits.
  Fd accept(SocketAddress& from);

  void close();

 private:
  Listener(Fd fd, std::string address, std::string path)
      : fd_(std::move(fd)), address_(std::move(address)), path_(std::move(path)) {}

  Fd fd_;
  std::string address_;
  std::string path_;  // the socket file, which close() removes; empty for TCP
};

}  // namespace hemiola::net
