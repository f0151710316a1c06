#include "job/catalogue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "models/list.h"

namespace hemiola {
namespace {

TEST(Catalogue, Every_key_is_in_one_of_the_sections_and_in_the_help) {
  const std::set<std::string> sections = {"job",  "data",    "model",     "train",
                                          "sync", "cluster", "checkpoint"};
  const std::string help = settings_help("", true);
  for (const KnownSetting& known : known_settings()) {
    const std::string& key = known.setting.key();
    const size_t dot = key.find('.');
    EXPECT_TRUE(sections.contains(key.substr(0, dot))) << key;
    EXPECT_FALSE(known.setting.effect().empty()) << key;
    EXPECT_NE(help.find(key.substr(dot + 1)), std::string::npos) << key;
  }
}

TEST(Catalogue, The_short_help_has_one_line_for_each_common_setting) {
  const std::string help = settings_help("", false);
  size_t lines = 0;
  for (size_t at = help.find("\n  "); at != help.npos; at = help.find("\n  ", at + 1)) ++lines;
  EXPECT_EQ(lines, 15u) << help;
  EXPECT_EQ(settings_help("mf", false).find("regroup_every"), std::string::npos);
}

TEST(Catalogue, No_model_declares_a_setting_twice) {
  for (const std::string& model : model_names()) {
    std::set<std::string> keys;
    for (const KnownSetting& known : known_settings()) {
      const std::string& key = known.setting.key();
      const auto& models = known.models;
      if (key.starts_with("data.") || !std::ranges::contains(models, model)) continue;
      EXPECT_TRUE(keys.insert(key).second) << model << ": " << key;
    }
  }
}

}  // namespace
}  // namespace hemiola
