#include "hemiola/control/membership_frames.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

constexpr size_t kMaxMembershipBytes = size_t{16} << 20;
constexpr size_t kFrameHeadBytes = sizeof(Generation) + sizeof(uint32_t);

Bytes encode_membership_frame(const MembershipFrame& frame) {
  const Bytes body = encode(frame.membership);
  Writer out(16 + body.size());
  out.put(static_cast<uint32_t>(kFrameHeadBytes + body.size()));
  out.put(frame.after).put(frame.restored_routes);
  std::memcpy(out.skip(body.size()), body.data(), body.size());
  return std::move(out).take();
}

}  // namespace

bool send_membership_frame(int fd, const MembershipFrame& frame) {
  const Bytes bytes = encode_membership_frame(frame);
  size_t sent = 0;
  while (sent < bytes.size()) {
    const ssize_t n = ::send(fd, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    sent += static_cast<size_t>(n);
  }
  return true;
}

bool MembershipFrameReader::read_from(int fd, const std::function<void(MembershipFrame)>& take) {
  std::array<char, 4096> buffer;
  for (;;) {
    const ssize_t n = ::recv(fd, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) {
      const bool is_open = n < 0 && errno == EAGAIN;
      return take_all(take) && is_open;
    }
    bytes_.append(buffer.data(), static_cast<size_t>(n));
  }
}

bool MembershipFrameReader::take_all(const std::function<void(MembershipFrame)>& take) {
  for (;;) {
    uint32_t size = 0;
    if (bytes_.size() < sizeof size) return true;
    std::memcpy(&size, bytes_.data(), sizeof size);
    if (size < kFrameHeadBytes || size > kMaxMembershipBytes) return false;
    if (bytes_.size() < sizeof size + size) return true;
    const Bytes body = Bytes::copy_of(std::string_view(bytes_).substr(sizeof size, size));
    bytes_.erase(0, sizeof size + size);
    const auto membership =
        try_decode<Membership>(body.slice(kFrameHeadBytes, size - kFrameHeadBytes));
    if (!membership) return false;
    Reader head(body);
    take({head.get<Generation>(), *membership, head.get<uint32_t>()});
  }
}

}  // namespace hemiola
