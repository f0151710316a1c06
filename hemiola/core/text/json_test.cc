#include "hemiola/unstable/core/text/json.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <cstdlib>
#include <limits>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::string parse_error_of(const std::string& text) {
  try {
    parse_json(text, "file");
  } catch (const Error& error) {
    return error.what();
  }
  return "no error";
}

TEST(Json, All_kinds_of_values_are_read) {
  const Json json = parse_json(
      R"( {"a": [1, -2.5e3, true, false, null], "b": {"c": "d"}, "e": {}, "f": []} )", "file");
  const Json::Array& a = *json.find("a")->array();
  ASSERT_EQ(a.size(), 5U);
  EXPECT_EQ(*a[0].number(), 1);
  EXPECT_EQ(*a[1].number(), -2500);
  EXPECT_TRUE(*a[2].boolean());
  EXPECT_FALSE(*a[3].boolean());
  EXPECT_TRUE(a[4].is_null());
  EXPECT_EQ(*json.find("b")->find("c")->text(), "d");
  EXPECT_TRUE(json.find("e")->object()->empty());
  EXPECT_TRUE(json.find("f")->array()->empty());
  EXPECT_EQ(json.find("g"), nullptr);
  EXPECT_EQ(a[0].find("x"), nullptr);
}

TEST(Json, Escapes_and_surrogate_pairs_become_characters) {
  const Json json = parse_json(R"("\"\\\/\b\f\n\r\t\u0041\u00e9\u20AC\ud83d\ude00")", "file");
  EXPECT_EQ(*json.text(), "\"\\/\b\f\n\r\tA\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80");
}

TEST(Json, Unsigned_integers_are_distinguished_from_other_values) {
  const auto whole = [](const char* text) {
    uint64_t n = 77;
    return parse_json(text, "file").whole(n) ? n : 77;
  };
  EXPECT_EQ(whole("0"), 0U);
  EXPECT_EQ(whole("18446744073709551615"), UINT64_MAX);
  for (const char* text : {"-1", "1.5", "1e300", "true", "\"3\"", "null", "[3]"}) {
    EXPECT_EQ(whole(text), 77U) << text;
  }
}

TEST(Json, Writing_and_parsing_restores_the_value) {
  const Json json = Json::Object{{"text", "a\"b\\c\n\t\x01 \xC3\xA9"},
                                 {"number", 0.1},
                                 {"whole", uint64_t{123456789012}},
                                 {"list", Json::Array{1.0, true, Json(), Json::Array{}}},
                                 {"empty", Json::Object{}}};
  for (const unsigned indent : {0U, 1U, 9U}) {
    EXPECT_EQ(parse_json(to_text(json, indent), "file"), json) << indent;
  }
  EXPECT_EQ(to_text(Json::Object{{"a", Json::Array{1.0, 2.5}}, {"b", "c"}}),
            R"({"a": [1, 2.5], "b": "c"})");
  EXPECT_EQ(to_text(Json::Object{{"a", Json::Array{1.0}}, {"b", "c"}}, 1),
            "{\n  \"a\": [1],\n  \"b\": \"c\"\n}");
}

TEST(Json, Typed_output_distinguishes_doubles_from_integers) {
  const Json json = Json::Object{{"a", Json::Array{3.0, uint64_t{3}, -0.5}}, {"b", Json::Array{}}};
  EXPECT_EQ(to_text(json, 0, true), R"({"a":[3.0,3,-0.5],"b":[]})");
  EXPECT_EQ(to_text(json, 9, true),
            "{\n  \"a\": [\n    3.0,\n    3,\n    -0.5\n  ],\n  \"b\": []\n}");
  for (const auto& [value, text] : {std::pair{1e-4, "0.0001"},
                                    {1e-5, "1e-05"},
                                    {0.00012, "0.00012"},
                                    {1e14, "100000000000000.0"},
                                    {1e15, "1e+15"},
                                    {-0.0, "-0.0"},
                                    {1.5e300, "1.5e+300"}}) {
    EXPECT_EQ(to_text(value, 0, true), text);
  }
}

