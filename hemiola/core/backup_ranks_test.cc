#include "hemiola/core/backup_ranks.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola {
namespace {

// Each argument has a letter for each member.
std::vector<uint32_t> backups_on(const std::string& hosts, const std::string& machines) {
  std::vector<Member> members(hosts.size());
  for (size_t i = 0; i < members.size(); ++i)
    members[i].domain = {static_cast<uint64_t>(hosts[i]), static_cast<uint64_t>(machines[i])};
  return backup_ranks(members);
}

TEST(BackupRanks, The_next_member_is_chosen_on_one_machine_and_on_alternating_ones) {
  EXPECT_EQ(backups_on("h", "a"), std::vector<uint32_t>{0});
  for (const char* machines : {"aaaa", "abab", "abcd"})
    EXPECT_EQ(backups_on("hhhh", machines), (std::vector<uint32_t>{1, 2, 3, 0})) << machines;
}

TEST(BackupRanks, Another_host_is_preferred_to_another_machine_of_the_same_host) {
  EXPECT_EQ(backups_on("ggh", "abc"), (std::vector<uint32_t>{2, 2, 0}));
}

TEST(BackupRanks, In_any_arrangement_backups_are_on_other_machines_and_as_even_as_possible) {
  for (int nodes = 2; nodes <= 7; ++nodes) {
    for (int digits = 0; digits < 1 << 2 * nodes; ++digits) {
      std::string machines;
      for (int n = 0; n < nodes; ++n) machines += "abcd"[digits >> 2 * n & 3];
      ptrdiff_t largest = 0;
      for (const char m : machines) largest = std::max(largest, std::ranges::count(machines, m));
      const ptrdiff_t others = nodes - largest;
      if (others == 0) continue;
      const auto backups = backups_on(std::string(nodes, 'h'), machines);
      for (int n = 0; n < nodes; ++n) {
        ASSERT_NE(machines[backups[n]], machines[n]) << machines;
        ASSERT_LE(std::ranges::count(backups, backups[n]), (largest + others - 1) / others)
            << machines;
      }
    }
  }
}

}  // namespace
}  // namespace hemiola
