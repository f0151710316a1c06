// How fast are word vectors trained in one process, and how good are they?
//
//   word2vec_single_node                              speed on the first 15 MB of wiki100m
//   word2vec_single_node train SHARING EPOCHS THREADS [SUBSAMPLE]    quality on all of it
//   word2vec_single_node evaluate FILE                vectors of another program, as text
//
// SHARING is `own` or `window`.
// bench/peers/word2vec_peer.py runs gensim with the same settings.
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "bench/support/report.h"
#include "data/files/source.h"
#include "data/text/text.h"
#include "data/text/word_eval.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "models/word2vec/word2vec.h"

namespace hemiola::bench {
namespace {

constexpr const char* kWiki = "../shared/data/wiki100m/wiki100m.bz2";
constexpr const char* kQuestions = "../shared/data/word-eval/";

// Runs the tasks on two threads, because the benchmark is meant for machines with two cores.
void on_threads(size_t count, const std::function<void(size_t)>& task) {
  std::atomic<size_t> next{0};
  const auto work = [&] {
    for (size_t i; (i = next++) < count;) task(i);
  };
  std::jthread other(work);
  work();
}

// Writes the first `bytes` of the text, cut at a space, to a temporary file and returns its path.
std::string head_of_wiki(size_t bytes) {
  const std::string path = std::filesystem::temp_directory_path() / "hemiola_wiki_head.txt";
  std::string text(bytes, ' ');
  const auto source = open_source(kWiki);
  size_t size = 0;
  for (size_t got = 1; got > 0 && size < bytes; size += got) {
    got = source->read(text.data() + size, bytes - size);
  }
  text.resize(std::min(size, text.rfind(' ')));
  std::ofstream(path) << text;
  return path;
}

struct Dataset {
  Corpus corpus;
  Analogies analogies;
  std::vector<Similarities> similarities;

  explicit Dataset(const std::string& path) {
    const double start = wall_seconds(), cpu = cpu_seconds();
    read_text({&path, 1}, {}, on_threads, corpus);
    std::printf("%s: %zu words of %llu, %u distinct; read in %.2f s, %.2f CPU s\n", path.c_str(),
                corpus.tokens.size(), static_cast<unsigned long long>(corpus.words_read),
                corpus.words.size(), wall_seconds() - start, cpu_seconds() - cpu);
    const std::string folder = kQuestions;
    analogies = read_analogies(folder + "questions-words.txt", corpus.words);
    for (const char* name : {"EN-WS-353-ALL", "EN-SIMLEX-999", "EN-MEN-TR-3k"}) {
      similarities.push_back(read_similarities(folder + name + ".txt", corpus.words));
    }
  }

