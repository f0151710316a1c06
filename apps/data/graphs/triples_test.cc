#include "data/graphs/triples.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <tuple>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

using test::error_of;
using test::TempFolder;

std::string fact(const TripleData& data, const Triples& set, size_t i) {
  std::string text(data.entities.name(set.head[i]));
  text.append(" ").append(data.relations.name(set.relation[i]));
  return text.append(" ").append(data.entities.name(set.tail[i]));
}

TEST(Triples, Ids_are_assigned_in_order_of_first_appearance_in_train_valid_and_test) {
  TempFolder folder;
  const TripleData data =
      read_triples(folder.write("train", "b\tlikes\ta\na\tlikes\tb\n"),
                   folder.write("valid", "c\tlikes\tb\n"), folder.write("test", "a\thates\td\n"));
  EXPECT_EQ(data.train, (Triples{{0, 1}, {0, 0}, {1, 0}}));
  EXPECT_EQ(data.valid, (Triples{{2}, {0}, {0}}));
  EXPECT_EQ(data.test, (Triples{{1}, {1}, {3}}));
  EXPECT_EQ(data.entities.name(0), "b");
  EXPECT_EQ(data.entities.size(), 4u);
  EXPECT_EQ(data.relations.size(), 2u);
  EXPECT_EQ(data.trained_entities, 2u);
  EXPECT_EQ(data.trained_relations, 1u);
}

TEST(Triples, Valid_and_test_may_be_absent) {
  TempFolder folder;
  const TripleData data = read_triples(folder.write("train", "a\tr\tb\n"), "", "");
  EXPECT_EQ(data.train.size(), 1u);
  EXPECT_EQ(data.valid.size() + data.test.size(), 0u);
}

TEST(Triples, A_name_may_contain_spaces_if_the_separator_is_a_tab) {
  TempFolder folder;
  const TripleData data =
      read_triples(folder.write("train", "New York\tlies in\tthe US\r\n\r\n\nx  y   z \n"), "", "");
  ASSERT_EQ(data.train.size(), 2u);
  EXPECT_EQ(data.entities.name(0), "New York");
  EXPECT_EQ(data.relations.name(0), "lies in");
  EXPECT_EQ(data.entities.name(1), "the US");
  EXPECT_EQ(fact(data, data.train, 1), "x y z");
}

TEST(Triples, Other_separators_and_column_orders_give_the_same_facts) {
  TempFolder folder;
  const auto facts = [&](const std::string& text, const TripleOptions& options = {}) {
    const TripleData data =
        read_triples(folder.write("t", text), "", "", run_sequentially, options);
    std::string all;
    for (size_t i = 0; i < data.train.size(); ++i) all += fact(data, data.train, i) + ";";
    return all;
  };
  const std::string two = "New York in the US;a r b;";
  EXPECT_EQ(facts("New York\tin\tthe US\na\tr\tb\n"), two);
  EXPECT_EQ(facts("New York,in,the US\na,r,b\n"), two);
  EXPECT_EQ(facts("weight;object;subject;predicate\n1;the US;New York;in\n2;b;a;r\n"), two);
  EXPECT_EQ(facts("w,x,y\n\"New York\",\"the US\",in\na,b,r\n", {.columns = {{"relation", {"y"}}}}),
            two);
  EXPECT_EQ(facts("New York,the US,in\na,b,r\n", {.columns = {{"relation", {"3"}}}}), two);
}

TEST(Triples, Malformed_lines_can_be_skipped_and_are_counted) {
  TempFolder folder;
  const std::string path = folder.write("t", "a\tr\tb\na\tr\t\nc\n");
  const TripleData data = read_triples(path, "", "", run_sequentially, {.skip_bad = true});
  EXPECT_EQ(data.train.size(), 1u);
  EXPECT_EQ(data.skipped.count, 2u);
  EXPECT_EQ(data.skipped.first, path + ":2: expected `head TAB relation TAB tail`, found `a r `");
}

TEST(Triples, Every_entity_stays_in_the_training_set_when_facts_are_held_out) {
  TempFolder folder;
  std::string text = "only\tonce\there\nx\tr\tx\n";
  for (int i = 0; i < 5000; ++i) {
    text += "e" + std::to_string(i % 70) + "\tr\te" + std::to_string(i % 71) + "\n";
  }
  TripleData data = read_triples(folder.write("t", text), "", "");
  const size_t all = data.train.size();
  hold_out(data, 0.5);
  EXPECT_NEAR(static_cast<double>(data.test.size()), 2500, 150);
  EXPECT_EQ(data.train.size() + data.test.size(), all);
  std::vector<bool> trained(data.entities.size());
  for (size_t i = 0; i < data.train.size(); ++i) {
    trained[data.train.head[i]] = trained[data.train.tail[i]] = true;
  }
  EXPECT_EQ(std::count(trained.begin(), trained.end(), true), data.entities.size());
}

TEST(Triples, A_byte_order_mark_is_not_part_of_the_first_name) {
  TempFolder folder;
  const TripleData data = read_triples(folder.write("train",
                                                    "\xEF\xBB\xBF"
                                                    "a\tr\tb"),
                                       "", "");
  EXPECT_EQ(data.entities.name(0), "a");
}

