#include "hemiola/control/membership_store.h"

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
#include <filesystem>
#include <fstream>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/control/membership_server.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

using std::chrono::steady_clock;

constexpr int kRetryMs = 100;
// Wait this long for a service that is starting or restarting.
constexpr auto kServiceStartTimeout = std::chrono::seconds(1);

// The client of the service. Its thread keeps a connection open, and reconnects when that breaks.
class ServiceClient final : public MembershipStore {
 public:
  explicit ServiceClient(const std::string& path)
      : address_(unix_address(path)), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

  ~ServiceClient() override {
    ended_ = true;
    kick();
    if (thread_.joinable()) thread_.join();
  }

  void start(std::function<void(Event)> notify) override {
    notify_ = std::move(notify);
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
    std::optional<steady_clock::time_point> unreachable_since;
    bool loss_reported = false;
    while (!ended_) {
      Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
      std::string why;
      if (socket && ::connect(socket.get(), address_.get(), address_.size) == 0) {
        unreachable_since.reset();
        loss_reported = false;
        exchange_frames(socket.get());
        why = "it has closed the connection";
      } else {
        why = errno_text(errno);
      }
      if (ended_) return;
      if (!unreachable_since) unreachable_since = steady_clock::now();
      if (steady_clock::now() >= *unreachable_since + kServiceStartTimeout) {
        if (!std::exchange(loss_reported, true)) notify_(StoreLost{why});
        take_proposals();  // discards them, because the service is unreachable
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
    MembershipFrameReader reader;
    for (;;) {
      for (const auto& proposal : take_proposals()) {
        if (!send_membership_frame(socket, proposal)) return;
      }
      // This must follow take_proposals(), which may have consumed the destructor's wake-up.
      if (ended_) return;
      std::array<pollfd, 2> fds{{{socket, POLLIN, 0}, {wake_.get(), POLLIN, 0}}};
      ::poll(fds.data(), fds.size(), -1);
      if (fds[0].revents == 0) continue;
      if (!reader.read_from(socket, [this](const MembershipFrame& frame) {
            notify_(MembershipStored{frame.membership});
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

std::optional<Membership> read_membership_file(const std::string& path) {
  std::ifstream in(membership_file(path), std::ios::binary);
  const std::string bytes((std::istreambuf_iterator<char>(in)), {});
  return decode_membership(Bytes::copy_of(bytes));
}

class Service {
 public:
  explicit Service(const std::string& path)
      : file_(membership_file(path)),
        server_(path, read_membership_file(path).value_or(Membership{})) {}

  [[noreturn]] void run() {
    for (;;) {
      std::vector<pollfd> fds;
      server_.add_descriptors(fds);
      ::poll(fds.data(), fds.size(), -1);
      server_.serve([this](const Outbox::Proposal& proposal, int client) {
        if (!may_replace(proposal, server_.membership())) return server_.refuse(client);
        if (!save_file(proposal.membership)) discard_file(errno);
        server_.publish(proposal.membership);
      });
    }
  }

 private:
  // Writes the file atomically. This happens before the membership is sent to any node.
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

  // A restarted service then has no membership instead of an old one, and the nodes restore it.
  void discard_file(int error) {
    ::unlink(file_.c_str());
    if (std::exchange(warned_, true)) return;
    std::fprintf(
        stderr,
        "hemiola: cannot write %s in the folder for temporary files: %s; the job continues, "
        "with its membership in memory only\n",
        file_.c_str(), errno_text(error).c_str());
  }

  const std::string file_;
  MembershipServer server_;
  bool warned_ = false;
};

}  // namespace

std::unique_ptr<MembershipStore> membership_service_at(const std::string& path) {
  return std::make_unique<ServiceClient>(path);
}

std::string membership_file(const std::string& path) { return path + ".view"; }

std::optional<Membership> membership_stored_at(const std::string& path) {
  std::optional<Membership> membership = read_membership_file(path);
  if (membership) return membership;
  const SocketAddress address = unix_address(path);
  const Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (::connect(socket.get(), address.get(), address.size) != 0) return membership;
  pollfd answer{socket.get(), POLLIN, 0};
  ::poll(&answer, 1, 10 * kRetryMs);
  MembershipFrameReader().read_from(socket.get(), [&](const MembershipFrame& received) {
    if (received.membership.generation > Generation{0}) membership = received.membership;
  });
  return membership;
}

void serve_membership_store(const std::string& path) { Service(path).run(); }

}  // namespace hemiola::net
