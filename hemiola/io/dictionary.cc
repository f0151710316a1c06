#include "hemiola/unstable/io/dictionary.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr size_t kMinDictionarySlots = 64;

// The mixing step of the hash, as in wyhash: the XOR of the two halves of a 128-bit product.
uint64_t multiply_and_fold(uint64_t a, uint64_t b) {
  __extension__ using Wide = unsigned __int128;
  const Wide product = static_cast<Wide>(a) * b;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

template <class T>
uint64_t load(const char* at) {
  T value;
  std::memcpy(&value, at, sizeof value);
  return value;
}

// The loads may overlap.
uint64_t pack_up_to_8_chars(const char* at, size_t size) {
  if (size >= 4) return load<uint32_t>(at) << 32 | load<uint32_t>(at + size - 4);
  if (size >= 2) return load<uint16_t>(at) << 16 | load<uint16_t>(at + size - 2);
  return size == 0 ? 0 : load<uint8_t>(at);
}

// Like ==, but avoids a call to memcmp for short names.
bool names_equal(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  const char *x = a.data(), *y = b.data();
  size_t left = a.size();
  for (; left > 8; left -= 8, x += 8, y += 8) {
    if (load<uint64_t>(x) != load<uint64_t>(y)) return false;
  }
  return pack_up_to_8_chars(x, left) == pack_up_to_8_chars(y, left);
}

uint32_t tag_of(uint64_t hash) { return static_cast<uint32_t>(hash >> 32); }

}  // namespace

uint64_t hash_of(std::string_view name) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15ULL;
  uint64_t hash = name.size() * kOdd;
  const char* at = name.data();
  size_t left = name.size();
  for (; left > 8; left -= 8, at += 8) {
    hash = multiply_and_fold(hash ^ load<uint64_t>(at), 0xd6e8feb86659fd93ULL);
  }
  return multiply_and_fold(hash ^ pack_up_to_8_chars(at, left) ^ kOdd, 0xa0761d6478bd642fULL);
}

// REQUIRES: at least one slot is free.
size_t Dictionary::place_of(std::string_view name, uint64_t hash) const {
  const size_t mask = slots_.size() - 1;
  for (size_t at = hash & mask;; at = (at + 1) & mask) {
    const Slot& slot = slots_[at];
    if (slot.id == kNone || (slot.tag == tag_of(hash) && names_equal(this->name(slot.id), name)))
      return at;
  }
}

void Dictionary::grow() {
  slots_.resize(std::max(kMinDictionarySlots, 2 * slots_.size()));
  std::fill(slots_.begin(), slots_.end(), Slot{});
  const size_t mask = slots_.size() - 1;
  for (uint32_t id = 0; id < size(); ++id) {
    const uint64_t hash = hash_of(name(id));
    size_t at = hash & mask;
    while (slots_[at].id != kNone) at = (at + 1) & mask;
    slots_[at] = {id, tag_of(hash)};
  }
}

uint32_t Dictionary::add(std::string_view name, uint64_t hash) {
  if (uint64_t{size()} + 1 > slots_.size() / 8 * 5) grow();
  Slot& slot = slots_[place_of(name, hash)];
  if (slot.id != kNone) return slot.id;
  if (size() == kNone) throw Error("there are more than 4294967294 different names");
  slot = {size(), tag_of(hash)};
  text_.append(name);
  begin_.push_back(text_.size());
  return slot.id;
}

uint32_t Dictionary::add(std::string_view name) { return add(name, hash_of(name)); }

// Each name costs three cache misses, so the loop prefetches the slot kFar names ahead, the offset
// kMiddle names ahead, and the text kNear names ahead.
void Dictionary::add_all(const Dictionary& other, std::vector<uint32_t>& numbers) {
  constexpr uint32_t kFar = 32, kMiddle = 16, kNear = 8;
  const uint32_t count = other.size();
  numbers.resize(count);
  std::array<uint64_t, kFar> ahead;  // hashes, by id modulo kFar
  const auto slot_of = [&](uint32_t id) -> const Slot& {
    return slots_[ahead[id % kFar] & (slots_.size() - 1)];
  };
  for (uint32_t step = 0; step < count + kFar; ++step) {
    if (step >= kFar) {
      const uint32_t id = step - kFar;
      numbers[id] = add(other.name(id), ahead[id % kFar]);
    }
    if (step < count) ahead[step % kFar] = hash_of(other.name(step));
    if (slots_.empty()) continue;
    if (step < count) __builtin_prefetch(&slot_of(step));
    if (step >= kMiddle && step - kMiddle < count) {
      const uint32_t id = slot_of(step - kMiddle).id;
      if (id != kNone) __builtin_prefetch(&begin_[id]);
    }
    if (step >= kFar - kNear && step - (kFar - kNear) < count) {
      const uint32_t id = slot_of(step - (kFar - kNear)).id;
      if (id != kNone) __builtin_prefetch(text_.data() + begin_[id]);
    }
  }
}

uint32_t Dictionary::find(std::string_view name) const {
  return slots_.empty() ? kNone : slots_[place_of(name, hash_of(name))].id;
}

void Dictionary::find_all(std::span<const std::string_view> names,
                          std::vector<uint32_t>& numbers) const {
  constexpr size_t kNamesPerBatch = 32;
  numbers.assign(names.size(), kNone);
  std::array<uint64_t, kNamesPerBatch> hashes;
  for (size_t begin = 0; begin < names.size() && !slots_.empty(); begin += kNamesPerBatch) {
    const size_t count = std::min(kNamesPerBatch, names.size() - begin);
    const auto slot_of = [&](size_t i) -> const Slot& {
      return slots_[hashes[i] & (slots_.size() - 1)];
    };
    for (size_t i = 0; i < count; ++i) {
      hashes[i] = hash_of(names[begin + i]);
      __builtin_prefetch(&slot_of(i));
    }
    for (size_t i = 0; i < count; ++i) {
      if (slot_of(i).id != kNone) __builtin_prefetch(&begin_[slot_of(i).id]);
    }
    for (size_t i = 0; i < count; ++i) {
      if (slot_of(i).id != kNone) __builtin_prefetch(text_.data() + begin_[slot_of(i).id]);
    }
    for (size_t i = 0; i < count; ++i) {
      numbers[begin + i] = slots_[place_of(names[begin + i], hashes[i])].id;
    }
  }
}

void Dictionary::clear() {
  text_.clear();
  begin_.resize(1);
  std::fill(slots_.begin(), slots_.end(), Slot{});
}

}  // namespace hemiola
