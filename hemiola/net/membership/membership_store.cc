#include "hemiola/net/membership/membership_store.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/core/check.h"
#include "hemiola/core/wire.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {
namespace {

using std::chrono::steady_clock;

constexpr size_t kMaxMembershipBytes = size_t{16} << 20;
constexpr int kRetryMs = 100;
// Wait this long for a service that is starting or restarting.
constexpr auto kBeginPatience = std::chrono::seconds(1);

// In both directions a frame consists of a length, a generation and a membership. In a proposal,
// the generation is that of the membership to replace; otherwise it is the membership's own.
Bytes frame(Generation after, const Membership& membership) {
  const Bytes body = encode_membership(membership);
  Writer out(16 + body.size());
  out.put(static_cast<uint32_t>(sizeof after + body.size())).put(after);
  std::memcpy(out.skip(body.size()), body.data(), body.size());
  return std::move(out).take();
}

struct MembershipFrame {
  Generation after;
  Membership membership;
};

// Splits a stream of bytes into frames.
class Inbox {
 public:
  // Returns false if the other end has closed or sends nonsense.
  bool read_from(int fd, const std::function<void(MembershipFrame)>& take) {
    std::array<char, 4096> some;
    for (;;) {
      const ssize_t n = ::recv(fd, some.data(), some.size(), MSG_DONTWAIT);
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return errno == EAGAIN && take_all(take);
      if (n == 0) return false;
      bytes_.append(some.data(), static_cast<size_t>(n));
    }
  }

 private:
  bool take_all(const std::function<void(MembershipFrame)>& take) {
    for (;;) {
      uint32_t size = 0;
      if (bytes_.size() < sizeof size) return true;
      std::memcpy(&size, bytes_.data(), sizeof size);
      if (size < sizeof(Generation) || size > kMaxMembershipBytes) return false;
      if (bytes_.size() < sizeof size + size) return true;
      const Bytes body = Bytes::copy_of(std::string_view(bytes_).substr(sizeof size, size));
      bytes_.erase(0, sizeof size + size);
      const auto membership =
          decode_membership(body.slice(sizeof(Generation), size - sizeof(Generation)));
      if (!membership) return false;
      take({Reader(body).get<Generation>(), *membership});
    }
  }

