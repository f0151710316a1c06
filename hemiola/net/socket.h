// File descriptors that close themselves, and the sockets that links are made of.
#pragma once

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

// The system's words for an errno value.
std::string system_text(int error);

// The address (a number) of this machine's interface towards `host`. Sends nothing. Throws
// Error if there is no route.
std::string own_host_towards(const std::string& host);

// Starts to connect a non-blocking socket. No Fd: it failed at once, and errno says why.
Fd start_connect(const SocketAddress& to);

// For TCP: sends small messages without delay, and gives up a peer whose machine is silent for
// `silence_ms`, with data in flight or without.
void tune(int fd, bool tcp, int silence_ms);

// Where others connect to a node. It exists before the node, so the port of "tcp:host:0" is known.
class Listener {
 public:
  // Throws Error if the address is in use, is not of this machine, or is too long.
  static Listener open(const std::string& address);
  // Accepts nobody: for a job of one node.
  static Listener none() { return Listener(Fd(), "", ""); }
  ~Listener();
  Listener(Listener&&) = default;
  Listener& operator=(Listener&&) = delete;

  // Contains the port that was chosen.
  const std::string& address() const { return address_; }
  int fd() const { return fd_.get(); }

  // The next waiting connection, non-blocking. No Fd: none waits, or errno says what failed.
  Fd accept(SocketAddress& from);

  // Accepts no more connections, and frees the address.
  void close();

 private:
  Listener(Fd fd, std::string address, std::string path)
      : fd_(std::move(fd)), address_(std::move(address)), path_(std::move(path)) {}

  Fd fd_;
  std::string address_;
  std::string path_;  // the socket file, removed at the end; empty for TCP
};

}  // namespace hemiola::net
