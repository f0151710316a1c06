#include "hemiola/control/membership_store.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <optional>
#include <utility>

#include "hemiola/control/membership_frames.h"
#include "hemiola/control/this_process.h"

namespace hemiola {
namespace {

constexpr int kStoreRetryMs = 100;
constexpr Duration kUnreportedOutage = seconds(1);

}  // namespace

MembershipStore::MembershipStore(const std::string& socket)
    : address_(net::unix_address(socket)), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

MembershipStore::~MembershipStore() {
  ended_ = true;
  kick();
  if (thread_.joinable()) thread_.join();
}

void MembershipStore::start(std::function<void(Event)> notify) {
  notify_ = std::move(notify);
  thread_ = std::thread([this] { run(); });
}

void MembershipStore::propose(Outbox::Proposal proposal) {
  {
    const std::lock_guard lock(mutex_);
    proposals_.push_back(std::move(proposal));
  }
  kick();
}

void MembershipStore::kick() const { ::eventfd_write(wake_.get(), 1); }

void MembershipStore::clear_wake_ups() const {
  eventfd_t count = 0;
  ::eventfd_read(wake_.get(), &count);
}

std::vector<Outbox::Proposal> MembershipStore::take_proposals() {
  clear_wake_ups();
  const std::lock_guard lock(mutex_);
  return std::exchange(proposals_, {});
}

void MembershipStore::run() {
  Instant unreachable_since = steady_now();
  bool loss_reported = false;
  while (!ended_) {
    if (const net::Fd socket = net::start_connect(address_)) {
      ::fcntl(socket.get(), F_SETFL, 0);
      exchange_frames(socket.get());
      unreachable_since = steady_now();
      loss_reported = false;
    }
    if (ended_) return;
    if (steady_now() - unreachable_since >= kUnreportedOutage) {
      if (!std::exchange(loss_reported, true)) notify_(StoreLost{"the launcher is out of reach"});
      take_proposals();
    }
    pollfd wake{wake_.get(), POLLIN, 0};
    ::poll(&wake, 1, kStoreRetryMs);
    clear_wake_ups();
  }
}

// Runs until the connection breaks. The agent sends the membership as soon as a node connects.
void MembershipStore::exchange_frames(int socket) {
  MembershipFrameReader reader;
  const auto report = [this](const MembershipFrame& frame) {
    restored_routes_ = frame.restored_routes;
    notify_(MembershipStored{frame.membership});
  };
  for (;;) {
    for (const auto& proposal : take_proposals()) {
      if (!send_membership_frame(socket, {proposal.after, proposal.membership})) return;
    }
    // This must follow take_proposals(), which may have consumed the destructor's wake-up.
    if (ended_) return;
    pollfd fds[] = {{socket, POLLIN, 0}, {wake_.get(), POLLIN, 0}};
    ::poll(fds, 2, -1);
    if (fds[0].revents != 0 && !reader.read_from(socket, report)) return;
  }
}

}  // namespace hemiola
