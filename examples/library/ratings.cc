// Matrix factorisation: a rating is the product of a user's row and an item's.
#include "example.h"

constexpr size_t kLength = 64;
constexpr float kMean = 3.6f, kRate = 0.02f, kKeep = 1 - kRate * 0.05f;

int main(int argc, char** argv) try {
  if (argc < 2) throw hemiola::Error("usage: ratings FILE [sim] [key=value ...]");
  const Data data(argv[1]);
  const auto &train = data.train, &test = data.test;

  start(argv + 2, [&](hemiola::Worker& w) {
    auto users = w.table("users", {data.users, kLength, hemiola::normal(0.05)});
    auto items = w.table("items", {data.items, kLength, hemiola::normal(0.05)});
    double seen = 0;
    for ([[maybe_unused]] int epoch : w.epochs(20)) {
      // Together the workers have 10,000 ratings in hand, however many they are.
      for (auto block : w.blocks(train.size(), 10'000 / w.workers())) {
        auto p = users.edit(part(train.user, block)), q = items.edit(part(train.item, block));
        for (size_t i = 0; i < block.size(); ++i) {
          float *user = p[i].data(), *item = q[i].data();
          const float step = kRate * (train.stars[block[i]] - kMean - dot({user, kLength}, q[i]));
          for (size_t k = 0; k < kLength; ++k) {
            const float u = user[k], v = item[k];
            user[k] = kKeep * u + step * v;
            item[k] = kKeep * v + step * u;
          }
        }
        w.add(block.size());
        w.tick();
      }
      seen += w.total();
    }

    for (auto block : w.blocks(test.size(), 10'000)) {
      auto p = users.pull(part(test.user, block)), q = items.pull(part(test.item, block));
      for (size_t i = 0; i < block.size(); ++i) {
        w.add(std::pow(test.stars[block[i]] - kMean - dot(p[i], q[i]), 2));
      }
    }
    const double rmse = std::sqrt(w.total() / test.size());
    w.once([&] { std::printf("rmse %.4f after %.0f examples\n", rmse, seen); });
  });
} catch (const std::exception& error) {
  return complain(error);
}
