#include <hemiola/hemiola.h>

#include <cstdio>

int main() {
  hemiola::Run run = hemiola::join({.output = {.quiet = true}});
  hemiola::Table digits = run.table("digits", {.rows = 10, .exactly_once = true});
  for (hemiola::Examples block : run.blocks(100'000, 1'000)) {
    for (size_t n : block) digits.push({n * n % 10}, {1});
  }
  run.once([&] { std::printf("%g squares end in 6\n", digits.pull({6})[0][0]); });
  run.finish();
}
