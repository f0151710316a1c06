#include "hemiola/io/file_name.h"

#include <gtest/gtest.h>

#include "hemiola/core/fields.h"

namespace hemiola {
namespace {

template <class Name>
bool can_make(const std::string& text) {
  const bool decodes = try_decode<Name>(encode(text)).has_value();
  try {
    EXPECT_EQ(encode_as_text(Name(text)), encode_as_text(text));
    EXPECT_TRUE(decodes) << text;
  } catch (const Error&) {
    EXPECT_FALSE(decodes) << text;
  }
  return decodes;
}

TEST(FileName, It_may_be_odd_but_neither_leaves_its_folder_nor_controls_a_terminal) {
  using Texts = std::vector<std::string>;
  for (const std::string& text :
       Texts{"my model (1).pt", "模型µ.bin", "caf\xe9", ".a", "a..b", "-", std::string(255, 'a')}) {
    EXPECT_TRUE(can_make<FileName>(text)) << text;
    EXPECT_TRUE(can_make<RelativePath>(text + "/" + text)) << text;
    EXPECT_FALSE(can_make<FileName>(text + "/" + text)) << text;
  }
  for (const std::string& text : Texts{".",
                                       "..",
                                       "/",
                                       "/a",
                                       "a/",
                                       "a\n",
                                       "\x1b[K",
                                       "\xc2\x9b",
                                       {"..\0", 3},
                                       std::string(256, 'a')}) {
    EXPECT_FALSE(can_make<FileName>(text)) << text;
    for (const std::string& path : {text, "a/" + text, text + "/a"})
      EXPECT_FALSE(can_make<RelativePath>(path)) << path;
    EXPECT_TRUE(can_make<PlainName>(as_file_name(text))) << text;
  }
}

TEST(FileName, A_plain_one_is_one_word_in_a_shell_and_no_option) {
  for (const char* text : {"a b", "a;sh", "$(sh)", "--help", ".a"}) {
    EXPECT_FALSE(can_make<PlainName>(text)) << text;
    EXPECT_TRUE(can_make<PlainName>(as_file_name(text) + "-2")) << text;
  }
}

}  // namespace
}  // namespace hemiola
