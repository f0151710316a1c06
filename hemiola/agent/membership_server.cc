#include "hemiola/agent/membership_server.h"

#include "hemiola/control/messages.h"

namespace hemiola::fleet {

void MembershipServer::watch(std::vector<pollfd>& fds) const {
  fds.push_back({listener_.fd(), POLLIN, 0});
  for (const Client& client : clients_) fds.push_back({client.fd.get(), POLLIN, 0});
}

bool MembershipServer::send_to(const Client& client) const {
  return send_membership_frame(client.fd.get(),
                               {membership_.generation, membership_, restored_routes_});
}

void MembershipServer::serve(const std::function<void(MembershipFrame)>& on_proposal) {
  net::SocketAddress from;
  while (net::Fd fd = listener_.accept(from)) {
    if (!send_to(clients_.emplace_back(Client{std::move(fd)}))) clients_.pop_back();
  }
  clients_.remove_if([&](Client& c) { return !c.reader.read_from(c.fd.get(), on_proposal); });
}

// A node whose socket is full is suspended, and connects again when it continues.
void MembershipServer::publish(const Membership& membership) {
  if (encode_as_text(membership) == encode_as_text(membership_)) return;
  membership_ = membership;
  clients_.remove_if([this](const Client& client) { return !send_to(client); });
}

void MembershipServer::set_restored_routes(uint32_t count) {
  if (std::exchange(restored_routes_, count) == count) return;
  clients_.remove_if([this](const Client& client) { return !send_to(client); });
}

}  // namespace hemiola::fleet
