#include "hemiola/net/memory_file.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <optional>

namespace hemiola::net {
namespace {

constexpr size_t kSegmentBytes = 1 << 20;

TEST(MemoryFile, A_mapping_outlives_its_owner_whose_address_then_leads_nowhere) {
  MemoryFile reader, successor;
  std::optional<MemoryFile> owner(std::in_place);
  ASSERT_TRUE(reader.allocate(kSegmentBytes));
  auto written = owner->allocate(kSegmentBytes);
  const MemoryAddress address = owner->address();
  EXPECT_EQ(address.machine, reader.address().machine);
  const auto read = reader.map(address);
  ASSERT_TRUE(read);
  written[0] = std::byte{1};
  owner->release();
  written[1] = std::byte{2};
  written.reset();
  owner.reset();
  EXPECT_EQ(read[0], std::byte{0});
  EXPECT_EQ(read[1], std::byte{2});

  ASSERT_TRUE(successor.allocate(kSegmentBytes));  // reuses the descriptor
  EXPECT_FALSE(reader.map(address));
}

TEST(MemoryFile, A_limit_on_the_size_of_files_leaves_the_node_without_a_segment) {
  rlimit before{};
  ::getrlimit(RLIMIT_FSIZE, &before);
  const rlimit low{kSegmentBytes - 1, before.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &low);
  MemoryFile file;
  const auto segment = file.allocate(kSegmentBytes);
  ::setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_FALSE(segment);
  EXPECT_EQ(file.address().machine, 0u);
}

}  // namespace
}  // namespace hemiola::net
