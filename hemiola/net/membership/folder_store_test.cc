#include "hemiola/net/membership/folder_store.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <future>

namespace hemiola::net {
namespace {

TEST(FolderStore, Of_views_that_are_proposed_at_once_all_nodes_hear_the_same_one) {
  std::string folder = testing::TempDir() + "views-XXXXXX";
  const std::string path = std::string(::mkdtemp(folder.data())) + "/job";
  std::vector<std::promise<uint64_t>> heard(4);
  std::vector<std::promise<void>> over(4);
  std::vector<std::unique_ptr<MembershipStore>> stores;
  for (uint32_t n = 0; n < 4; ++n) {
    stores.push_back(membership_in_folder(path, [&, n] { over[n].set_value(); }));
    stores[n]->start([&, n, told = false](const Event& event) mutable {
      const Membership& membership = std::get<MembershipStored>(event).membership;
      if (!membership.members.empty() && !std::exchange(told, true)) {
        heard[n].set_value(membership.members[0].instance);
      }
    });
  }
  EXPECT_FALSE(has_begun_in_folder(path));
  for (uint32_t n = 0; n < 4; ++n) {
    Membership membership{.generation = Generation{1}};
    membership.members.emplace_back().instance = n + 1;
    membership.members[0].workers = 1;
    stores[n]->propose({Generation{0}, membership});
  }
  const uint64_t winner = heard[0].get_future().get();
  for (uint32_t n = 1; n < 4; ++n) EXPECT_EQ(heard[n].get_future().get(), winner);
  EXPECT_TRUE(has_begun_in_folder(path));
  end_in_folder(path);
  for (auto& node : over) node.get_future().get();
  stores.clear();
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace hemiola::net
