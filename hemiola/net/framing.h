// The wire format of a message on a connection between two nodes, and the parser that splits a byte
// stream into messages. A message on the wire is called a *frame*. It is a header of 44 bytes
// followed by the body. Each field of the header is listed after its byte offset:
//
//   0  u16 magic "HM"     2  u16 wire version   4  u32 length of the body   8  u16 kind
//  10  u16 header check  12  u32 sender        16  u32 generation          20  u32 checksum of body
//  24  u32 number in the stream                28  u32 last number acknowledged
//  32  u32 time of sending  36  u32 age of the cause  40  u16 its node  42  u16 its worker
//
// All numbers are little-endian. The kind is the type of the message. The generation is a number
// that grows whenever the job's set of nodes changes. The header check is a checksum of the other
// 42 bytes, which detects garbage before the parser relies on the length.
//
// The fields at offsets 24 and 28 (StreamHead) are the message's sequence number and that of the
// last message received from the other node. They allow lost messages to be resent after a
// reconnection (core/streams.h).
//
// The fields from offset 32 on (MessageTrace in core/message.h) serve only to measure who has
// waited for whom. The *cause* is the request of a worker (a training thread) that began the chain
// of messages to which this one belongs. The header has the time from that request to the sending
// (its age), and the node and worker that made it. The time of sending and the age are in
// microseconds.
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

std::array<std::byte, kFrameHeaderBytes> encode_header(Kind kind, NodeId from,
                                                       Generation generation,
                                                       std::span<const std::byte> body,
                                                       StreamHead stream = {},
                                                       MessageTrace trace = {});

// Splits the stream of one authenticated peer into messages, without copying the bodies. A body
// larger than kDirectBytes that has not yet arrived whole is received directly into its own buffer,
// which is at most max_frame_bytes long. Any other becomes a slice of a block, a buffer of 64 KB
// that several bodies share. When that block is full, it lives on for as long as its slices do, and
// the parser continues in a new one.
class FrameParser {
 public:
  static constexpr size_t kBlockBytes = 64 << 10;
  static constexpr size_t kDirectBytes = 16 << 10;

  FrameParser(NodeId peer, NodeId self, size_t max_frame_bytes)
      : peer_(peer), self_(self), max_frame_bytes_(max_frame_bytes) {}

  // Returns two buffers into which the caller receives the next bytes of the stream, filling the
  // first one first. The second may be empty. After filled(), call next() until it returns nullopt
  // before calling this again.
  // REQUIRES: error().empty().
  std::array<std::span<std::byte>, 2> space();
  void filled(size_t bytes);  // reports how many bytes were put into space()

  // Returns the next complete message, with its sender and kind. Returns nullopt if more bytes are
  // needed, or if the stream is corrupt; then error() says why.
  std::optional<Envelope> next();
  const std::string& error() const { return error_; }

  // The kind of the large frame whose body is still arriving, if there is one.
  std::optional<Kind> unfinished_kind() const {
    return direct_ ? std::optional(direct_header_.kind) : std::nullopt;
  }

 private:
  // Verifies the body's checksum and builds the message.
  std::optional<Envelope> finish(const FrameHeader& header, Bytes body);
  bool parse_header(const std::byte* at, FrameHeader& header);
  bool can_reuse_block() const;  // true if no slice of the block is alive
  void fail(std::string why) { error_ = std::move(why); }

  NodeId peer_;
  NodeId self_;
  size_t max_frame_bytes_;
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
};

}  // namespace hemiola::net
