#include "cli/data_sets.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "data/files/thread_runner.h"
#include "data/generated/fashion_mnist.h"
#include "data/generated/synthetic.h"
#include "data/generated/wordnet.h"
#include "data/generated/write.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/nearest.h"

namespace hemiola {
namespace {

std::string make_wordnet(const std::string& folder, const DataSetOptions& requested) {
  WordnetOptions options;
  options.seed = requested.seed;
  const Wordnet wordnet = read_wordnet(options);
  write_wordnet(folder, wordnet);
  const TripleData& data = wordnet.data;
  return fmt::format(
      "{1} triples to train on, {2} to validate, {3} to test; {4} entities, {5} relations\n"
      "{0}/train.txt, valid.txt, test.txt: triples\n"
      "{0}/synsets.tsv: descriptions of the entities\n",
      folder, data.train.size(), data.valid.size(), data.test.size(), data.entities.size(),
      data.relations.size());
}

std::string make_fashion_mnist(const std::string& folder, const DataSetOptions&) {
  const FashionMnist data = read_fashion_mnist();
  write_fashion_mnist(folder, data);
  return fmt::format(
      "{1} images to train on, {2} to test; {3} classes\n"
      "{0}/train-images-idx3-ubyte, t10k-images-idx3-ubyte: images\n"
      "{0}/train-labels-idx1-ubyte, t10k-labels-idx1-ubyte: their labels\n",
      folder, data.train.size(), data.test.size(), data.train.classes);
}

// Generates the examples in parts, so that memory does not limit their number. `make(first, rows)`
// returns the training rows and the test rows of one part.
template <class Make>
std::string write_parts(const std::string& folder, double examples, const Make& make) {
  constexpr uint64_t kExamplesPerPart = 128 * 8192;
  if (!(examples >= 100 && examples <= 1e12)) {
    throw Error("--examples must be a number from 100 to 1e12");
  }
  std::filesystem::create_directories(folder);
  TextFile train(folder + "/train.txt"), test(folder + "/test.txt");
  const auto rows = static_cast<uint64_t>(examples);
  for (uint64_t first = 0; first < rows; first += kExamplesPerPart) {
    const auto generated = make(first, std::min(kExamplesPerPart, rows - first));
    train.add(generated.first);
    test.add(generated.second);
  }
  train.commit();
  test.commit();
  return fmt::format("{} examples in {}/train.txt and test.txt\n", rows, folder);
}

std::string make_rating_files(const std::string& folder, const DataSetOptions& o) {
  const Runner run = thread_runner(std::thread::hardware_concurrency());
  SyntheticRatings settings{.seed = o.seed};
  settings.users = static_cast<uint32_t>(std::clamp(o.examples / 100, 100.0, 1e7));
  settings.items = settings.users / 4;
  return write_parts(folder, o.examples, [&](uint64_t first, uint64_t rows) {
    settings.first = first, settings.ratings = rows;
    RatingsSplit split = make_ratings(settings, run).split;
    return std::pair(std::move(split.train), std::move(split.test));
  });
}

std::string make_click_files(const std::string& folder, const DataSetOptions& o) {
  const Runner run = thread_runner(std::thread::hardware_concurrency());
  SyntheticClicks settings{.seed = o.seed};
  return write_parts(folder, o.examples, [&](uint64_t first, uint64_t rows) {
    settings.first = first, settings.rows = rows;
    GeneratedExamples generated = make_clicks(settings, run);
    return std::pair(std::move(generated.train), std::move(generated.test));
  });
}

struct DataSet {
  std::string_view name;
  std::string_view description;
  std::string (*make)(const std::string& folder, const DataSetOptions& options);
};

constexpr std::array<DataSet, 4> kDataSets = {
    {{"wordnet", "knowledge graph of English words, from Debian's package wordnet-base",
      make_wordnet},
     {"fashion-mnist", "images of clothes, from Debian's package dataset-fashion-mnist",
      make_fashion_mnist},
     {"ratings", "synthetic ratings from a known model; --examples sets their number",
      make_rating_files},
     {"clicks", "synthetic clicks on advertisements with 39 features; --examples sets their number",
      make_click_files}}};

}  // namespace

std::string data_sets_help() {
  std::string text;
  for (const DataSet& set : kDataSets) {
    text.append("  ").append(set.name).append("  ").append(set.description).append("\n");
  }
  return text;
}

std::string make_data_set(const DataSetOptions& options) {
  const std::string& name = options.name;
  std::vector<std::string_view> known;
  for (const DataSet& set : kDataSets) {
    if (set.name == name) {
      return set.make(options.out.empty() ? "runs/" + name : options.out, options);
    }
    known.push_back(set.name);
  }
  const auto near = nearest_name(name, known);
  throw Error("unknown data set `" + name + "`" +
              (near ? ": did you mean `" + *near + "`?" : "; `hemiola data` lists them"));
}

}  // namespace hemiola
