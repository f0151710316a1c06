#include "hemiola/control/membership_server.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {

MembershipServer::MembershipServer(const std::string& path, Membership membership)
    : listener_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)),
      membership_(std::move(membership)) {
  const SocketAddress address = unix_address(path);
  ::unlink(path.c_str());
  if (!listener_ || ::bind(listener_.get(), address.get(), address.size) != 0 ||
      ::listen(listener_.get(), 128) != 0) {
    throw Error("the membership store cannot listen at " + path + ": " + errno_text(errno));
  }
}

void MembershipServer::add_descriptors(std::vector<pollfd>& fds) const {
  fds.push_back({listener_.get(), POLLIN, 0});
  for (const auto& [fd, client] : clients_) fds.push_back({fd, POLLIN, 0});
}

void MembershipServer::serve(const OnProposal& on_proposal) {
  while (Fd fd{::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)}) {
    if (!send_membership_frame(fd.get(), {membership_.generation, membership_})) continue;
    const int number = fd.get();
    clients_[number].fd = std::move(fd);
  }
  for (auto at = clients_.begin(); at != clients_.end();) {
    const int client = at->first;
    const bool is_open = at->second.reader.read_from(
        client, [&](const MembershipFrame& proposal) { on_proposal(proposal, client); });
    at = is_open ? std::next(at) : clients_.erase(at);
  }
}

void MembershipServer::publish(const Membership& membership) {
  membership_ = membership;
  for (const auto& [fd, client] : clients_) {
    send_membership_frame(fd, {membership_.generation, membership_});
  }
}

void MembershipServer::refuse(int client) const {
  send_membership_frame(client, {membership_.generation, membership_});
}

}  // namespace hemiola::net
