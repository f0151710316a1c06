#include "data/generated/wordnet.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "data/generated/wordnet_files.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola {
namespace {

struct Relation {
  std::string_view symbol;
  std::string_view name;  // as in WN18RR, without its leading underscore
  bool symmetric = false;
};

constexpr std::array<Relation, 10> kRelations = {{{"@", "hypernym"},
                                                  {"@i", "instance_hypernym"},
                                                  {"%m", "member_meronym"},
                                                  {"%p", "has_part"},
                                                  {";c", "synset_domain_topic_of"},
                                                  {"-r", "member_of_domain_region"},
                                                  {"-u", "member_of_domain_usage"},
                                                  {"+", "derivationally_related_form", true},
                                                  {"^", "also_see", true},
                                                  {"$", "verb_group", true}}};

struct Fact {
  uint32_t head, relation, tail;  // indices into the synsets and into kRelations

  auto operator<=>(const Fact&) const = default;
};

// The facts are distinct, and sorted by head, relation and tail.
std::vector<Fact> facts_of(const WordnetFiles& files) {
  std::vector<Fact> facts;
  for (const WordnetPointer& p : files.pointers) {
    if (files.synsets[p.from].type == 's' || files.synsets[p.to].type == 's') continue;
    const std::string_view symbol(p.symbol.data(), p.symbol[1] == 0 ? 1 : 2);
    const auto* relation = std::find_if(kRelations.begin(), kRelations.end(),
                                        [&](const Relation& r) { return r.symbol == symbol; });
    if (relation == kRelations.end()) continue;
    facts.push_back({p.from, static_cast<uint32_t>(relation - kRelations.begin()), p.to});
  }
  std::sort(facts.begin(), facts.end());
  facts.erase(std::unique(facts.begin(), facts.end()), facts.end());
  return facts;
}

// How many facts each synset is in; both directions of a symmetric fact count as one.
std::vector<uint32_t> connections(const std::vector<Fact>& facts, size_t synsets) {
  std::vector<Fact> distinct = facts;
  for (Fact& f : distinct) {
    if (kRelations[f.relation].symmetric && f.head > f.tail) std::swap(f.head, f.tail);
  }
  std::sort(distinct.begin(), distinct.end());
  distinct.erase(std::unique(distinct.begin(), distinct.end()), distinct.end());
  std::vector<uint32_t> count(synsets);
  for (const Fact& f : distinct) ++count[f.head], ++count[f.tail];
  return count;
}

std::vector<bool> best_connected(const std::vector<uint32_t>& connections, uint32_t max_synsets,
                                 uint64_t seed) {
  std::vector<std::tuple<uint32_t, uint64_t, uint32_t>> order;  // better ones are larger
  for (uint32_t s = 0; s < connections.size(); ++s) {
    if (connections[s] > 0) order.emplace_back(connections[s], mix(seed, s), s);
  }
  std::sort(order.begin(), order.end(), std::greater<>());
  order.resize(std::min<size_t>(order.size(), max_synsets));
  std::vector<bool> kept(connections.size());
  for (const auto& [count, tie, synset] : order) kept[synset] = true;
  return kept;
}

enum class Set : uint8_t { train, valid, test };

// A fact may be held out only if its synsets and its relation have other facts in the training set.
std::vector<Set> split(const std::vector<Fact>& facts, size_t synsets, uint32_t valid,
                       uint32_t test, uint64_t seed) {
  std::vector<uint32_t> entity_uses(synsets), relation_uses(kRelations.size());
  for (const Fact& f : facts)
    ++entity_uses[f.head], ++entity_uses[f.tail], ++relation_uses[f.relation];
  std::vector<uint32_t> order(facts.size());
  for (uint32_t i = 0; i < order.size(); ++i) order[i] = i;
  Random random(mix(seed, 0x73706c69));
  shuffle(order, random);
  const size_t tenth = facts.size() / 10;
  size_t wanted_test = std::min<size_t>(test, tenth);
  size_t wanted_valid = std::min<size_t>(valid, tenth);
  std::vector<Set> sets(facts.size(), Set::train);
  for (const uint32_t i : order) {
    if (wanted_test + wanted_valid == 0) break;
    const Fact& f = facts[i];
    const uint32_t own_uses = f.head == f.tail ? 2 : 1;
    if (entity_uses[f.head] <= own_uses || entity_uses[f.tail] <= own_uses ||
        relation_uses[f.relation] <= 1)
      continue;
    --entity_uses[f.head], --entity_uses[f.tail], --relation_uses[f.relation];
    sets[i] = wanted_test > 0 ? Set::test : Set::valid;
    --(wanted_test > 0 ? wanted_test : wanted_valid);
  }
  return sets;
}

std::string synset_name(const WordnetSynset& s) {
  if (s.meaning > 0) return fmt::format("{}.{}.{:02}", s.word, s.type, s.meaning);
  return fmt::format("{}.{}.{:08}", s.word, s.type, s.offset);
}

std::string synset_description(const WordnetSynset& s) {
  return fmt::format("{:08}-{}\t{}\t{}", s.offset, s.file(), s.words, s.gloss);
}

// Numbers synsets and relations by first appearance.
class Numbering {
 public:
  Numbering(const WordnetFiles& files, Wordnet& into)
      : files_(files), into_(into), entity_(files.synsets.size(), Dictionary::kNone) {}

