#include "data/files/late_parts.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <numeric>
#include <thread>

#include "hemiola/io/big_array.h"
#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

constexpr size_t kPart = 4096, kParts = 40;

class LatePartsTest : public testing::Test {
 protected:
  LatePartsTest() {
    folder_.write("file", std::string(kParts * kPart - 100, '\0'));
    for (std::thread& thread : servers_) thread = std::thread([this] { late_.serve(); });
  }
  ~LatePartsTest() override {
    late_.stop();
    for (std::thread& thread : servers_) thread.join();
  }

  BigBytes map() {
    BigBytes bytes = BigBytes::mapped(folder_.path("file"), kParts * kPart - 100);
    bytes.comes_with(late_.add(bytes.data(), bytes.size(), kPart, [this](size_t part) {
      std::fstream file(folder_.path("file"), std::ios::in | std::ios::out | std::ios::binary);
      file.seekp(static_cast<std::streamoff>(part * kPart));
      file.put(static_cast<char>(part + 1));
      ++brought_[part];
    }));
    return bytes;
  }
  int brought() const { return std::accumulate(brought_.begin(), brought_.end(), 0); }

  test::TempFolder folder_;
  LateParts late_;
  std::array<std::thread, 2> servers_;
  std::array<std::atomic<int>, kParts> brought_{};
};

TEST_F(LatePartsTest, A_part_comes_when_it_is_read_and_the_next_one_with_it) {
  const BigBytes bytes = map();
  EXPECT_EQ(brought(), 0);
  EXPECT_EQ(bytes.data()[7 * kPart + 5], std::byte{0});
  EXPECT_EQ(bytes.data()[7 * kPart], std::byte{8});
  while (brought() < 2) std::this_thread::yield();
  EXPECT_EQ(brought_[8], 1);
}

TEST_F(LatePartsTest, Many_readers_get_each_part_once) {
  for (int round = 0; round < 3; ++round) {
    const BigBytes bytes = map();
    std::vector<std::thread> readers;
    for (size_t reader = 0; reader < 4; ++reader) {
      readers.emplace_back([&, reader] {
        for (size_t i = 0; i < kParts; ++i) {
          const size_t part = (i + 10 * reader) % kParts;
          EXPECT_EQ(bytes.data()[part * kPart], static_cast<std::byte>(part + 1));
        }
      });
    }
    for (std::thread& reader : readers) reader.join();
    EXPECT_EQ(brought(), static_cast<int>(kParts) * (round + 1));
  }
}

TEST_F(LatePartsTest, A_true_error_still_ends_the_process) {
  const BigBytes bytes = map();
  void* const other = ::mmap(nullptr, kPart, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  EXPECT_DEATH(*static_cast<volatile char*>(other), "");
}

}  // namespace
}  // namespace hemiola