  std::string bytes_;
};

bool send_all(int fd, const Bytes& bytes) {
  size_t sent = 0;
  while (sent < bytes.size()) {
    const ssize_t n = ::send(fd, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    sent += static_cast<size_t>(n);
  }
  return true;
}

// Its thread keeps a connection to the service, and reconnects when that breaks.
class ServiceClient final : public MembershipStore {
 public:
  explicit ServiceClient(const std::string& path)
      : address_(unix_address(path)), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

  ~ServiceClient() override {
    ended_ = true;
    kick();
    if (thread_.joinable()) thread_.join();
  }

  void start(std::function<void(Event)> tell) override {
    notify_ = std::move(tell);
    thread_ = std::thread([this] { run(); });
  }

  void propose(Outbox::Proposal proposal) override {
    {
      const std::lock_guard lock(mutex_);
      proposals_.push_back(std::move(proposal));
    }
    kick();
  }

 private:
  void kick() const {
    const uint64_t one = 1;
    [[maybe_unused]] const ssize_t n = ::write(wake_.get(), &one, sizeof one);
  }

  void run() {
    std::optional<steady_clock::time_point> away_since;
    bool lost = false;
    while (!ended_) {
      Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
      std::string why;
      if (socket && ::connect(socket.get(), address_.get(), address_.size) == 0) {
        away_since.reset();
        lost = false;
        exchange_frames(socket.get());
        why = "its process has ended";
      } else {
        why = system_text(errno);
      }
      if (ended_) return;
      if (!away_since) away_since = steady_clock::now();
      if (steady_clock::now() >= *away_since + kBeginPatience) {
        if (!std::exchange(lost, true)) notify_(StoreLost{why});
        take_proposals();  // the service cannot get them
      }
      pollfd wake{wake_.get(), POLLIN, 0};
      ::poll(&wake, 1, kRetryMs);
      clear_wake_ups();
    }
  }

  void clear_wake_ups() const {
    uint64_t count = 0;
    [[maybe_unused]] const ssize_t n = ::read(wake_.get(), &count, sizeof count);
  }

  std::vector<Outbox::Proposal> take_proposals() {
    clear_wake_ups();
    const std::lock_guard lock(mutex_);
    return std::exchange(proposals_, {});
  }

  // Runs until the connection breaks. The service sends its membership as soon as a client
  // connects.
  void exchange_frames(int socket) {
    Inbox inbox;
    while (!ended_) {
      for (const auto& proposal : take_proposals()) {
        if (!send_all(socket, frame(proposal.after, proposal.membership))) return;
      }
      std::array<pollfd, 2> fds{{{socket, POLLIN, 0}, {wake_.get(), POLLIN, 0}}};
      ::poll(fds.data(), fds.size(), -1);
      if (fds[0].revents == 0) continue;
      if (!inbox.read_from(socket, [this](const MembershipFrame& t) {
            notify_(MembershipStored{t.membership});
          }))
        return;
    }
  }

  const SocketAddress address_;
  const Fd wake_;
  std::function<void(Event)> notify_;
  std::thread thread_;
  std::atomic<bool> ended_{false};
  std::mutex mutex_;
  std::vector<Outbox::Proposal> proposals_;
};

class Service {
 public:
  explicit Service(const std::string& path) : file_(membership_file(path)) {
    const SocketAddress address = unix_address(path);
    ::unlink(path.c_str());
    membership_ = membership_stored_at(path).value_or(Membership{});
    listener_ = Fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!listener_ || ::bind(listener_.get(), address.get(), address.size) != 0 ||
        ::listen(listener_.get(), 128) != 0) {
      throw Error("the membership store cannot listen at " + path + ": " + system_text(errno));
    }
  }

  [[noreturn]] void run() {
    for (;;) {
      std::vector<pollfd> fds{{listener_.get(), POLLIN, 0}};
      for (const auto& [fd, client] : clients_) fds.push_back({fd, POLLIN, 0});
      ::poll(fds.data(), fds.size(), -1);
      if (fds[0].revents != 0) accept_all();
      for (size_t i = 1; i < fds.size(); ++i) {
        if (fds[i].revents != 0) serve_client(fds[i].fd);
      }
    }
  }

 private:
  struct Client {
    Fd fd;
    Inbox inbox;
  };

  void accept_all() {
    for (;;) {
      Fd fd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
      if (!fd) return;
      if (!send_all(fd.get(), frame(membership_.generation, membership_))) continue;
      const int number = fd.get();
      clients_[number].fd = std::move(fd);
    }
  }

  void serve_client(int fd) {
    const bool is_open = clients_[fd].inbox.read_from(fd, [&](const MembershipFrame& received) {
      if (received.after != membership_.generation ||
          received.membership.generation <= received.after) {
        send_all(fd, frame(membership_.generation, membership_));
        return;
      }
      if (!save_file(received.membership)) discard_file(errno);
      membership_ = received.membership;
      const Bytes update = frame(membership_.generation, membership_);
      for (const auto& [number, client] : clients_) send_all(number, update);
    });
    if (!is_open) clients_.erase(fd);
  }

  // Writes the file atomically. This happens before any node hears of the membership.
  bool save_file(const Membership& membership) const {
    const std::string draft = file_ + ".new";
    const Bytes bytes = encode_membership(membership);
    std::ofstream out(draft, std::ios::binary);
    out.write(reinterpret_cast<const char*>(bytes.data()),
              static_cast<std::streamsize>(bytes.size()));
    out.close();
    std::error_code error;
    if (out) std::filesystem::rename(draft, file_, error);
    return out && !error;
  }

  // Removes the outdated file. A restarted service then has no membership, and the nodes restore
  // it.
  void discard_file(int error) {
    ::unlink(file_.c_str());
    if (std::exchange(warned_, true)) return;
    std::fprintf(stderr,
                 "hemiola: cannot write %s in the folder for temporary files: %s; the job goes on, "
                 "with its membership in memory only\n",
                 file_.c_str(), system_text(error).c_str());
  }

  const std::string file_;
  Fd listener_;
  Membership membership_;
  bool warned_ = false;
  std::map<int, Client> clients_;
};

}  // namespace

std::unique_ptr<MembershipStore> membership_service_at(const std::string& path) {
  return std::make_unique<ServiceClient>(path);
}

std::string membership_file(const std::string& path) { return path + ".view"; }

std::optional<Membership> membership_stored_at(const std::string& path) {
  std::ifstream in(membership_file(path), std::ios::binary);
  const std::string bytes((std::istreambuf_iterator<char>(in)), {});
  std::optional<Membership> membership = decode_membership(Bytes::copy_of(bytes));
  if (membership) return membership;
  const SocketAddress address = unix_address(path);
  const Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (::connect(socket.get(), address.get(), address.size) != 0) return membership;
  pollfd answer{socket.get(), POLLIN, 0};
  ::poll(&answer, 1, 10 * kRetryMs);
  Inbox().read_from(socket.get(), [&](const MembershipFrame& received) {
    if (received.membership.generation > Generation{0}) membership = received.membership;
  });
  return membership;
}

void serve_membership_store(const std::string& path) { Service(path).run(); }

}  // namespace hemiola::net