  void add(const Fact& f, Triples& to) {
    const uint32_t head = entity(f.head);
    const uint32_t relation = into_.data.relations.add(kRelations[f.relation].name);
    to.add(head, relation, entity(f.tail));
  }

 private:
  uint32_t entity(uint32_t synset) {
    uint32_t& id = entity_[synset];
    if (id != Dictionary::kNone) return id;
    const WordnetSynset& s = files_.synsets[synset];
    const std::string name = synset_name(s);
    id = into_.data.entities.add(name);
    if (id != into_.descriptions.size()) throw Error("two synsets of WordNet are called " + name);
    into_.descriptions.push_back(synset_description(s));
    return id;
  }

  const WordnetFiles& files_;
  Wordnet& into_;
  std::vector<uint32_t> entity_;  // by synset
};

void write_triples(const std::string& path, const TripleData& names, const Triples& triples) {
  std::string text;
  for (size_t i = 0; i < triples.size(); ++i) {
    text.append(names.entities.name(triples.head[i])).append("\t");
    text.append(names.relations.name(triples.relation[i])).append("\t");
    text.append(names.entities.name(triples.tail[i])).append("\n");
  }
  publish_file(path, text);
}

}  // namespace

Wordnet read_wordnet(const WordnetOptions& options) {
  const WordnetFiles files = read_wordnet_files(options.folder);
  std::vector<Fact> facts = facts_of(files);
  const size_t synsets = files.synsets.size();
  const auto kept = best_connected(connections(facts, synsets), options.synsets, options.seed);
  std::erase_if(facts, [&](const Fact& f) { return !kept[f.head] || !kept[f.tail]; });
  if (facts.empty()) throw Error(options.folder + " holds no relations between synsets");
  const auto sets = split(facts, synsets, options.valid, options.test, options.seed);
  Wordnet wordnet;
  Numbering numbering(files, wordnet);
  TripleData& data = wordnet.data;
  for (const auto& [set, into] :
       {std::pair(Set::train, &data.train), {Set::valid, &data.valid}, {Set::test, &data.test}}) {
    for (size_t i = 0; i < facts.size(); ++i) {
      if (sets[i] == set) numbering.add(facts[i], *into);
    }
    if (set != Set::train) continue;
    data.trained_entities = data.entities.size();
    data.trained_relations = data.relations.size();
  }
  return wordnet;
}

void write_wordnet(const std::string& folder, const Wordnet& wordnet) {
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error) throw Error("cannot make the folder " + folder + ": " + error.message());
  const TripleData& data = wordnet.data;
  write_triples(folder + "/train.txt", data, data.train);
  write_triples(folder + "/valid.txt", data, data.valid);
  write_triples(folder + "/test.txt", data, data.test);
  std::string synsets;
  for (uint32_t id = 0; id < data.entities.size(); ++id) {
    synsets.append(data.entities.name(id))
        .append("\t")
        .append(wordnet.descriptions[id])
        .append("\n");
  }
  publish_file(folder + "/synsets.tsv", synsets);
}

}  // namespace hemiola
