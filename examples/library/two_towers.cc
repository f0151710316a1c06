// A recommender with two towers. A user's vector is one row of a table. An item's vector is its own
// row plus the rows of its genres. The loss, Bayesian personalised ranking (BPR), ranks an item
// that a user has rated above an item drawn at random.
#include <map>
#include <sstream>

#include "example.h"

constexpr size_t kDim = 32;
constexpr float kRate = 0.05f, kGenreRate = 0.002f, kL2 = 0.01f;

int main(int argc, char** argv) try {
  if (argc < 3) throw hemiola::Error("usage: two_towers RATINGS MOVIES [sim] [key=value ...]");
  const Data data(argv[1]);
  // Each line of the movies file has the form "1::Toy Story (1995)::Animation|Comedy".
  std::vector<std::vector<size_t>> genres_of(data.items);
  std::map<std::string, size_t> genre_ids;
  std::ifstream movies = open_file(argv[2]);
  for (std::string line, genre; std::getline(movies, line);) {
    std::istringstream words(line.substr(line.rfind(':') + 1));
    for (size_t item = std::stoul(line); item < data.items && std::getline(words, genre, '|');) {
      genres_of[item].push_back(genre_ids.emplace(genre, genre_ids.size()).first->second);
    }
  }

  start(argv + 3, [&](hemiola::Run& run) {
    auto users = run.table("users", {data.users, kDim, hemiola::normal(0.1)});
    auto items = run.table("items", {data.items, kDim, hemiola::normal(0.1)});
    auto genres = run.table("genres", {genre_ids.size(), kDim});

    // Returns the share of pairs that the model ranks in the right order.
    const auto pass = [&](const Data::Ratings& set, int epoch, bool learns) {
      for (auto block : run.blocks(set.size(), 10'000 / run.planned_workers())) {
        hemiola::Random random(hemiola::mix(epoch, block[0]));
        std::vector<size_t> pairs;
        for (size_t e : block) pairs.insert(pairs.end(), {set.item[e], random.below(data.items)});
        auto p = users.edit(part(set.user, block)), q = items.edit(pairs);
        auto g = genres.edit(std::views::iota(size_t{0}, genre_ids.size()));
        for (size_t i = 0; i < block.size(); ++i) {
          // Calls use(row, sign, learning rate) for the rows of both items and their genres. The
          // sign is +1 for the rated item and -1 for the random one.
          const auto each_row = [&](auto use) {
            for (size_t j : {2 * i, 2 * i + 1}) {
              use(q[j], j % 2 ? -1.0f : 1.0f, kRate);
              for (size_t genre : genres_of[pairs[j]]) use(g[genre], j % 2 ? -1 : 1, kGenreRate);
            }
          };
          // `gap` is the vector of the rated item minus that of the random one.
          float gap[kDim] = {}, *user = p[i].data();
          each_row([&](auto row, float sign, float) {
            for (size_t k = 0; k < kDim; ++k) gap[k] += sign * row[k];
          });
          const float wrong = 1 / (1 + std::exp(dot(gap, p[i])));  // P(wrong order)
          run.add(wrong < 0.5f);
          if (!learns) continue;
          each_row([&](auto x, float sign, float rate) {
            for (size_t k = 0; k < kDim; ++k) x[k] += rate * (sign * wrong * user[k] - kL2 * x[k]);
          });
          for (size_t k = 0; k < kDim; ++k) user[k] += kRate * (wrong * gap[k] - kL2 * user[k]);
        }
      }
      return run.totals()[0] / run.totals().examples;
    };

    for (int epoch : run.epochs(8)) run.log({{"train_auc", pass(data.train, epoch, true)}});
    run.log({{"auc", pass(data.test, -1, false)}});
  });
} catch (const std::exception& error) {
  return complain(error);
}