TEST(Triples, A_malformed_line_is_reported_with_its_file_and_line_number) {
  TempFolder folder;
  const std::string good = folder.write("good", "a\tr\tb\n");
  for (const char* line :
       {"a\tr", "a", "a b", "a\tr\tb\tc", "a b c d", "\tr\tb", "a\t\tb", "a\tr\t", "a\tr\tb\t"}) {
    const std::string path = folder.write("bad", std::string("a\tr\tb\n\n") + line + "\n");
    const std::string prefix = path + ":3: expected `head TAB relation TAB tail`, found `";
    EXPECT_TRUE(error_of([&] { read_triples(path, "", ""); }).starts_with(prefix)) << line;
    EXPECT_TRUE(error_of([&] { read_triples(good, path, ""); }).starts_with(prefix)) << line;
    EXPECT_TRUE(error_of([&] { read_triples(good, "", path); }).starts_with(prefix)) << line;
  }
}

TEST(Triples, A_file_without_triples_is_reported) {
  TempFolder folder;
  EXPECT_EQ(error_of([&] { read_triples(folder.write("e", ""), "", ""); }),
            folder.path("e") + " is empty");
  EXPECT_EQ(error_of([&] { read_triples(folder.write("e", "\n\n"), "", ""); }),
            folder.path("e") + " holds no triples");
  EXPECT_NE(error_of([&] { read_triples(folder.path("none"), "", ""); }).find("none"),
            std::string::npos);
}

// The text has many chunks, whose ids must be mapped to those of the whole file.
std::string many_lines(std::vector<std::tuple<uint32_t, uint32_t, uint32_t>>& facts) {
  Random random(3);
  std::string text;
  for (int i = 0; i < 150'000; ++i) {
    const auto h = static_cast<uint32_t>(random.below(40'000));
    const auto r = static_cast<uint32_t>(random.below(20));
    const auto t = static_cast<uint32_t>(random.below(40'000));
    facts.emplace_back(h, r, t);
    text += "entity_" + std::to_string(h) + "\trelation_" + std::to_string(r) + "\tentity_" +
            std::to_string(t) + "\n";
  }
  return text;
}

TEST(Triples, Threads_and_compression_do_not_change_the_result) {
  TempFolder folder;
  std::vector<std::tuple<uint32_t, uint32_t, uint32_t>> facts;
  const std::string text = many_lines(facts);
  const TripleData plain = read_triples(folder.write("a", text), "", "");
  ASSERT_EQ(plain.train.size(), facts.size());
  for (size_t i = 0; i < facts.size(); ++i) {
    const auto [h, r, t] = facts[i];
    ASSERT_EQ(fact(plain, plain.train, i), "entity_" + std::to_string(h) + " relation_" +
                                               std::to_string(r) + " entity_" + std::to_string(t));
  }
  for (const std::string& compressed : {test::gzip(text), test::zstd(text), test::bzip2(text)}) {
    const TripleData other = read_triples(folder.write("b", compressed), "", "", test::on_threads);
    ASSERT_EQ(other.train, plain.train);
    ASSERT_EQ(other.entities.size(), plain.entities.size());
    for (uint32_t id = 0; id < plain.entities.size(); id += 97) {
      ASSERT_EQ(other.entities.name(id), plain.entities.name(id));
    }
  }
}

TEST(Triples, An_error_in_a_late_chunk_has_its_line_number_in_the_whole_file) {
  TempFolder folder;
  std::vector<std::tuple<uint32_t, uint32_t, uint32_t>> facts;
  const std::string path = folder.write("a", many_lines(facts) + "only two\n");
  EXPECT_EQ(error_of([&] { read_triples(path, "", "", test::on_threads); }),
            path + ":150001: expected `head TAB relation TAB tail`, found `only two`" +
                std::string(kSkipBad));
}

TEST(Triples, The_public_data_sets_have_their_published_counts) {
  struct Known {
    const char* folder;
    uint32_t entities, trained, relations;
    size_t train, valid, test;
  };
  for (const Known& k : {Known{"fb15k-237", 14'541, 14'505, 237, 272'115, 17'535, 20'466},
                         Known{"wn18rr", 40'943, 40'559, 11, 86'835, 3'034, 3'134},
                         Known{"umls", 135, 135, 46, 5'216, 652, 661},
                         Known{"nations", 14, 14, 55, 1'592, 199, 201}}) {
    const std::string folder = test::shared_data(k.folder);
    if (folder.empty()) GTEST_SKIP() << "no shared data";
    const auto file = [&](const char* name) {
      for (const char* extension : {".txt", ".txt.zst", ".txt.gz", ".txt.bz2"}) {
        const std::string path = folder + "/" + name + extension;
        if (std::filesystem::exists(path)) return path;
      }
      return folder + "/" + name;
    };
    const TripleData data = read_triples(file("train"), file("valid"), file("test"));
    EXPECT_EQ(data.entities.size(), k.entities) << k.folder;
    EXPECT_EQ(data.trained_entities, k.trained) << k.folder;
    EXPECT_EQ(data.relations.size(), k.relations) << k.folder;
    EXPECT_EQ(data.train.size(), k.train) << k.folder;
    EXPECT_EQ(data.valid.size(), k.valid) << k.folder;
    EXPECT_EQ(data.test.size(), k.test) << k.folder;
  }
}

}  // namespace
}  // namespace hemiola
