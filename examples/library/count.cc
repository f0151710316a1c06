#include <hemiola/hemiola.h>

#include <cstdio>

int main() {
  hemiola::run({.nodes = 4}, [](hemiola::Worker& w) {
    auto digits = w.table("digits", {.rows = 10, .exact = true});
    for (auto block : w.blocks(100'000, 1'000)) {
      for (size_t n : block) digits.push({n * n % 10}, {1});
    }
    w.once([&] { std::printf("%g squares end in 6\n", digits.pull({6})[0][0]); });
  });
}
