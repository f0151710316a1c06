// libFuzzer target for the two parsers that read bytes from the network: the handshake (from
// anyone) and the frames (from an authenticated peer). Checks what their headers promise: no frame
// is larger than allowed, nothing is read or written out of bounds, and errors are permanent. Build
// it with clang and -fsanitize=fuzzer,address.
#include <algorithm>
#include <cstdint>
#include <cstring>

#include "hemiola/net/framing.h"
#include "hemiola/net/handshake.h"
#include "hemiola/unstable/core/check.h"

namespace {

using namespace hemiola;
using namespace hemiola::net;

constexpr size_t kMaxFrame = 100'000;

void fuzz_handshake(const uint8_t* data, size_t size) {
  static const Identity identity{NodeId{1}, 3, "job", "secret"};
  for (const bool dialled : {false, true}) {
    auto handshake = dialled ? Handshake::dial(identity, NodeId{0}, false, Nonce{})
                             : Handshake::accept(identity, false, Nonce{});
    for (size_t at = 0; at + sizeof(Block) <= size; at += sizeof(Block)) {
      Block block;
      std::memcpy(&block, data + at, sizeof(Block));
      const auto outcome = handshake.on(block, false);
      HEMIOLA_CHECK(!outcome.done);
      if (outcome.failed) break;
    }
  }
}

// The first byte determines the size of the chunks in which the stream arrives. If its lowest bit
// is set, the rest is put into a valid frame, so that the fuzzer gets past the checksums.
void fuzz_frame_parser(const uint8_t* data, size_t size) {
  if (size < 1) return;
  const size_t step = 1 + size_t{data[0]} * data[0];
  std::vector<std::byte> stream;
  const auto rest = std::as_bytes(std::span(data + 1, size - 1));
  if (data[0] & 1) {
    const auto header = encode_header(Kind::table_frame, NodeId{0}, Generation{1}, rest);
    stream.insert(stream.end(), header.begin(), header.end());
  }
  stream.insert(stream.end(), rest.begin(), rest.end());
  FrameParser parser(NodeId{0}, NodeId{1}, kMaxFrame);
  for (size_t at = 0; at < stream.size() && parser.error().empty();) {
    const auto space = parser.space();
    const size_t part = std::min({space[0].size(), stream.size() - at, step});
    HEMIOLA_CHECK(part > 0);
    std::memcpy(space[0].data(), stream.data() + at, part);
    parser.filled(part);
    at += part;
    while (const auto envelope = parser.next()) HEMIOLA_CHECK(envelope->body.size() <= kMaxFrame);
  }
  if (!parser.error().empty()) HEMIOLA_CHECK(!parser.next());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz_handshake(data, size);
  fuzz_frame_parser(data, size);
  return 0;
}
