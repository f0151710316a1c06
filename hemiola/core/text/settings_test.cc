#include "hemiola/unstable/core/text/settings.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

enum class Colour : uint8_t { chosen, red, blue };

// The options of an imaginary component, with one setting of each kind.
struct ExampleOptions {
  uint32_t count = 3;
  float rate = 0;
  Duration wait = seconds(2);
  Colour colour = Colour::chosen;
  std::vector<uint32_t> sizes;
  struct Decay {
    std::string text = "1";
    std::string name() const { return text; }
  } decay;

  Settings settings() {
    Settings s;
    s.add("a.count", count, "how many").from(1, 9);
    s.add("a.rate", rate, "how fast").from(0.1, 1).automatic();
    s.add("a.wait", wait, "how long").unit("s");
    s.add("a.colour", colour, {{"red", Colour::red}, {"blue", Colour::blue}}, "which");
    s.add("a.sizes", sizes, "how large").only("a.colour=blue");
    s.add(
         "a.fall", decay, +[](std::string_view text) { return Decay{std::string(text)}; },
         "way down")
        .or_number();
    return s;
  }
};

void set(Settings& settings, const char* key, const std::string& text) {
  Setting& s = *settings.find(key).setting;
  const Written value = s.typed(text);
  ASSERT_TRUE(s.allows(value)) << key << " = " << text;
  s.set(value);
}

TEST(Settings, Setting_a_value_updates_the_option_and_reads_back_as_the_same_text) {
  ExampleOptions options;
  Settings settings = options.settings();
  for (const auto& [key, text] :
       {std::pair("a.count", "7"), std::pair("a.rate", "0.25"), std::pair("a.wait", "60"),
        std::pair("a.colour", "blue"), std::pair("a.sizes", "256, 128")}) {
    set(settings, key, text);
    EXPECT_EQ(settings.find(key).setting->text(), text);
  }
  EXPECT_EQ(options.count, 7u);
  EXPECT_EQ(options.wait, seconds(60));
  EXPECT_EQ(options.colour, Colour::blue);
  EXPECT_EQ(options.sizes, (std::vector<uint32_t>{256, 128}));
  set(settings, "a.rate", "auto");
  EXPECT_EQ(options.rate, 0);
}

TEST(Settings, A_text_setting_with_or_number_also_accepts_numbers) {
  ExampleOptions options;
  Settings settings = options.settings();
  Setting& decay = *settings.find("a.fall").setting;
  EXPECT_FALSE(decay.allows(true));
  for (const auto& [value, written] : {std::pair(Written(0.5), "0.5"),
                                       {int64_t{1}, "1"},
                                       {"0.25", "0.25"},
                                       {"cosine", "\"cosine\""}}) {
    ASSERT_TRUE(decay.allows(value));
    decay.set(value);
    EXPECT_EQ(decay.written(decay.text()), written);
  }
}

TEST(Settings, Invalid_values_and_unknown_keys_are_rejected) {
  ExampleOptions options;
  Settings settings = options.settings();
  const auto allowed = [&](const char* key, const Written& value) {
    return settings.find(key).setting->allows(value);
  };
  EXPECT_FALSE(allowed("a.count", int64_t{10}));
  EXPECT_FALSE(allowed("a.count", 2.5));
  EXPECT_FALSE(allowed("a.count", "auto"));
  EXPECT_FALSE(allowed("a.colour", "green"));
  EXPECT_EQ(settings.find("a.count").setting->wanted(), "a whole number from 1 to 9");
  EXPECT_EQ(settings.find("a.colour").setting->wanted(), "\"red\" or \"blue\"");
  EXPECT_THROW(set(settings, "a.sizes", "8;9"), Error);
  EXPECT_EQ(settings.find("a.b").setting, nullptr);
}

TEST(Settings, A_conditional_setting_applies_only_while_its_condition_holds) {
  ExampleOptions options;
  Settings settings = options.settings();
  Setting& sizes = *settings.find("a.sizes").setting;
  EXPECT_EQ(settings.unmet(sizes), "a.colour = \"blue\", not \"auto\"");
  options.colour = Colour::blue;
  EXPECT_EQ(settings.unmet(sizes), "");
}

}  // namespace
}  // namespace hemiola
