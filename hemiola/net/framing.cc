#include "hemiola/net/framing.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::net {
namespace {

constexpr uint16_t kMagic = 0x4d48;
constexpr size_t kHeaderCheckOffset = 10;
// With less room than this at the end of a block, start a new one.
constexpr size_t kMinRead = 16 << 10;
// A large frame is mostly followed by another, of which all that is read ahead has to be copied.
constexpr size_t kReadAhead = 1 << 10;

template <class T>
void put(std::byte* at, T value) {
  std::memcpy(at, &value, sizeof(T));
}

template <class T>
T get(const std::byte* at) {
  T value;
  std::memcpy(&value, at, sizeof(T));
  return value;
}

uint32_t checksum(std::span<const std::byte> bytes) {
  return static_cast<uint32_t>(hash_bytes(bytes));
}

uint16_t header_check(std::span<const std::byte, kFrameHeaderBytes> header) {
  std::array<std::byte, kFrameHeaderBytes> copy;
  std::copy(header.begin(), header.end(), copy.begin());
  put<uint16_t>(copy.data() + kHeaderCheckOffset, 0);
  const uint32_t sum = checksum(copy);
  return static_cast<uint16_t>(sum ^ (sum >> 16));
}

}  // namespace

std::array<std::byte, kFrameHeaderBytes> encode_header(Kind kind, NodeId from,
                                                       Generation generation,
                                                       std::span<const std::byte> body,
                                                       StreamHead stream, MessageTrace trace,
                                                       BodyCheck check) {
  std::array<std::byte, kFrameHeaderBytes> header{};
  std::byte* at = header.data();
  put(at, kMagic);
  put(at + 2, kWireVersion);
  put(at + 4, static_cast<uint32_t>(body.size()));
  put(at + 8, static_cast<uint16_t>(kind));
  put(at + 12, from.value);
  put(at + 16, generation.value);
  if (check == BodyCheck::checksum) put(at + 20, checksum(body));
  put(at + 24, stream);
  put(at + 32, trace);
  put(at + kHeaderCheckOffset, header_check(header));
  return header;
}

// True if no slice of the block is alive. Reads of slices in other threads must happen before the
// block is overwritten, so the pointer is copied, which has acquire semantics.
bool FrameParser::can_reuse_block() const {
  if (block_.use_count() != 1) return false;
  const auto acquire = block_;
  return true;
}

std::array<std::span<std::byte>, 2> FrameParser::space() {
  HEMIOLA_CHECK(error_.empty());
  if (!block_) block_ = std::make_shared_for_overwrite<std::byte[]>(kBlockBytes);
  const size_t waiting = end_ - begin_;
  if (waiting == 0 && end_ > 0 && can_reuse_block()) begin_ = end_ = 0;
  if (kBlockBytes - end_ < kMinRead) {
    // The waiting bytes are part of one frame below kDirectBytes, so they fit easily.
    auto fresh =
        can_reuse_block() ? block_ : std::make_shared_for_overwrite<std::byte[]>(kBlockBytes);
    std::memmove(fresh.get(), block_.get() + begin_, waiting);
    block_ = std::move(fresh);
    begin_ = 0;
    end_ = waiting;
  }
  const std::span<std::byte> rest(block_.get() + end_, kBlockBytes - end_);
  if (!direct_) return {follows_direct_ ? rest.first(kReadAhead) : rest, std::span<std::byte>()};
  return {direct_->span().subspan(direct_filled_), rest.first(kReadAhead)};
}

void FrameParser::filled(size_t bytes) {
  follows_direct_ = direct_.has_value();
  if (direct_) {
    const size_t direct_bytes = std::min(bytes, direct_->size() - direct_filled_);
    direct_filled_ += direct_bytes;
    bytes -= direct_bytes;
  }
  HEMIOLA_CHECK(bytes <= kBlockBytes - end_);
  end_ += bytes;
}

bool FrameParser::parse_header(const std::byte* at, FrameHeader& header) {
  const std::span<const std::byte, kFrameHeaderBytes> whole(at, kFrameHeaderBytes);
  if (get<uint16_t>(at) != kMagic ||
      get<uint16_t>(at + kHeaderCheckOffset) != header_check(whole)) {
    fail("it sent bytes that are not a valid frame");
    return false;
  }
  if (get<uint16_t>(at + 2) != kWireVersion) {
    fail(fmt::format("it sent a frame of wire version {}, but this node speaks {}",
                     get<uint16_t>(at + 2), kWireVersion));
    return false;
  }
  header.length = get<uint32_t>(at + 4);
  header.kind = static_cast<Kind>(get<uint16_t>(at + 8));
  header.from = NodeId{get<uint32_t>(at + 12)};
  header.generation = Generation{get<uint32_t>(at + 16)};
  header.checksum = get<uint32_t>(at + 20);
  header.stream = get<StreamHead>(at + 24);
  header.trace = get<MessageTrace>(at + 32);
  if (header.from != peer_) {
    fail(fmt::format("it sent a frame that claims to come from node {}", header.from.value));
    return false;
  }
  if (header.length > max_frame_bytes_) {
    fail(fmt::format("it sent a frame of {} bytes, but the limit is {}", header.length,
                     max_frame_bytes_));
    return false;
  }
  return true;
}

std::optional<Envelope> FrameParser::finish(const FrameHeader& header, Bytes body) {
  if (check_ == BodyCheck::checksum && checksum(body.span()) != header.checksum) {
    fail("a frame arrived damaged (its checksum is wrong)");
    return std::nullopt;
  }
  return Envelope{header.from,     self_,         header.generation, header.kind,
                  std::move(body), header.stream, header.trace};
}

std::optional<Envelope> FrameParser::next() {
  if (!error_.empty()) return std::nullopt;
  if (direct_) {
    if (direct_filled_ < direct_->size()) return std::nullopt;
    Bytes body = std::move(*direct_).freeze();
    direct_.reset();
    return finish(direct_header_, std::move(body));
  }
  const size_t waiting = end_ - begin_;
  if (waiting < kFrameHeaderBytes) return std::nullopt;
  FrameHeader header;
  if (!parse_header(block_.get() + begin_, header)) return std::nullopt;
  const size_t body_at = begin_ + kFrameHeaderBytes;
  const size_t body_received = waiting - kFrameHeaderBytes;
  if (body_received >= header.length) {
    begin_ = body_at + header.length;
    if (header.length == 0) return finish(header, Bytes());
    // State machines read floats in place, so a misaligned body is moved a few bytes into its
    // header.
    const size_t at = body_at - body_at % alignof(float);
    if (at != body_at) std::memmove(block_.get() + at, block_.get() + body_at, header.length);
    return finish(header, Bytes(block_, at, header.length));
  }
  if (header.length <= kDirectBytes) return std::nullopt;
  direct_.emplace(header.length);
  std::memcpy(direct_->data(), block_.get() + body_at, body_received);
  direct_filled_ = body_received;
  direct_header_ = header;
  begin_ = end_;
  return std::nullopt;
}

}  // namespace hemiola::net
