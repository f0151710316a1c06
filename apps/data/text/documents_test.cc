#include "data/text/documents.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

class DocumentsTest : public testing::Test {
 protected:
  // Returns the training documents as "a a b|c|", or the error message without the folder.
  std::string read(const std::string& text, const std::string& vocab = "") try {
    set_ = {};
    data_.train = folder_.write("d", text);
    options_.vocab = vocab.empty() ? "" : folder_.write("v", vocab);
    read_documents(data_, options_, run_sequentially, set_);
    return as_text(set_.train);
  } catch (const Error& error) {
    std::string message = error.what();
    const std::string folder = folder_.path("");
    for (size_t at; (at = message.find(folder)) != message.npos;) message.erase(at, folder.size());
    return message;
  }

  std::string read_new(const std::string& text) {
    return as_text(read_documents(folder_.write("new", text), set_.vocabulary, run_sequentially));
  }

  std::string as_text(const Documents& documents) const {
    std::string text;
    for (size_t d = 0; d < documents.size(); ++d, text += '|') {
      const char* separator = "";
      for (const uint32_t w : documents[d])
        text.append(std::exchange(separator, " ")).append(set_.vocabulary.words.name(w));
    }
    return text;
  }

  test::TempFolder folder_;
  DataOptions data_;
  DocumentOptions options_;
  DocumentSet set_;
};

TEST_F(DocumentsTest, All_file_formats_give_the_same_documents) {
  for (const char* text :
       {"3\n3\n3\n1 1 2\n1 2 1\n3 3 1\n", "3\r\n3\r\n3\r\n1 1 2\r\n1\t2 1\r\n3 3 1",
        "+1 1:2 2:1\n-1\n-1 3:1 # last\n", "# from 0\n0:2.0 1:1\n\n2:1", "A a, x b.\n\nc"}) {
    EXPECT_EQ(read(text, "a\nb\nc\n"), "a a b|c|") << text;
    EXPECT_EQ(read_new(text), "a a b||c|") << text;
  }
}

TEST_F(DocumentsTest, Without_a_vocabulary_file_words_are_named_by_their_numbers) {
  EXPECT_EQ(read("1 3:2 7:1\n"), "3 3 7|");
  EXPECT_EQ(read_new("1 0:1 3:1 8:1\n"), "3|");
  EXPECT_EQ(read("1 0:2 7:1\n"), "0 0 7|");
  EXPECT_EQ(read_new("1 7:1\n"), "7|");
}

TEST_F(DocumentsTest, The_rarest_and_most_frequent_words_of_a_text_are_dropped) {
  options_ = {.min_count = 2, .drop_common = 1};
  EXPECT_EQ(read("the cat the dog\nthe end\ndog cat\n"), "cat dog|dog cat|");
  EXPECT_THROW(read_new("1 1:2\n"), Error);
  EXPECT_EQ(read("1 1:2\n"),
            "data.min_count and data.drop_common do not apply, because d fixes the vocabulary; "
            "remove both settings");
}

TEST_F(DocumentsTest, A_tenth_of_the_documents_is_held_out_unless_there_is_a_test_file) {
  std::string text;
  for (int d = 0; d < 80'000; ++d)
    text += "a" + std::to_string(d % 300) + " b" + std::to_string(d / 300) + "\n";
  read(text);
  EXPECT_NEAR(static_cast<double>(set_.test.size()), 8000, 400);
  EXPECT_EQ(set_.train.size() + set_.test.size(), 80'000U);
  data_.test = folder_.write("t", "a1 new b2\na1\n");
  read(text);
  EXPECT_EQ(set_.train.size(), 80'000U);
  EXPECT_EQ(as_text(set_.test), "a1 b2|");
}

TEST_F(DocumentsTest, Invalid_input_is_reported_with_its_file_and_line) {
  EXPECT_EQ(read("1\n2\n1\n1 3 1\n"), "d:4: expected a word from 1 to 2, found `1 3 1`");
  EXPECT_EQ(read("1\n2\n1\n1 2\n"), "d:4: expected `document word count`, found `1 2`");
  EXPECT_EQ(read("3\n2\n2\n2 1 1\n1 1 1\n"),
            "d:5: expected documents in order, here from 2 to 3, found `1 1 1`");
  EXPECT_EQ(read("1\n2\n3\n1 1 1\n1 2 1\n"), "d has 2 lines of counts, but its third line says 3");
  EXPECT_EQ(read("1 1:0.5\n"), "d:1: expected counts: 0, 1, 2 and so on, found `1 1:0.5`");
  EXPECT_EQ(read("1 1:1\n1 x\n"), "d:2: expected `label word:count ...`, found `1 x`");
  EXPECT_EQ(read("1:1e12\n"), "d:1: expected a document of at most 4194304 words, found `1:1e12`");
  EXPECT_EQ(read("9999999999:1\n"), "d:1: expected at most 67108864 words, found `9999999999:1`");
  EXPECT_EQ(read("1 3:1\n", "a\nb\n"), "v names 2 words, but d has 3");
  EXPECT_EQ(read("1 1:1\n", "a\na\n"), "v:2: expected a word that no other line has, found `a`");
  EXPECT_EQ(read("\n\n"), "there are no words in d");
  EXPECT_EQ(read("a b\n"), "no word of d is left; lower data.min_count or data.drop_common");
}

}  // namespace
}  // namespace hemiola
