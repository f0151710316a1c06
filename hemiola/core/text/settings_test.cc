#include "hemiola/core/text/settings.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

enum class Colour : uint8_t { chosen, red, blue };

// A part with a setting of each kind.
struct Part {
  uint32_t count = 3;
  float rate = 0;
  Duration wait = seconds(2);
  Colour colour = Colour::chosen;
  std::vector<uint32_t> sizes;
  struct Fall {
    std::string text = "1";
    std::string name() const { return text; }
  } fall;

  Settings settings() {
    Settings s;
    s.add("a.count", count, "how many").from(1, 9);
    s.add("a.rate", rate, "how fast").from(0.1, 1).automatic();
    s.add("a.wait", wait, "how long").unit("s");
    s.add("a.colour", colour, {{"red", Colour::red}, {"blue", Colour::blue}}, "which");
    s.add("a.sizes", sizes, "how large").only("a.colour=blue");
    s.add(
         "a.fall", fall, +[](std::string_view text) { return Fall{std::string(text)}; }, "way down")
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

TEST(Settings, Values_arrive_in_the_options_and_read_as_they_were_written) {
  Part part;
  Settings settings = part.settings();
  for (const auto& [key, text] :
       {std::pair("a.count", "7"), std::pair("a.rate", "0.25"), std::pair("a.wait", "60"),
        std::pair("a.colour", "blue"), std::pair("a.sizes", "256, 128")}) {
    set(settings, key, text);
    EXPECT_EQ(settings.find(key).setting->text(), text);
  }
  EXPECT_EQ(part.count, 7u);
  EXPECT_EQ(part.wait, seconds(60));
  EXPECT_EQ(part.colour, Colour::blue);
  EXPECT_EQ(part.sizes, (std::vector<uint32_t>{256, 128}));
  set(settings, "a.rate", "auto");
  EXPECT_EQ(part.rate, 0);
}

TEST(Settings, Some_texts_may_be_numbers) {
  Part part;
  Settings settings = part.settings();
  Setting& fall = *settings.find("a.fall").setting;
  EXPECT_FALSE(fall.allows(true));
  for (const auto& [value, written] : {std::pair(Written(0.5), "0.5"),
                                       {int64_t{1}, "1"},
                                       {"0.25", "0.25"},
                                       {"cosine", "\"cosine\""}}) {
    ASSERT_TRUE(fall.allows(value));
    fall.set(value);
    EXPECT_EQ(fall.written(fall.text()), written);
  }
}

TEST(Settings, What_cannot_be_is_not_allowed) {
  Part part;
  Settings settings = part.settings();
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

TEST(Settings, A_setting_is_in_force_while_its_condition_holds) {
  Part part;
  Settings settings = part.settings();
  Setting& sizes = *settings.find("a.sizes").setting;
  EXPECT_EQ(settings.unmet(sizes), "a.colour = \"blue\", but that is \"auto\"");
  part.colour = Colour::blue;
  EXPECT_EQ(settings.unmet(sizes), "");
}

}  // namespace
}  // namespace hemiola
