#include "models/known_items.h"

#include <charconv>
#include <numeric>
#include <utility>

#include "data/files/number.h"

namespace hemiola {

// Sorts byte by byte, beginning with the least significant byte of the item.
void sort_pairs(std::vector<UserItem>& pairs) {
  std::vector<UserItem> sorted(pairs.size());
  for (const auto id : {&UserItem::item, &UserItem::user}) {
    uint64_t bits = 0;
    for (const UserItem& pair : pairs) bits |= pair.*id;
    for (int shift = 0; bits >> shift != 0; shift += 8, pairs.swap(sorted)) {
      size_t bucket_start[257] = {};
      for (const UserItem& pair : pairs) ++bucket_start[(pair.*id >> shift & 255) + 1];
      std::partial_sum(bucket_start, bucket_start + 257, bucket_start);
      for (const UserItem& pair : pairs) sorted[bucket_start[pair.*id >> shift & 255]++] = pair;
    }
  }
}

std::string KnownItems::line(uint32_t user, std::span<const uint32_t> items) {
  std::string text = std::to_string(user) + ":";
  const size_t prefix_length = text.size();
  text.resize(prefix_length + 11 * items.size() + 1, ' ');
  char* at = &text[prefix_length];
  for (const uint32_t item : items) at = std::to_chars(at + 1, at + 11, item).ptr;
  *at++ = '\n';
  text.resize(static_cast<size_t>(at - text.data()));
  return text;
}

KnownItems::KnownItems(std::string text, uint32_t users, uint32_t items)
    : text_(std::move(text)), items_(items) {
  const char *at = text_.data(), *const end = at + text_.size();
  // Models from older versions have a line for each user, in order, without the "USER:" prefix.
  for (uint32_t line = 0; at != end; ++line) {
    uint64_t user = line;
    if (const char* after_number = number::parse_uint(at, end, user);
        after_number && *after_number == ':') {
      at = after_number + 1;
    } else {
      user = line;
    }
    if (user >= users) {
      at = for_items(at, [](uint32_t) {});
      continue;
    }
    if (user >= begin_.size()) begin_.resize(user + 1, kNone);
    const char* const begin = at;
    at = for_items(at, [&](uint32_t item) {
      begin_[user] = static_cast<size_t>(begin - text_.data());
      if (item >= user_counts_.size()) user_counts_.resize(item + size_t{1});
      ++user_counts_[item];
      ++pairs_;
    });
  }
}

template <class Use>
const char* KnownItems::for_items(const char* at, Use use) const {
  const char* const end = text_.data() + text_.size();
  while (at != end && *at != '\n') {
    uint64_t item = 0;
    const char* after_number = number::parse_uint(at, end, item);
    if (after_number && item < items_) use(static_cast<uint32_t>(item));
    at = after_number ? after_number : at + 1;
  }
  return at == end ? end : at + 1;
}

std::vector<uint32_t> KnownItems::of(uint32_t user) const {
  std::vector<uint32_t> items;
  if (has_user(user)) {
    for_items(text_.data() + begin_[user], [&](uint32_t item) { items.push_back(item); });
  }
  return items;
}

}  // namespace hemiola
