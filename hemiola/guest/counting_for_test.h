// Work whose right result is known: each example adds 1 to a row, in three epochs.
#pragma once

#include <gtest/gtest.h>

#include "hemiola/guest/run.h"

namespace hemiola {

struct Counting {
  static constexpr size_t kExamples = 400, kRows = 50;
  static constexpr int kEpochs = 3;

  void operator()(Worker& w) {
    const Table stamped = w.table("exact", {.rows = kRows, .exact = true});
    const Table other = w.table("plain", {.rows = kRows});
    double examples = 0;
    for (const int epoch : w.epochs(kEpochs)) {
      for (const Examples block : w.blocks(kExamples, 8)) {
        for (size_t i = 0; i < block.size(); i += 2) {
          const std::vector keys{block[i] / 4 % kRows, block[i + 1] / 4 % kRows};
          stamped.push(keys, {1, 1});
          other.push(keys, {1, 1});
          w.add(2);
          w.tick(2);
          if (after_tick) after_tick(w, epoch);
        }
      }
      examples += w.total();
    }
    w.once([&] { exact = stamped.values(), plain = other.values(), total = examples; });
  }

  void expect_exact() const {
    EXPECT_EQ(exact, std::vector<float>(kRows, kEpochs * kExamples / kRows));
    EXPECT_EQ(total, kEpochs * kExamples);
    for (const float count : plain) EXPECT_GE(count, kEpochs * kExamples / kRows);
  }

  std::function<void(Worker&, int epoch)> after_tick;
  std::vector<float> exact, plain;
  double total = 0;
};

inline void expect_error(const std::string& words, const std::function<void()>& action) {
  try {
    action();
    ADD_FAILURE() << "no error with: " << words;
  } catch (const Error& error) {
    EXPECT_NE(std::string(error.what()).find(words), std::string::npos) << error.what();
  }
}

}  // namespace hemiola
