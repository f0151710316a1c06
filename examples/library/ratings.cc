// Matrix factorisation by SGD, on a file with lines "user item stars" and numbers as ids.
//   hemiola run -n 4 ./ratings FILE [EPOCHS]
#include <hemiola/hemiola.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>

constexpr int kDim = 64;
constexpr float kMean = 3.6f, kRate = 0.02f, kDecay = 1 - kRate * 0.05f;

struct Rating {
  uint32_t user, item;  // positions in their partitions
  float stars;
};

// The ratings, in one block for each pair of a partition of users and a partition of items.
struct Data {
  std::vector<std::vector<Rating>> train, test;
  uint32_t users = 0, items = 0;
};

std::string read_text(const std::string& path) {
  std::error_code error;
  const size_t size = std::filesystem::file_size(path, error);
  std::string text(error ? 0 : size, '\0');
  if (!error && std::ifstream(path).read(text.data(), text.size())) return text;
  throw hemiola::Error("cannot read the file " + path);
}

Data parse_ratings(std::string_view text, uint32_t height, uint32_t width) {
  Data data;
  data.train.resize(height * width), data.test.resize(height * width);
  for (size_t line = 1; !text.empty(); ++line) {
    const char *at = text.data(), *end = at + std::min(text.find('\n'), text.size());
    text.remove_prefix(std::min<size_t>(end - at + 1, text.size()));
    const auto parse = [&](auto value) {
      const auto [next, error] = std::from_chars(at, end, value);
      at = std::min(next + 1, end);
      if (error == std::errc()) return value;
      throw hemiola::Error("line " + std::to_string(line) + " must start with three numbers");
    };
    const uint32_t user = parse(0U), item = parse(0U);
    auto& blocks = line % 10 == 0 ? data.test : data.train;
    auto& block = blocks[user % height * width + item % width];
    block.push_back({user / height, item / width, parse(0.0f)});
    data.users = std::max(data.users, user + 1), data.items = std::max(data.items, item + 1);
  }
  hemiola::Random random(1);
  for (auto& block : data.train) hemiola::shuffle(block, random);
  return data;
}

// Returns the squared error of the prediction, and takes a step of SGD if `learns`.
float visit(float* __restrict user, float* __restrict item, float stars, bool learns) {
  float error = stars - kMean;
  for (int k = 0; k < kDim; ++k) error -= user[k] * item[k];
  if (!learns) return error * error;
  for (int k = 0; k < kDim; ++k) {
    const float u = user[k], v = item[k];
    user[k] = kDecay * u + kRate * error * v;
    item[k] = kDecay * v + kRate * error * u;
  }
  return error * error;
}

int main(int argc, char** argv) try {
  if (argc < 2) throw hemiola::Error("usage: ratings FILE [EPOCHS]");
  hemiola::Run run = hemiola::join({.scheme = "rotate"});
  // With several partitions for each worker, it can train on one while the next is on its way.
  const uint32_t height = 2 * std::max(run.workers(), 4), width = height * 3 / 2 + 1;
  const Data data = parse_ratings(read_text(argv[1]), height, width);
  const hemiola::Init init = hemiola::uniform(-0.1, 0.1);
  auto users =
      run.table("users", {.rows = data.users, .dim = kDim, .init = init, .partitions = height});
  auto items =
      run.table("items", {.rows = data.items, .dim = kDim, .init = init, .partitions = width});

  const auto mean_squared_error = [&](const std::vector<std::vector<Rating>>& blocks, bool learns) {
    std::vector<uint32_t> sizes;
    for (const auto& block : blocks) sizes.push_back(block.size());
    const auto totals = run.for_each_block(run.grid(users, items, sizes), [&](auto& block) {
      const hemiola::PartitionRows p = block.partition(users), q = block.partition(items);
      double sum = 0;
      for (Rating r : blocks[block.index()]) sum += visit(p[r.user], q[r.item], r.stars, learns);
      run.add(sum);
      run.step();
    });
    return totals[0] / totals.examples;
  };
  for ([[maybe_unused]] int epoch : run.epochs(argc > 2 ? std::atoi(argv[2]) : 20)) {
    run.log({{"loss", mean_squared_error(data.train, true)}});
  }
  run.log({{"rmse", std::sqrt(mean_squared_error(data.test, false))}});
  run.finish();
} catch (const hemiola::Error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return hemiola::exit_code(error.code());
}
