#include "data/files/json_lines.h"

#include <gtest/gtest.h>

#include "data/files/lines.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

std::string as_csv(const std::string& text) {
  const test::TempFolder folder;
  Chunks chunks(folder.write("file", text), 64);
  TextBuffer chunk;
  std::string all;
  while (chunks.next(chunk)) all += chunk.text();
  return all;
}

TEST(JsonLines, Objects_become_csv_records_with_their_keys_as_the_header) {
  EXPECT_EQ(as_csv("{\"user\": \"ann\", \"n\": 4.5}\n{\"n\": null, \"user\": \"b, \\\"c\\\"\\n\"}\n"
                   "{\"user\": 17, \"tags\": [1, 2]}"),
            "user,n,tags\nann,4.5,\n\"b, \"\"c\"\" \",,\n17,,\"[1, 2]\"\n");
  EXPECT_EQ(as_csv("{\"a\": 1}\n\n{\"a\" 2}\n{\"a\": true, \"b\": -3}\n"),
            "a,b\n1,\n\n\"{\"\"a\"\" 2}\"\ntrue,-3\n");
}

TEST(JsonLines, A_key_that_is_a_number_does_not_make_the_header_look_like_data) {
  EXPECT_EQ(as_csv("{\"age\": 30, \"2021\": 5}\n"), "age,\"column 2021\"\n30,5\n");
}

TEST(JsonLines, Files_in_other_formats_are_left_unchanged) {
  for (const std::string text : {"{\n \"a\": 1\n}\n", "[1, 2]\n", "{x} 1\n", "{", ""}) {
    EXPECT_EQ(as_csv(text), text);
  }
}

TEST(JsonLines, A_long_file_is_converted_completely_also_when_compressed) {
  std::string text, want = "a,b\n";
  for (int i = 0; i < 50'000; ++i) {
    const std::string n = std::to_string(i);
    text += "{\"a\":" + n + ",\"b\":\"x" + n + "\"}\n";
    want += n + ",x" + n + "\n";
  }
  EXPECT_TRUE(as_csv(text) == want);
  text.pop_back();
  EXPECT_TRUE(as_csv(test::gzip(text)) == want);
}

}  // namespace
}  // namespace hemiola
