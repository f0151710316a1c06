#include "data/ratings/ids.h"

#include <algorithm>
#include <charconv>

#include "data/order.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {

uint32_t plain_id(std::string_view id) {
  uint32_t number = 0;
  const bool plain = parse_all(id, number) && (id[0] != '0' || id.size() == 1);
  return plain ? number : Dictionary::kNone;
}

uint32_t IdColumn::row_of(std::string_view id) {
  if (!named()) {
    const uint32_t number = plain_id(id);
    if (number != Dictionary::kNone) return number;
    convert_ids_to_names();
  }
  return names_.add(id);
}

void IdColumn::convert_ids_to_names() {
  for (BigArray<uint32_t>* set : sets_) convert_ids_to_names(*set, 0);
}

void IdColumn::convert_ids_to_names(BigArray<uint32_t>& set, size_t from) {
  constexpr uint32_t kMaxCachedIds = 1 << 26;
  char text[16];
  for (size_t i = from; i < set.size(); ++i) {
    const uint32_t number = set[i];
    if (number < kMaxCachedIds && number >= row_of_.size()) {
      row_of_.resize(std::max<size_t>(number + 1, 2 * row_of_.size()), Dictionary::kNone);
    }
    if (number < kMaxCachedIds && row_of_[number] != Dictionary::kNone) {
      set[i] = row_of_[number];
      continue;
    }
    const char* end = std::to_chars(text, text + sizeof text, number).ptr;
    set[i] = names_.add({text, static_cast<size_t>(end - text)});
    if (number < kMaxCachedIds) row_of_[number] = set[i];
  }
}

void IdColumn::append(const IdColumn& part) {
  std::vector<uint32_t> row_of_name;
  if (part.named()) {
    if (!named()) convert_ids_to_names();
    names_.add_all(part.names_, row_of_name);
  }
  for (int s = 0; s < 2; ++s) {
    BigArray<uint32_t>& to = *sets_[s];
    const BigArray<uint32_t>& from = *part.sets_[s];
    const size_t before = to.size();
    to.append(from);
    if (part.named()) {
      for (size_t i = before; i < to.size(); ++i) to[i] = row_of_name[to[i]];
    } else if (named()) {
      convert_ids_to_names(to, before);
    }
  }
}

uint32_t IdColumn::finish() {
  if (!named()) convert_ids_to_names();
  renumber_by_frequency(names_, {sets_[0]}, {sets_[1]});
  return names_.size();
}

}  // namespace hemiola
