#include "hemiola/storage/json_fields.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

struct Piece {
  uint32_t small = 0;
  bool yes = false;
};
template <class F>
void fields(F& f, Piece& p) {
  f("small", p.small), f("yes", p.yes);
}

struct Whole {
  std::string text;
  uint64_t big = 0;
  double number = 0;
  std::vector<Piece> parts;
  std::map<std::string, double> map;
  std::string option;
};
template <class F>
void fields(F& f, Whole& w) {
  f("text", w.text), f("big", w.big), f("number", w.number), f("parts", w.parts), f("map", w.map);
  f.maybe("option", w.option, !w.option.empty());
}

Whole read(const std::string& text) {
  const Json json = parse_json(text, "test");
  Whole whole;
  const JsonReader f("it is wrong", json);
  fields(f, whole);
  return whole;
}

TEST(JsonFields, Fields_survive_a_round_trip) {
  const Whole w{"a", UINT64_MAX, 0.1, {{7, true}, {8, false}}, {{"x", 0.5}}, ""};
  const std::string text = to_text(JsonWriter::json_of(w));
  EXPECT_EQ(text.find("option"), text.npos);
  const Whole again = read(text);
  EXPECT_EQ(again.big, UINT64_MAX);
  EXPECT_TRUE(again.parts[0].yes);
  EXPECT_EQ(again.parts[1].small, 8U);
  EXPECT_EQ(to_text(JsonWriter::json_of(again)), text);
}

TEST(JsonFields, A_missing_or_invalid_field_is_reported_by_name) {
  const std::string good = R"({"text": "x", "big": 1, "number": null,)"
                           R"( "parts": [{"small": 1, "yes": true}], "map": {"k": 1}})";
  EXPECT_TRUE(std::isnan(read(good).number));
  const auto error_with = [&](const std::string& from, const std::string& to) {
    std::string text = good;
    return test::error_of([&] { read(text.replace(text.find(from), from.size(), to)); });
  };
  const std::string prefix = "it is wrong: ";
  EXPECT_EQ(error_with("\"text\"", "\"z\""), prefix + "`text` is missing");
  EXPECT_EQ(error_with("\"x\"", "3"), prefix + "`text` is not a string");
  EXPECT_EQ(error_with("\"big\": 1", "\"big\": -1"),
            prefix + "`big` is not a non-negative integer");
  EXPECT_EQ(error_with("\"small\": 1", "\"small\": 5000000000"), prefix + "`small` is too large");
  EXPECT_EQ(error_with("null", "\"\""), prefix + "`number` is not a number");
  EXPECT_EQ(error_with("true", "1"), prefix + "`yes` is neither true nor false");
  EXPECT_EQ(error_with("{\"k\": 1}", "1"), prefix + "`map` is not an object");
  EXPECT_EQ(error_with("{\"k\": 1}", "{\"k\": \"\"}"), prefix + "`map.k` is not a number");
  EXPECT_EQ(error_with("[{\"small\": 1, \"yes\": true}]", "1"), prefix + "`parts` is not a list");
  EXPECT_EQ(error_with("{\"small\": 1, \"yes\": true}", "1"), prefix + "`parts` is not an object");
}

}  // namespace
}  // namespace hemiola
