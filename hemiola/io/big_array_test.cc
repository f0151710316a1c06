#include "hemiola/unstable/io/big_array.h"

#include <gtest/gtest.h>

#include <fstream>
#include <numeric>

#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

std::vector<uint32_t> numbers(size_t count) {
  std::vector<uint32_t> all(count);
  std::iota(all.begin(), all.end(), 7U);
  return all;
}

TEST(BigArray, An_array_grows_like_a_vector_in_memory_and_in_a_file) {
  const test::TempFolder folder;
  const std::vector<uint32_t> want = numbers(1'000'000);
  for (const bool in_file : {false, true}) {
    BigArray<uint32_t> array{7, 8};
    if (in_file) array.bytes().keep_in(folder.path("a"));
    for (size_t i = 2; i < 1000; ++i) array.push_back(want[i]);
    array.append(std::span(want).subspan(1000));
    EXPECT_EQ(array, BigArray<uint32_t>(want));
    array.resize(3);
    array.resize(5);
    EXPECT_EQ(array, (BigArray<uint32_t>{7, 8, 9, 0, 0}));
    array.push_back(array[0]);
    EXPECT_EQ(array.back(), 7U);
  }
}

TEST(BigArray, A_saved_array_can_be_mapped_and_then_grows_without_changing_the_file) {
  const test::TempFolder folder;
  const std::vector<uint32_t> want = numbers(100'000);
  BigArray<uint32_t> array(want);
  array.bytes().save(folder.path("a"));
  EXPECT_EQ(folder.read("a").size(), 400'000U);
  for (int turn = 0; turn < 2; ++turn) {
    BigArray<uint32_t> mapped;
    mapped.bytes() = BigBytes::mapped(folder.path("a"), 400'000);
    EXPECT_EQ(mapped, array);
    mapped.bytes().release_pages();
    EXPECT_EQ(mapped[5], 12U);
    mapped.push_back(2);
    mapped[5] = 1;
    EXPECT_EQ(mapped.size(), 100'001U);
    EXPECT_EQ(mapped[5], 1U);
  }
}

TEST(BigArray, A_copy_is_independent_and_a_move_keeps_the_elements) {
  const test::TempFolder folder;
  BigArray<char> array{'a', 'b'};
  array.bytes().keep_in(folder.path("a"));
  BigArray<char> copy = array;
  copy.push_back('c');
  EXPECT_EQ(array.size(), 2U);
  BigArray<char> moved = std::move(array);
  EXPECT_EQ(moved, (BigArray<char>{'a', 'b'}));
}

TEST(BigArray, A_wrong_file_size_or_a_missing_file_or_folder_is_an_error) {
  const test::TempFolder folder;
  folder.write("a", "12345");
  EXPECT_THROW(BigBytes::mapped(folder.path("a"), 4), DiskError);
  EXPECT_THROW(BigBytes::mapped(folder.path("b"), 4), DiskError);
  BigBytes bytes;
  EXPECT_THROW(bytes.keep_in(folder.path("no/a")), DiskError);
}

TEST(BigArray, Only_checking_the_damaged_range_fails_and_removes_the_file) {
  const test::TempFolder folder;
  BigArray<uint32_t> array(numbers(100'000));
  std::vector<uint32_t> sums;
  for (size_t page = 0; page < PageSums::pages(array.bytes().size()); ++page) {
    sums.push_back(PageSums::of_page({array.bytes().data(), array.bytes().size()}, page));
  }
  array.bytes().save(folder.path("a"));
  array.bytes().expect(sums);
  std::fstream(folder.path("a"), std::ios::in | std::ios::out).seekp(4 * 50'000) << '!';
  array.fetch(0, 100'000);
  array.check(0, 49'000);
  array.check(52'000, 100'000);
  EXPECT_EQ(
      test::error_of([&] { array.check(49'000, 52'000); }),
      folder.path("a") +
          " is damaged: its checksum is wrong; run the command again to rebuild the data cache");
  EXPECT_FALSE(is_there(folder.path("a")));
}

}  // namespace
}  // namespace hemiola
