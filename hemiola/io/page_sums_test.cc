#include "hemiola/unstable/io/page_sums.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(PageSums, A_changed_byte_is_detected_unless_its_page_was_already_verified) {
  std::vector<std::byte> bytes(3 * PageSums::kPage + 5);
  for (size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<std::byte>(i * i >> 3);
  std::vector<uint32_t> sums;
  for (size_t page = 0; page < PageSums::pages(bytes.size()); ++page) {
    sums.push_back(PageSums::of_page(bytes, page));
  }
  ASSERT_EQ(sums.size(), 4U);
  PageSums pages(sums);
  EXPECT_TRUE(pages.verify(bytes, 0, PageSums::kPage));
  bytes[7] ^= std::byte{1};
  bytes.back() ^= std::byte{1};
  EXPECT_TRUE(pages.verify(bytes, 0, 3 * PageSums::kPage));
  EXPECT_FALSE(pages.verify(bytes, bytes.size() - 1, bytes.size()));
  EXPECT_FALSE(PageSums(sums).verify(bytes, 5, 6));
}

}  // namespace
}  // namespace hemiola