TEST(Json, Invalid_UTF8_and_infinity_are_replaced_in_the_output) {
  EXPECT_EQ(to_text("a\xFF\xC3z"), "\"a\xEF\xBF\xBD\xEF\xBF\xBDz\"");
  EXPECT_EQ(to_text("\xED\xA0\x80"), "\"\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\"");  // a surrogate
  EXPECT_EQ(to_text(std::numeric_limits<double>::infinity()), "null");
}

TEST(Json, A_parse_error_gives_the_reason_and_the_byte_offset) {
  EXPECT_EQ(parse_error_of(""), "file: expected a value, at byte 0");
  EXPECT_EQ(parse_error_of("[1 2]"), "file: expected `,` or `]`, at byte 3");
  EXPECT_EQ(parse_error_of("[1]]"), "file: unexpected text after the JSON value, at byte 3");
  EXPECT_EQ(parse_error_of("{\"a\" 1}"), "file: expected `:` after the key, at byte 5");
  EXPECT_EQ(parse_error_of("{a: 1}"), "file: expected a key in quotes, at byte 1");
  EXPECT_EQ(parse_error_of(R"({"a": 1, "a": 2})"),
            "file: a key occurs twice in an object, at byte 16");
  EXPECT_EQ(parse_error_of("\"abc"), "file: unterminated string, at byte 4");
  EXPECT_EQ(parse_error_of("\"a\nb\""), "file: unescaped control character in a string, at byte 2");
  EXPECT_EQ(parse_error_of("1e999"), "file: a number is out of range, at byte 0");
  EXPECT_EQ(parse_error_of("\"a\xFF\""), "file: a string is not valid UTF-8, at byte 2");
  for (const char* text :
       {"01", "1.", "1.e5", "-", "+1", "nan", "inf", "0x10", "tru", R"("\x")", R"("\u12)",
        R"("\ud800")", R"("\ud800\u0041")", R"("\udc00")", "[1,]", "{\"a\":}", "{,}", "\"\\"}) {
    EXPECT_NE(parse_error_of(text), "no error") << text;
  }
}

TEST(Json, Excessive_nesting_is_rejected) {
  EXPECT_EQ(parse_error_of(std::string(1'000'000, '[')),
            "file: the JSON is nested too deeply, at byte 65");
}

TEST(Json, Randomly_damaged_text_is_either_rejected_or_survives_a_round_trip) {
  const std::string good =
      R"({"name": {"dtype": "F32", "shape": [2, 3], "data_offsets": [0, 24]}, "\u00e9": -1.5e2})";
  Random random(5);
  int refused = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text =
        good.substr(0, random.below(8) == 0 ? random.below(good.size()) : good.size());
    for (uint64_t n = random.below(4); n > 0 && !text.empty(); --n) {
      text[random.below(text.size())] = static_cast<char>(random.below(256));
    }
    // Any text that is accepted must survive being written and parsed again.
    refused += parse_error_of(text) != "no error";
    if (parse_error_of(text) != "no error") continue;
    const std::string again = to_text(parse_json(text, "file"));
    EXPECT_EQ(to_text(parse_json(again, "file")), again);
  }
  EXPECT_GT(refused, 5'000);
}

void copy_without_memory() {
  const Json large = Json::Array{std::string(100 << 20, 'x')};
  const rlimit zero_limit{};
  ::setrlimit(RLIMIT_AS, &zero_limit);
  try {
    to_text(Json(large));
  } catch (const std::bad_alloc&) {
    std::_Exit(0);
  }
}

TEST(JsonDeathTest, A_copy_that_runs_out_of_memory_throws) {
#if defined(HEMIOLA_SANITIZE_THREAD) || defined(HEMIOLA_SANITIZE_ADDRESS)
  GTEST_SKIP() << "a sanitizer's allocator ends the process instead";
#endif
  EXPECT_EXIT(copy_without_memory(), testing::ExitedWithCode(0), "");
}

// The shortest text of such a number has neither a decimal point nor an exponent.
TEST(Json, A_number_beyond_64_bits_is_read_back_but_not_as_an_exact_integer) {
  const double large = 1.2345678901234567e20;
  const Json json = parse_json(to_text(Json(large)), "file");
  EXPECT_EQ(*json.number(), large);
  uint64_t exact = 0;
  EXPECT_FALSE(json.whole(exact));
}

}  // namespace
}  // namespace hemiola
