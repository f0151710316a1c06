#include "hemiola/net/connector.h"

#include <cerrno>
#include <cstring>

#include "hemiola/error.h"
#include "hemiola/net/eviction.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr size_t kMaxUnauthenticated = 256, kMaxAcceptsPerRound = 32;
constexpr Duration kConnectLimit = seconds(3), kHandshakeLimit = seconds(10);
// With the higher id, the dialler has nothing to commit.
constexpr NodeId kAcceptor{0}, kDialler{1};

std::string text_of_refusal(Refusal refusal) {
  if (refusal == Refusal::secret) return "it has another token";
  if (refusal == Refusal::version) return "it runs another version of Hemiola";
  return "another program answers there";
}

// A handshake with this secret fails if the purpose was changed on its way.
std::string secret_for(const std::string& token, const Connector::Purpose& purpose) {
  return std::string(reinterpret_cast<const char*>(&purpose), sizeof purpose) + token;
}

}  // namespace

void Connector::dial(const std::string& address, const std::string& name, Purpose purpose,
                     Instant now) {
  dial_over(Fd(), address, name, now);
  Result& result = pending_.back().result;
  result.purpose = purpose;
  try {
    // Only some addresses of a name may work, and the callers retry.
    const auto resolved = resolve(Address::parse(address));
    result.fd = start_connect(resolved[random_nonce()[0] % resolved.size()]);
    if (!result.fd) result.error = errno_text(errno);
  } catch (const Error& error) {
    result.error = error.what();
  }
}

void Connector::dial_over(Fd fd, const std::string& address, const std::string& name, Instant now) {
  Pending& p = pending_.emplace_back(
      Pending{{std::move(fd), true, address}, now, {kDialler, 2, name, token_}});
  p.handshake = Handshake::dial(p.identity, kAcceptor, true, random_nonce());
  p.is_connecting = true;
}

void Connector::accept(Fd fd, const std::string& address, Instant now) {
  Pending& p = pending_.emplace_back(
      Pending{{std::move(fd), false, address}, now, {kAcceptor, 2, name_, token_}});
  p.handshake = Handshake::accept(p.identity, true, random_nonce());
}

void Connector::watch(std::vector<pollfd>& fds) const {
  fds.push_back({listener_.fd(), POLLIN, 0});
  for (const Pending& p : pending_) {
    fds.push_back({p.result.fd.get(), static_cast<short>(p.is_connecting ? POLLOUT : POLLIN), 0});
  }
}

void Connector::accept_waiting(Instant now) {
  for (size_t accepted = 0; accepted < kMaxAcceptsPerRound; ++accepted) {
    SocketAddress from;
    Fd fd = listener_.accept(from);
    if (!fd) return;
    std::vector<Result*> strangers;
    std::vector<EvictionCandidate> candidates;
    for (Pending& p : pending_) {
      if (p.result.dialled || !p.result.error.empty()) continue;
      strangers.push_back(&p.result);
      candidates.push_back({p.result.address, now - p.since});
    }
    if (strangers.size() >= kMaxUnauthenticated) {
      strangers[choose_eviction(candidates)]->error = "too many connections are not authenticated";
    }
    accept(std::move(fd), from.text(), now);
  }
}

// A socket refuses bytes with EAGAIN until it is connected.
void Connector::send_opening(Pending& p) {
  const struct {
    Purpose purpose;
    Block hello;
  } opening{p.result.purpose, p.handshake->opening()};
  p.is_connecting = ::send(p.result.fd.get(), &opening, sizeof opening, MSG_NOSIGNAL) < 0;
  if (p.is_connecting && errno != EAGAIN) p.result.error = errno_text(errno);
}

// This reads nothing beyond the handshake.
void Connector::continue_handshake(Pending& p) const {
  Result& result = p.result;
  const size_t prefix = !result.dialled && p.handshake->awaits_hello() ? sizeof(Purpose) : 0;
  char bytes[sizeof(Purpose) + sizeof(Block)];
  const ssize_t got = ::recv(result.fd.get(), bytes, prefix + sizeof(Block) - p.received.size(), 0);
  if (got == 0 || (got < 0 && errno != EAGAIN)) result.error = "it closed the connection";
  if (got > 0) p.received.append(bytes, static_cast<size_t>(got));
  if (p.received.size() < prefix + sizeof(Block)) return;

  Block block;
  std::memcpy(result.purpose.data(), p.received.data(), prefix);
  std::memcpy(&block, p.received.data() + prefix, sizeof block);
  p.received.clear();
  p.identity.secret = secret_for(token_, result.purpose);
  const Handshake::Outcome outcome = p.handshake->on(block, false);
  if (outcome.reply) ::send(result.fd.get(), &*outcome.reply, sizeof(Block), MSG_NOSIGNAL);
  if (outcome.failed) {
    if (block.magic == Block().magic) result.refusal = outcome.reply.value_or(block).refusal;
    result.error = text_of_refusal(result.refusal);
  } else if (outcome.done) {
    p.is_done = true;
    result.key = p.handshake->session_key();
  }
}

std::vector<Connector::Result> Connector::serve(Instant now) {
  accept_waiting(now);
  std::vector<Result> results;
  pending_.remove_if([&](Pending& p) {
    std::string& error = p.result.error;
    if (error.empty()) p.is_connecting ? send_opening(p) : continue_handshake(p);
    if (!p.is_done && error.empty()) {
      if (now - p.since < (p.is_connecting ? kConnectLimit : kHandshakeLimit)) return false;
      error = "no answer";
    }
    if (!p.is_done) p.result.fd.reset();
    results.push_back(std::move(p.result));
    return true;
  });
  return results;
}

}  // namespace hemiola::net
