// The trace of a simulation. Its hash shows whether two runs differ, and its text shows where.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/core/types.h"

namespace hemiola::sim {

class Trace {
 public:
  // The text is kept only if `record` is true, whereas the hash is always computed.
  explicit Trace(bool record) : record_(record) {}

  // Mixes a number into the hash, which depends on all numbers and on their order.
  void note(uint64_t word) { hash_ = (hash_ ^ word) * 0x9fb21c651e98df25ULL, hash_ ^= hash_ >> 32; }
  // This affects only the text, not the hash.
  void line(Instant at, NodeId node, std::string_view what, std::string_view rest);

  bool recording() const { return record_; }
  uint64_t hash() const { return hash_; }
  const std::string& text() const { return text_; }

 private:
  bool record_;
  uint64_t hash_ = 0;
  std::string text_;
};

// A fast hash that is not cryptographic.
uint64_t hash_of(std::span<const std::byte> bytes);

}  // namespace hemiola::sim
