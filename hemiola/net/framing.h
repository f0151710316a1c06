// The wire format of messages. A frame is this 44-byte little-endian header, followed by the body:
//
//   0  u16 magic "HM"     2  u16 wire version   4  u32 length of the body   8  u16 kind
//  10  u16 header check  12  u32 sender        16  u32 generation          20  u32 checksum of body
//  24  u32 number in the stream                28  u32 last number acknowledged
//  32  u32 time of sending  36  u32 age of the cause  40  u16 its node  42  u16 its worker
//
// The header check covers the other 42 bytes, so garbage is detected before the length is used.
// Offsets 24 and 28 hold the StreamHead, and the rest the MessageTrace, with times in microseconds.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "hemiola/core/message.h"

namespace hemiola::net {

struct FrameHeader {
  uint32_t length = 0;
  Kind kind{};
  NodeId from;
  Generation generation;
  uint32_t checksum = 0;
  StreamHead stream;
  MessageTrace trace;
};

// Under TLS, which detects damage itself, the checksum of the body is 0.
enum class BodyCheck : uint8_t { checksum, none };

std::array<std::byte, kFrameHeaderBytes> encode_header(
    Kind kind, NodeId from, Generation generation, std::span<const std::byte> body,
    StreamHead stream = {}, MessageTrace trace = {}, BodyCheck check = BodyCheck::checksum);

// Splits a peer's byte stream into messages without copying the bodies. A body above kDirectBytes
// that has not arrived whole is received into its own buffer. Any other is a slice of a shared
// block, which lives as long as its slices do.
class FrameParser {
 public:
  static constexpr size_t kBlockBytes = 64 << 10;
  static constexpr size_t kDirectBytes = 16 << 10;

  FrameParser(NodeId peer, NodeId self, size_t max_frame_bytes,
              BodyCheck check = BodyCheck::checksum)
      : peer_(peer), self_(self), max_frame_bytes_(max_frame_bytes), check_(check) {}

  // Returns two buffers to be filled in order; the second may be empty.
  // REQUIRES: error().empty(), and next() has returned nullopt since the last filled().
  std::array<std::span<std::byte>, 2> space();
  void filled(size_t bytes);  // reports how many bytes were put into space()

  // Returns nullopt if more bytes are needed, or if the stream is corrupt, which sets error().
  std::optional<Envelope> next();
  const std::string& error() const { return error_; }

 private:
  std::optional<Envelope> finish(const FrameHeader& header, Bytes body);
  bool parse_header(const std::byte* at, FrameHeader& header);
  bool can_reuse_block() const;  // true if no slice of the block is alive
  void fail(std::string why) { error_ = std::move(why); }

  NodeId peer_;
  NodeId self_;
  size_t max_frame_bytes_;
  BodyCheck check_;
  std::string error_;

  // block_[begin_, end_) has arrived and waits to be parsed. Bytes before begin_ belong to slices,
  // and are not written again while those live.
  std::shared_ptr<std::byte[]> block_;
  size_t begin_ = 0;
  size_t end_ = 0;

  // A large body that is arriving; until it is complete, begin_ == end_.
  std::optional<MutableBytes> direct_;
  size_t direct_filled_ = 0;
  FrameHeader direct_header_;
  bool follows_direct_ = false;  // the last bytes went into such a body
};

}  // namespace hemiola::net
