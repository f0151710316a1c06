// One simulated run of staleness.py: LDA by collapsed Gibbs sampling on a table of counts. Workers
// keep their documents, advance their clock after each tenth of them, and meet at no barrier.
//
//   ssp_lda DOCWORD_FILE NODES SCHEME MBIT SEED TARGET SECONDS [prefetch]
//
// It stops at the log-likelihood TARGET or after SECONDS, and prints a JSON list of points
// [seconds, passes over the data, log-likelihood per token].
//
// A barrier for evaluation would itself bound the staleness. All simulated workers are in one
// process, so they also keep the true counts outside the table. The end of a run compares the two.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <map>
#include <numeric>
#include <string>
#include <vector>

#include "hemiola/hemiola.h"

namespace hemiola::bench {
namespace {

constexpr size_t kTopics = 100, kClocksPerPass = 10;
constexpr float kAlpha = 0.1F, kBeta = 0.01F;
constexpr double kSecondsPerToken = 1e-6;

using Counts = std::array<float, kTopics>;

// The documents of one worker and clock.
struct Batch {
  struct Token {
    size_t document, row, topic;  // `row` is an index into `keys`
  };
  std::vector<uint64_t> keys = {0};  // words count from 1, and row 0 has their totals
  std::vector<Token> tokens;
};

// The corpus with its current topics, and the true counts.
struct Corpus {
  std::vector<Batch> batches;
  std::vector<Counts> by_word, by_document;

  float beta_sum() const { return kBeta * static_cast<float>(by_word.size() - 1); }

  void count(const Batch& batch, const Batch::Token& token, float change) {
    by_word[0][token.topic] += change;
    by_word[batch.keys[token.row]][token.topic] += change;
    by_document[token.document][token.topic] += change;
  }

  // log p(words, topics) per token (Griffiths and Steyvers, 2004).
  double log_likelihood() const {
    const auto term = [](double n, double prior) {
      return n == 0 ? 0 : std::lgamma(n + prior) - std::lgamma(prior);
    };
    const auto total = [](const Counts& row) { return std::reduce(row.begin(), row.end()); };
    double sum = 0;
    for (const float n : by_word[0]) sum -= term(n, beta_sum());
    for (const Counts& word : std::span(by_word).subspan(1)) {
      for (const float n : word) sum += term(n, kBeta);
    }
    for (const Counts& document : by_document) {
      sum -= term(total(document), kTopics * kAlpha);
      for (const float n : document) sum += term(n, kAlpha);
    }
    return sum / total(by_word[0]);
  }
};

Corpus read_corpus(const std::string& path, size_t batches, Random& random) {
  std::ifstream file(path);
  size_t documents = 0, words = 0, entries = 0;
  if (!(file >> documents >> words >> entries)) throw Error("cannot read " + path);
  Corpus corpus{std::vector<Batch>(batches), std::vector<Counts>(words + 1),
                std::vector<Counts>(documents + 1)};
  std::vector<std::map<size_t, size_t>> rows(batches);
  for (size_t document = 0, word = 0, uses = 0; file >> document >> word >> uses;) {
    if (document > documents || word == 0 || word > words) throw Error(path + " has a wrong id");
    Batch& batch = corpus.batches[document % batches];
    const auto [row, is_new] = rows[document % batches].emplace(word, batch.keys.size());
    if (is_new) batch.keys.push_back(word);
    for (; uses > 0; --uses) {
      batch.tokens.push_back({document, row->second, random.below(kTopics)});
      corpus.count(batch, batch.tokens.back(), 1);
    }
  }
  return corpus;
}

void push_changed(const Table& table, std::span<const uint64_t> keys,
                  std::span<const Counts> changes) {
  std::vector<uint64_t> changed;
  std::vector<float> values;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (changes[i] == Counts{}) continue;
    changed.push_back(keys[i]);
    values.insert(values.end(), changes[i].begin(), changes[i].end());
  }
  table.push(changed, values);
}

void resample(Corpus& corpus, Batch& batch, const Table& table, Random& random) {
  const Pulled seen = table.pull(batch.keys);
  std::vector<Counts> changes(batch.keys.size());
  for (Batch::Token& token : batch.tokens) {
    const auto count = [&](float change) {
      changes[0][token.topic] += change;
      changes[token.row][token.topic] += change;
      corpus.count(batch, token, change);
    };
    count(-1);
    Counts weights = corpus.by_document[token.document];
    const auto word = seen[token.row], totals = seen[0];
    for (size_t k = 0; k < kTopics; ++k) {
      weights[k] = (weights[k] + kAlpha) * (word[k] + changes[token.row][k] + kBeta) /
                   (totals[k] + changes[0][k] + corpus.beta_sum());
    }
    std::partial_sum(weights.begin(), weights.end(), weights.begin());
    const double drawn = random.uniform() * weights.back();
    token.topic = static_cast<size_t>(
        std::count_if(weights.begin(), weights.end() - 1, [&](float sum) { return sum <= drawn; }));
    count(1);
  }
  push_changed(table, batch.keys, changes);
}

// Prints a point whenever the workers together have made another pass.
class Monitor {
 public:
  Monitor(double target, double time_limit) : target_(target), time_limit_(time_limit) {}

