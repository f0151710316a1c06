#include "hemiola/unstable/io/dictionary.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

TEST(Dictionary, Ids_are_assigned_in_order_of_first_appearance) {
  Dictionary d;
  EXPECT_EQ(d.add("dog"), 0u);
  EXPECT_EQ(d.add("cat"), 1u);
  EXPECT_EQ(d.add("dog"), 0u);
  EXPECT_EQ(d.add("cow"), 2u);
  EXPECT_EQ(d.size(), 3u);
  EXPECT_EQ(d.name(1), "cat");
  EXPECT_EQ(d.find("cow"), 2u);
  EXPECT_EQ(d.find("sheep"), Dictionary::kNone);
  EXPECT_EQ(d.characters(), 9u);
}

TEST(Dictionary, An_empty_dictionary_finds_nothing) {
  const Dictionary d;
  EXPECT_EQ(d.size(), 0u);
  EXPECT_EQ(d.find(""), Dictionary::kNone);
  EXPECT_EQ(d.find("a"), Dictionary::kNone);
}

TEST(Dictionary, A_name_may_be_empty_or_contain_any_bytes) {
  Dictionary d;
  const std::string zeros("\0\0\0", 3);
  EXPECT_EQ(d.add(zeros), 0u);
  EXPECT_EQ(d.add(std::string_view(zeros).substr(1)), 1u);
  EXPECT_EQ(d.add(""), 2u);
  EXPECT_EQ(d.add("\xc3\xa9t\xc3\xa9"), 3u);
  EXPECT_EQ(d.find(""), 2u);
  EXPECT_EQ(d.find(zeros), 0u);
  EXPECT_EQ(d.name(2), "");
}

// The hash consumes eight bytes at a time, so the lengths vary around that. Many of the names
// differ in only one character.
TEST(Dictionary, Random_names_get_the_same_ids_as_in_a_reference_map) {
  Random random(5);
  Dictionary d;
  std::map<std::string, uint32_t> reference;
  for (int i = 0; i < 50'000; ++i) {
    std::string name(random.below(20), 'a');
    for (int changes = 0; changes < 3 && !name.empty(); ++changes) {
      name[random.below(name.size())] = static_cast<char>('a' + random.below(6));
    }
    const auto [known, is_new] = reference.emplace(name, static_cast<uint32_t>(reference.size()));
    ASSERT_EQ(d.find(name), is_new ? Dictionary::kNone : known->second) << name;
    ASSERT_EQ(d.add(name), known->second) << name;
  }
  ASSERT_EQ(d.size(), reference.size());
  for (const auto& [name, id] : reference) ASSERT_EQ(d.name(id), name);
}

TEST(Dictionary, Add_all_assigns_the_same_ids_as_adding_names_one_by_one) {
  Random random(9);
  Dictionary at_once, one_by_one;
  for (const uint32_t size : {0U, 1U, 7U, 31U, 32U, 33U, 1000U, 50'000U}) {
    Dictionary part;
    for (uint32_t i = 0; i < size; ++i) part.add(std::to_string(random.below(60'000)));
    std::vector<uint32_t> ids = {99};
    at_once.add_all(part, ids);
    ASSERT_EQ(ids.size(), part.size());
    for (uint32_t id = 0; id < part.size(); ++id) {
      ASSERT_EQ(ids[id], one_by_one.add(part.name(id))) << size;
    }
  }
  ASSERT_EQ(at_once.size(), one_by_one.size());
  for (uint32_t id = 0; id < at_once.size(); ++id) {
    ASSERT_EQ(at_once.name(id), one_by_one.name(id));
  }
}

TEST(Dictionary, Ids_start_from_zero_again_after_clear) {
  Dictionary d;
  for (int i = 0; i < 1000; ++i) d.add(std::to_string(i));
  d.clear();
  EXPECT_EQ(d.size(), 0u);
  EXPECT_EQ(d.find("7"), Dictionary::kNone);
  EXPECT_EQ(d.add("999"), 0u);
  EXPECT_EQ(d.name(0), "999");
}

// Consecutive numbers are the worst case of a weak hash with linear probing.
TEST(Dictionary, Many_consecutive_numeric_names_are_found_again) {
  Dictionary d;
  for (uint32_t i = 0; i < 300'000; ++i) ASSERT_EQ(d.add(std::to_string(i)), i);
  for (uint32_t i = 0; i < 300'000; ++i) ASSERT_EQ(d.find(std::to_string(i)), i);
}

}  // namespace
}  // namespace hemiola
