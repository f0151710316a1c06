#include "hemiola/core/text/renamed_settings.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(RenamedSettings, Stored_settings_get_their_current_names) {
  const std::map<std::string, std::string> stored = {
      {"train.rate", "0.1"},      {"model.factors", "8"}, {"sync.scheme", "local"},
      {"sync.sampling", "local"}, {"sync.max_gap", "0"},  {"sync.placements.items", "lend"},
      {"data.train", "backup"}};
  const std::map<std::string, std::string> current = {
      {"train.learning_rate", "0.1"}, {"model.dim", "8"},
      {"sync.scheme", "merge"},       {"sync.sampling", "local"},
      {"data.train", "backup"},       {"sync.placements.items", "rotate"}};
  EXPECT_EQ(current_settings(stored), current);
  EXPECT_EQ(current_settings(current), current);
}

TEST(RenamedSettings, An_old_value_may_stand_for_two_settings) {
  const std::map<std::string, std::string> current = {{"model.kind", "linear"},
                                                      {"model.loss", "softmax"}};
  EXPECT_EQ(current_settings({{"model.kind", "softmax"}}), current);
  EXPECT_EQ(current_settings(current), current);
}

TEST(RenamedSettings, A_stored_scheme_gets_its_current_name) {
  EXPECT_EQ(current_scheme("local"), "merge");
  EXPECT_EQ(current_scheme("backup compress=bf16"), "backup_workers compress=bf16");
  EXPECT_EQ(current_scheme("ssp(3) placement=lend"), "ssp(3) placement=rotate");
  for (const char* same : {"", "local(8)", "groups(4, 3)", "async sampling=local"}) {
    EXPECT_EQ(current_scheme(same), same);
  }
}

}  // namespace
}  // namespace hemiola