  Word2VecData data() const {
    Word2VecData data{corpus.tokens, corpus.sentence_ends, corpus.counts, {}};
    data.questions = {analogies.semantic, analogies.syntactic, {}};
    for (const Similarities& s : similarities) {
      data.questions.similarity.push_back({s.name, s.pairs, s.scores});
    }
    return data;
  }
};

// Returns the epoch's loss per word.
double train_epoch(const Word2VecTask& task, LocalTables& tables, uint32_t epoch, uint32_t threads,
                   bool by_pointer) {
  const size_t blocks = task.plan(threads).blocks.size();
  std::atomic<uint32_t> next{0};
  std::vector<LossSum> losses(threads);
  const auto work = [&](uint32_t t) {
    LocalParameters params(tables, task.samplers(), mix(11, epoch, t), by_pointer);
    for (uint32_t b; (b = next++) < blocks;) {
      const LossSum loss = task.train({b, epoch, {}}, params);
      losses[t].sum += loss.sum, losses[t].examples += loss.examples;
    }
  };
  std::vector<std::jthread> others;
  for (uint32_t t = 1; t < threads; ++t) others.emplace_back(work, t);
  work(0);
  others.clear();
  LossSum all;
  for (const LossSum& loss : losses) all.sum += loss.sum, all.examples += loss.examples;
  return all.sum / all.examples;
}

void print_metrics(const Word2VecTask& task, LocalTables& tables, const std::string& name) {
  LocalParameters params(tables);
  std::vector<double> sums(task.metric_sums());
  const double start = cpu_seconds();
  for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
  const double seconds = cpu_seconds() - start;
  for (const Metric& m : task.metrics(sums)) result(name + "_" + m.name, m.value, "share");
  result(name + "_evaluation", seconds, "cpu_s");
}

void measure_speed(const Dataset& dataset, Word2VecOptions::Sharing sharing, const char* name,
                   bool by_pointer) {
  Word2VecOptions options;
  options.sharing = sharing;
  options.epochs = 1;
  const Word2VecTask task(dataset.data(), options);
  double best = 0;
  for (int i = 0; i < 3; ++i) {
    LocalTables tables(task.tables(), false);
    const double start = cpu_seconds();
    const double loss = train_epoch(task, tables, 0, 1, by_pointer);
    const double seconds = cpu_seconds() - start;
    std::printf("%s: %.3f CPU s, loss %.4f\n", name, seconds, loss);
    best = std::max(best, static_cast<double>(dataset.corpus.words_read) / seconds);
  }
  result(std::string("word2vec_") + name, best / 1000, "k_words/s/core");
}

void measure_quality(const Dataset& dataset, const std::string& sharing, uint32_t epochs,
                     uint32_t threads, float subsample) {
  Word2VecOptions options;
  options.sharing =
      sharing == "window" ? Word2VecOptions::Sharing::window : Word2VecOptions::Sharing::own;
  options.epochs = epochs;
  options.workers = threads;
  options.subsample = subsample;
  const Word2VecTask task(dataset.data(), options);
  LocalTables tables(task.tables(), false);
  const double start = cpu_seconds();
  for (uint32_t e = 0; e < epochs; ++e) {
    const double loss = train_epoch(task, tables, e, threads, false);
    std::printf("epoch %u: loss %.4f, %.1f CPU s so far\n", e + 1, loss, cpu_seconds() - start);
    std::fflush(stdout);
  }
  const double seconds = cpu_seconds() - start;
  const std::string name = "word2vec_" + sharing;
  result(name + "_rate", 1e-3 * static_cast<double>(dataset.corpus.words_read) * epochs / seconds,
         "k_words/s/core");
  print_metrics(task, tables, name);
}

// The file has a line `words dim`, then lines `word value ...`.
void evaluate_file(const Dataset& dataset, const std::string& path) {
  std::ifstream file(path);
  size_t words = 0;
  Word2VecOptions options;
  file >> words >> options.dim;
  if (!file || options.dim == 0) throw Error(path + " is not a word2vec text file");
  const Word2VecTask task(dataset.data(), options);
  LocalTables tables(task.tables(), false);
  std::string word;
  for (size_t found = 0; file >> word;) {
    const uint32_t id = dataset.corpus.words.find(word);
    std::vector<float> row(options.dim);
    for (float& v : row) file >> v;
    if (id == Dictionary::kNone) continue;
    std::ranges::copy(row, tables.row(Word2VecTask::kInput, Key{id}).begin());
    if (++found == dataset.corpus.words.size()) break;
  }
  print_metrics(task, tables, "word2vec_file");
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using namespace hemiola::bench;
  using hemiola::Word2VecOptions;
  const std::vector<std::string> args(argv + 1, argv + argc);
  if (!std::filesystem::exists(kWiki)) {
    std::printf("no %s: nothing to measure\n", kWiki);
    return 0;
  }
  try {
    if (args.empty()) {
      const Dataset dataset(head_of_wiki(15'000'000));
      measure_speed(dataset, Word2VecOptions::Sharing::own, "own", false);
      measure_speed(dataset, Word2VecOptions::Sharing::own, "own_by_pointer", true);
      measure_speed(dataset, Word2VecOptions::Sharing::window, "window", false);
    } else if (args[0] == "train" && (args.size() == 4 || args.size() == 5) &&
               (args[1] == "own" || args[1] == "window")) {
      measure_quality(Dataset(kWiki), args[1], static_cast<uint32_t>(std::stoul(args[2])),
                      static_cast<uint32_t>(std::stoul(args[3])),
                      args.size() > 4 ? std::stof(args[4]) : 1e-4f);
    } else if (args[0] == "evaluate" && args.size() == 2) {
      evaluate_file(Dataset(kWiki), args[1]);
    } else {
      std::printf("usage: see the top of bench/models/word2vec_single_node.cc\n");
      return 2;
    }
  } catch (const hemiola::Error& error) {
    std::printf("%s\n", error.what());
    return 1;
  }
}
