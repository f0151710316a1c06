#include "hemiola/net/membership/folder_key.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "hemiola/error.h"
#include "hemiola/net/membership/membership_signer.h"

namespace hemiola::net {
namespace {

class FolderKeyTest : public testing::Test {
 protected:
  FolderKeyTest() { EXPECT_NE(::mkdtemp(folder_.data()), nullptr); }
  ~FolderKeyTest() override { std::filesystem::remove_all(folder_); }

  std::unique_ptr<SharedKey> open() const { return key_in_folder(folder_, "key"); }
  std::string file_of(const KeyEntry& entry) const {
    return folder_ + "/key/" + std::to_string(entry.revision);
  }
  void make_older(const KeyEntry& entry, std::chrono::seconds by) const {
    const std::string file = file_of(entry);
    std::filesystem::last_write_time(file, std::filesystem::last_write_time(file) - by);
  }
  static KeyEntry put(SharedKey& key, const std::string& value, int64_t lease = 0) {
    EXPECT_EQ(key.compare_and_swap(key.get().value().revision, value, lease), true);
    return key.get().value();
  }

  std::string folder_ = testing::TempDir() + "/folder-key-XXXXXX";
};

TEST_F(FolderKeyTest, Of_competing_writes_exactly_one_succeeds) {
  constexpr int kWriters = 4, kIncrements = 10;
  std::vector<std::jthread> writers;
  for (int w = 0; w < kWriters; ++w) {
    writers.emplace_back([this] {
      const auto key = open();
      for (int done = 0; done < kIncrements;) {
        const KeyEntry entry = key->get().value();
        done += key->compare_and_swap(entry.revision, entry.value + "x", 0).value();
      }
    });
  }
  writers.clear();
  EXPECT_EQ(open()->get().value().value, std::string(kWriters * kIncrements, 'x'));
}

TEST_F(FolderKeyTest, A_value_lasts_while_its_lease_is_renewed_and_then_expires_for_everybody) {
  const auto owner = open();
  const KeyEntry entry = put(*owner, "value", owner->lease(std::chrono::seconds(1000)).value());
  make_older(entry, std::chrono::seconds(600));
  owner->renew(entry.lease);
  make_older(entry, std::chrono::seconds(600));
  EXPECT_EQ(open()->get().value().value, "value");
  make_older(entry, std::chrono::seconds(600));
  EXPECT_EQ(open()->get().value().value, "");
  owner->renew(entry.lease);
  EXPECT_EQ(owner->compare_and_swap(entry.revision, "too late", entry.lease), false);
  EXPECT_EQ(owner->get().value().value, "");
}

TEST_F(FolderKeyTest, Deleting_files_never_brings_an_older_value_back) {
  const auto key = open();
  put(*key, "old");
  const KeyEntry newest = put(*key, "new");
  std::filesystem::remove(file_of(newest));
  EXPECT_EQ(key->get().value().value, "");
  EXPECT_EQ(open()->get().value().value, "");
  std::filesystem::remove_all(folder_);
  EXPECT_GT(key->get().value().revision, newest.revision);
}

TEST_F(FolderKeyTest, A_copy_of_an_authentic_file_is_not_authentic) {
  const MembershipSigner signer("job", "secret", "tcp:a:1");
  const auto key = open();
  KeyEntry entry = put(*key, signer.sign("over", key->get().value()));
  EXPECT_EQ(signer.verify(entry), "over");
  std::filesystem::copy_file(file_of(entry), file_of({.revision = entry.revision + 1}));
  EXPECT_EQ(signer.verify(key->get().value()), std::nullopt);
}

TEST_F(FolderKeyTest, A_folder_that_cannot_be_created_is_a_configuration_error) {
  std::ofstream(folder_ + "/file").put('x');
  const auto key = key_in_folder(folder_ + "/file/folder", "key");
  EXPECT_FALSE(key->get());
  EXPECT_THROW(key->throw_if_misconfigured(), Error);
}

}  // namespace
}  // namespace hemiola::net