  void on_clock(const Corpus& corpus, double seconds) {
    if (is_done_ || ++clocks_ % corpus.batches.size() != 0) return;
    const size_t passes = clocks_ / corpus.batches.size();
    const double value = corpus.log_likelihood();
    is_done_ = value >= target_ || seconds >= time_limit_;
    std::printf("%s[%f, %zu, %.17g]%s\n", passes == 1 ? "[" : "", seconds, passes, value,
                is_done_ ? "]" : ",");
  }
  bool is_done() const { return is_done_; }

 private:
  const double target_, time_limit_;
  size_t clocks_ = 0;
  bool is_done_ = false;
};

void train(Run& run, Corpus& corpus, Monitor& monitor, Random& random, bool prefetches) {
  const Table table = run.table("counts", {.rows = corpus.by_word.size(), .dim = kTopics});
  std::vector<uint64_t> keys(corpus.by_word.size());
  std::iota(keys.begin(), keys.end(), 0);
  if (run.id() == 0) push_changed(table, keys, corpus.by_word);
  run.barrier();
  const double begin = run.now();
  const auto batches = std::span(corpus.batches).subspan(run.id() * kClocksPerPass);
  for (size_t clock = 0; !monitor.is_done(); ++clock) {
    Batch& batch = batches[clock % kClocksPerPass];
    resample(corpus, batch, table, random);
    if (prefetches) table.prefetch(batches[(clock + 1) % kClocksPerPass].keys);
    run.step(batch.tokens.size());
    monitor.on_clock(corpus, run.now() - begin);
  }
  run.barrier();
  const Pulled rows = table.pull(keys);
  for (const uint64_t key : keys) {
    if (!std::ranges::equal(rows[key], corpus.by_word[key])) throw Error("an update was lost");
  }
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) try {
  using namespace hemiola;
  if (argc != 8 && argc != 9)
    throw Error("the arguments are DOCWORD_FILE NODES SCHEME MBIT SEED TARGET SECONDS [prefetch]");
  const int nodes = std::stoi(argv[2]);
  const uint64_t seed = std::stoul(argv[5]);
  Random random(seed);
  bench::Corpus corpus = bench::read_corpus(argv[1], nodes * bench::kClocksPerPass, random);
  const Config config{.nodes = nodes,
                      .scheme = argv[3],
                      .seed = seed,
                      .settings = {"sync.placement=static", "sync.copies=1"},
                      .writes_files = false,
                      .output = {.quiet = true},
                      .simulation = {.ns_per_example = 1e9 * bench::kSecondsPerToken,
                                     .latency = 200e-6,
                                     .bytes_per_second = std::stod(argv[4]) * 1e6 / 8,
                                     .spread = 0.2,
                                     .tolerates_silence = true}};
  bench::Monitor monitor(std::stod(argv[6]), std::stod(argv[7]));
  simulate(config, [&](Run& run) { bench::train(run, corpus, monitor, random, argc == 9); });
} catch (const std::exception& error) {
  std::fprintf(stderr, "ssp_lda: %s\n", error.what());
  return 1;
}
