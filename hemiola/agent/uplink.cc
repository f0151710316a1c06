#include "hemiola/agent/uplink.h"

#include <utility>

namespace hemiola::fleet {
namespace {

constexpr Duration kRedialInterval = milliseconds(500), kSearchInterval = seconds(3);

}  // namespace

void Uplink::watch(std::vector<pollfd>& fds) const {
  fds.push_back({bridges_.fd(), POLLIN, 0});
  connector_.watch(fds);
  if (channel_) channel_->watch(fds);
}

void Uplink::close(std::string why) {
  error_ = std::move(why);
  channel_.reset();
}

void Uplink::use_parent(net::Fd parent, Instant now) {
  is_child_ = true;
  connector_.dial_over(std::move(parent), "", kLauncherName, now);
}

void Uplink::dial(Instant now) {
  if (next_dial_ && now >= *next_dial_) {
    next_dial_.reset();
    connector_.dial(address_, kLauncherName, {}, now);
  }
  if (error_.empty() || now < next_search_) return;
  next_search_ = now + kSearchInterval;
  for (const std::string& address : successors_) {
    if (address != address_) connector_.dial(address, kLauncherName, {}, now);
  }
}

std::vector<Message> Uplink::serve(Instant now) {
  net::SocketAddress bridge;
  if (net::Fd fd = bridges_.accept(bridge)) {
    close("it has connected again");
    connector_.dial_over(std::move(fd), "", kLauncherName, now);
    return {};
  }
  if (!address_.empty() && !channel_) dial(now);
  for (auto& result : connector_.serve(now)) {
    if (result.address == address_) {
      next_dial_ = now + kRedialInterval;
      was_refused_ = result.refusal != net::Refusal::none;
      if (!channel_) error_ = result.error;
    }
    if (!result.fd || channel_) continue;
    error_.clear();
    launcher_host_ = address_.empty() ? "" : net::Address::parse(result.address).host;
    net::SocketAddress own;
    ::getsockname(result.fd.get(), own.get(), &own.size);
    if (!address_.empty()) own_host_ = net::Address::parse(own.text()).host;
    channel_.emplace(std::move(result), key_, now, !is_child_);
  }
  std::vector<Message> messages;
  if (!channel_) return messages;
  for (const Bytes& bytes : channel_->serve(now)) {
    launcher_key_ = channel_->peer_key();
    auto message = decode_message(bytes);
    if (message) messages.push_back(std::move(*message));
    if (!message) channel_->fail("it sent an invalid message");
  }
  if (!channel_->error().empty()) close(channel_->error());
  return messages;
}

}  // namespace hemiola::fleet
