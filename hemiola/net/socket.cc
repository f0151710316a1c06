#include "hemiola/net/socket.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>

#include "hemiola/net/forks.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr int kBacklog = 256;

void set_int_option(int fd, int level, int name, int value) {
  ::setsockopt(fd, level, name, &value, sizeof(value));
}

// A killed process leaves its socket file behind. The file is stale if nobody accepts there.
bool is_stale(const SocketAddress& at) {
  const Fd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  return ::connect(probe.get(), at.get(), at.size) != 0 && errno == ECONNREFUSED;
}

// One byte, with room for one descriptor.
struct PassingMessage {
  char byte = 0;
  iovec data{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr header{
      .msg_iov = &data, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
};

[[noreturn]] void cannot_listen(const std::string& address, int error) {
  if (error == EADDRINUSE) {
    throw Error("cannot listen on " + address +
                ": it is in use by another program; choose another port or path");
  }
  throw Error("cannot listen on " + address + ": " + errno_text(error));
}

}  // namespace

namespace {

// For each file descriptor, whether it is a link or a listener, which a forked child must drop.
std::array<std::atomic<bool>, 1 << 16> is_node_socket;

void note_socket(int fd, bool open) {
  if (static_cast<size_t>(fd) < is_node_socket.size()) is_node_socket[fd] = open;
}

// The descriptors are redirected rather than closed, because the child may still close them itself.
void drop_node_sockets() {
  const Fd dev_null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (int fd = 0; fd < std::ssize(is_node_socket); ++fd) {
    if (is_node_socket[fd] && is_node_socket[fd].exchange(false)) {
      ::dup3(dev_null.get(), fd, O_CLOEXEC);
    }
  }
}

}  // namespace

void close_sockets_in_forks() {
  [[maybe_unused]] static const int once = ::pthread_atfork(nullptr, nullptr, drop_node_sockets);
}

void Fd::reset() {
  note_socket(fd_, false);
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
}

Fd start_connect(const SocketAddress& to) {
  Fd fd(::socket(to.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd) return fd;
  if (::connect(fd.get(), to.get(), to.size) != 0 && errno != EINPROGRESS) {
    const int error = errno;
    fd.reset();
    errno = error;
  }
  return fd;
}

std::pair<Fd, Fd> socket_pair() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
    throw Error("cannot open a socket: " + errno_text(errno));
  }
  return {Fd(ends[0]), Fd(ends[1])};
}

std::pair<Fd, Fd> loopback_pair() {
  Listener listener = Listener::open("tcp:127.0.0.1:0");
  Fd dialled = start_connect(resolve(Address::parse(listener.address())).front());
  pollfd arrival{listener.fd(), POLLIN, 0};
  if (dialled) ::poll(&arrival, 1, 1000);
  SocketAddress from;
  Fd accepted = listener.accept(from);
  if (!accepted) throw Error("cannot connect two sockets: " + errno_text(errno));
  return {std::move(dialled), std::move(accepted)};
}

void pass_socket(int over, const PassedSocket& socket) {
  PassingMessage message{socket.leaves_machine};
  cmsghdr* rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_len = CMSG_LEN(sizeof(int));
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  const int fd = socket.fd.get();
  std::memcpy(CMSG_DATA(rights), &fd, sizeof fd);
  if (!socket.fd) message.header.msg_controllen = 0;
  ::sendmsg(over, &message.header, MSG_NOSIGNAL);
}

std::optional<PassedSocket> take_passed_socket(int over) {
  PassingMessage message;
  const ssize_t got = ::recvmsg(over, &message.header, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
  if (got < 0 && errno == EAGAIN) return std::nullopt;
  int fd = -1;
  if (const cmsghdr* rights = got == 1 ? CMSG_FIRSTHDR(&message.header) : nullptr) {
    std::memcpy(&fd, CMSG_DATA(rights), sizeof fd);
  }
  return PassedSocket{Fd(fd), message.byte != 0,
                      got == 1 && !(message.header.msg_flags & MSG_CTRUNC) && fd < 0};
}

void configure_connection(int fd, int silence_ms) {
  note_socket(fd, true);
  SocketAddress own;
  ::getsockname(fd, own.get(), &own.size);
  if (own.storage.ss_family == AF_UNIX) {
    set_int_option(fd, SOL_SOCKET, SO_SNDBUF, 1 << 20);
    return;
  }
  set_int_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_int_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  const int probe_s = std::max(1, silence_ms / 4000);
  set_int_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, probe_s);
  set_int_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, probe_s);
  set_int_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
  set_int_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, silence_ms);
}

void limit_unsent_bytes(int fd, int bytes) {
  set_int_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
}

Listener Listener::open(const std::string& text) {
  Address address = Address::parse(text);
  const SocketAddress at = resolve(address).front();
  Fd fd(::socket(at.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd) cannot_listen(text, errno);
  const bool tcp = address.kind == Address::Kind::tcp;
  if (tcp) set_int_option(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (::bind(fd.get(), at.get(), at.size) != 0) {
    const int error = errno;
    if (tcp || error != EADDRINUSE || !is_stale(at)) cannot_listen(text, error);
    ::unlink(address.host.c_str());
    if (::bind(fd.get(), at.get(), at.size) != 0) cannot_listen(text, errno);
  }
  if (!tcp) ::chmod(address.host.c_str(), S_IRUSR | S_IWUSR);
  if (::listen(fd.get(), kBacklog) != 0) cannot_listen(text, errno);
  if (tcp) {
    SocketAddress bound;
    ::getsockname(fd.get(), bound.get(), &bound.size);
    address.port = Address::parse(bound.text()).port;
  }
  note_socket(fd.get(), true);
  return Listener(std::move(fd), address.text(), tcp ? "" : address.host);
}

Listener::~Listener() { close(); }

void Listener::close() {
  if (fd_ && !path_.empty()) ::unlink(path_.c_str());
  fd_.reset();
}

Fd Listener::accept(SocketAddress& from) {
  return Fd(::accept4(fd_.get(), from.get(), &from.size, SOCK_CLOEXEC | SOCK_NONBLOCK));
}

}  // namespace hemiola::net
