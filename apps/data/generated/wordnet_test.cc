#include "data/generated/wordnet.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "data/generated/wordnet_for_test.h"

namespace hemiola {
namespace {

using test::SmallWordnet;
using test::TempFolder;

std::set<std::string> facts(const TripleData& data, const Triples& triples) {
  std::set<std::string> all;
  for (size_t i = 0; i < triples.size(); ++i) {
    std::string text(data.entities.name(triples.head[i]));
    text.append(" ").append(data.relations.name(triples.relation[i])).append(" ");
    all.insert(text.append(data.entities.name(triples.tail[i])));
  }
  return all;
}

TEST(Wordnet, Inverse_relations_are_dropped_and_symmetric_ones_keep_both_directions) {
  const SmallWordnet small;
  const Wordnet wordnet = read_wordnet({.folder = small.folder()});
  EXPECT_EQ(
      facts(wordnet.data, wordnet.data.train),
      (std::set<std::string>{"dog.n.02 hypernym animal.n.01", "rex.n.01 instance_hypernym dog.n.02",
                             "dog.n.02 derivationally_related_form dog.v.01",
                             "dog.v.01 derivationally_related_form dog.n.02",
                             "dog.v.01 verb_group follow.v.01"}));
  EXPECT_EQ(wordnet.data.train.size(), 5u);  // two words with the same pointer are one fact
  const uint32_t dog = wordnet.data.entities.find("dog.n.02");
  EXPECT_EQ(wordnet.descriptions[dog], "00000200-n\tDog, domestic dog\tit barks; \"a | dog\"");
}

TEST(Wordnet, The_best_connected_synsets_are_kept) {
  const SmallWordnet small;
  const Wordnet wordnet = read_wordnet({.folder = small.folder(), .synsets = 2});
  EXPECT_EQ(facts(wordnet.data, wordnet.data.train),
            (std::set<std::string>{"dog.n.02 derivationally_related_form dog.v.01",
                                   "dog.v.01 derivationally_related_form dog.n.02"}));
}

TEST(Wordnet, Files_that_were_written_are_read_back_the_same) {
  const SmallWordnet small;
  const Wordnet wordnet = read_wordnet({.folder = small.folder()});
  const TempFolder folder;
  write_wordnet(folder.path("a/b"), wordnet);
  const TripleData back = read_triples(folder.path("a/b/train.txt"), "", "");
  EXPECT_EQ(facts(back, back.train), facts(wordnet.data, wordnet.data.train));
  const std::string synsets = test::read_all(folder.path("a/b/synsets.tsv"));
  EXPECT_TRUE(synsets.starts_with("dog.n.02\t00000200-n\tDog, domestic dog\tit barks")) << synsets;
}

bool has_wordnet() { return std::filesystem::exists("/usr/share/wordnet/data.noun"); }

TEST(WordnetOfDebian, Held_out_facts_are_new_but_their_entities_occur_in_training) {
  if (!has_wordnet()) GTEST_SKIP() << "wordnet-base is not installed";
  const Wordnet wordnet = read_wordnet();
  const TripleData& data = wordnet.data;
  EXPECT_EQ(data.valid.size(), 3'034u);
  EXPECT_EQ(data.test.size(), 3'134u);
  EXPECT_EQ(data.entities.size(), data.trained_entities);
  EXPECT_EQ(data.relations.size(), data.trained_relations);
  const auto train = facts(data, data.train), valid = facts(data, data.valid);
  EXPECT_EQ(train.size(), data.train.size());
  for (const auto& fact : facts(data, data.test)) {
    ASSERT_FALSE(train.contains(fact) || valid.contains(fact)) << fact;
  }
  EXPECT_TRUE(train.contains("dog.n.01 hypernym canine.n.02") ||
              valid.contains("dog.n.01 hypernym canine.n.02") ||
              facts(data, data.test).contains("dog.n.01 hypernym canine.n.02"));
}

TEST(WordnetOfDebian, The_seed_determines_the_split) {
  if (!has_wordnet()) GTEST_SKIP() << "wordnet-base is not installed";
  const Wordnet a = read_wordnet({.seed = 7}), b = read_wordnet({.seed = 7});
  EXPECT_EQ(a.data.test, b.data.test);
  const Wordnet c = read_wordnet({.seed = 8});
  EXPECT_NE(facts(a.data, a.data.test), facts(c.data, c.data.test));
}

std::map<std::string, size_t> counts(const TripleData& data) {
  std::map<std::string, size_t> count;
  for (const Triples* set : {&data.train, &data.valid, &data.test}) {
    for (const uint32_t r : set->relation) {
      std::string name(data.relations.name(r));
      ++count[name.starts_with("_") ? name.substr(1) : name];
    }
  }
  return count;
}

// WN18RR's selection of synsets cannot be repeated from WordNet, so the graphs are only similar.
TEST(WordnetOfDebian, The_graph_has_about_the_entity_and_relation_counts_of_wn18rr) {
  const std::string folder = test::shared_data("wn18rr");
  if (!has_wordnet() || folder.empty()) GTEST_SKIP() << "wordnet-base or WN18RR is not here";
  const TripleData published =
      read_triples(folder + "/train.txt.zst", folder + "/valid.txt.zst", folder + "/test.txt.zst");
  const Wordnet wordnet = read_wordnet();
  EXPECT_NEAR(wordnet.data.entities.size(), published.entities.size(), 200);
  auto ours = counts(wordnet.data), theirs = counts(published);
  size_t our_sum = 0, their_sum = 0;
  for (const auto& [name, count] : theirs) their_sum += count, our_sum += ours[name];
  EXPECT_NEAR(static_cast<double>(our_sum) / static_cast<double>(their_sum), 1, 0.06);
  for (const auto& [name, count] : theirs) {
    std::printf("%-30s %6zu here, %6zu in WN18RR\n", name.c_str(), ours[name], count);
    if (name == "similar_to") continue;  // leads to satellites, which are left out
    const double tolerance = name == "also_see" ? 0.6 : 0.3;
    EXPECT_NEAR(static_cast<double>(ours[name]) / static_cast<double>(count), 1, tolerance) << name;
  }
}

}  // namespace
}  // namespace hemiola
