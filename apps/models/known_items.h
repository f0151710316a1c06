// The items that each user rated or clicked in the training data. They are saved with the model, so
// that recommendations can leave them out.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace hemiola {

struct UserItem {
  uint32_t user, item;
  auto operator<=>(const UserItem&) const = default;
};
// A radix sort with the result of std::sort, but several times as fast.
void sort_pairs(std::vector<UserItem>& pairs);

// The users and items whose rows were trained. A user or item that occurs only in held-out data
// keeps its random initial values, so its held-out pairs must not be saved in KnownItems.
class TrainedIds {
 public:
  TrainedIds(uint32_t users, uint32_t items) : users_(users), items_(items) {}

  void add(UserItem trained) { users_[trained.user] = true, items_[trained.item] = true; }
  bool has_both(UserItem pair) const { return users_[pair.user] && items_[pair.item]; }

 private:
  std::vector<bool> users_, items_;
};

// An index into the saved text, which has a line "USER: ITEM ITEM ..." for each user, in any order.
// Ids count from 0.
class KnownItems {
 public:
  static std::string line(uint32_t user, std::span<const uint32_t> items);

  // The text may come from a file, so ids beyond `users` and `items` are ignored.
  explicit KnownItems(std::string text, uint32_t users = UINT32_MAX, uint32_t items = UINT32_MAX);

  // False if the model was saved without such a text.
  bool available() const { return !text_.empty(); }
  bool has_user(uint32_t user) const { return user < begin_.size() && begin_[user] != kNone; }
  bool has_item(uint32_t item) const { return user_count(item) > 0; }
  // How many users rated or clicked the item.
  uint32_t user_count(uint32_t item) const {
    return item < user_counts_.size() ? user_counts_[item] : 0;
  }
  std::vector<uint32_t> of(uint32_t user) const;

  // One more than the largest user id.
  uint32_t users() const { return static_cast<uint32_t>(begin_.size()); }
  uint64_t pairs() const { return pairs_; }

 private:
  static constexpr size_t kNone = SIZE_MAX;

  // Calls use(item) for each item up to the end of the line, and returns the next line's start.
  template <class Use>
  const char* for_items(const char* line, Use use) const;

  std::string text_;
  uint32_t items_;
  std::vector<size_t> begin_;          // by user: where the items begin in the text
  std::vector<uint32_t> user_counts_;  // by item
  uint64_t pairs_ = 0;
};

}  // namespace hemiola
