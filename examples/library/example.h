// Code that the example programs two_towers.cc and dense.cc share: the parsing of their
// command-line arguments, and a reader for files of users' ratings of items.
#pragma once

#include <hemiola/hemiola.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <utility>

// Runs a training job that calls `work` in every worker. The arguments from `first` on are settings
// such as cluster.workers=2. The argument `sim` runs the job on a simulated cluster, where
// `kill=0.5` kills node 1 after half a second of simulated time.
inline void start(char** first, const std::function<void(hemiola::Run&)>& work) {
  hemiola::Config config;
  bool simulated = false;
  for (; *first; ++first) {
    const std::string word = *first;
    if (word == "sim") {
      simulated = true;
    } else if (word.starts_with("kill=")) {
      config.simulation.kills.push_back({.node = 1, .at = std::stod(word.substr(5))});
    } else {
      config.settings.push_back(word);
    }
  }
  if (!simulated && !config.simulation.kills.empty()) {
    throw hemiola::Error("kill= works only in a simulation; add the argument sim");
  }
  simulated ? hemiola::simulate(config, work) : hemiola::run(config, work);
}

// Prints the error, and returns the exit code for it.
inline int complain(const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return hemiola::exit_code(hemiola::code_of(error));
}

inline std::ifstream open_file(const char* path) {
  std::ifstream file(path);
  if (!file) throw hemiola::Error(std::string("cannot read ") + path);
  return file;
}

inline float dot(std::span<const float> x, std::span<const float> y) {
  float sum = 0;
  for (size_t k = 0; k < x.size(); ++k) sum += x[k] * y[k];
  return sum;
}

// Returns the entries of the column `all` that belong to `block`.
inline std::span<const uint32_t> part(const std::vector<uint32_t>& all, hemiola::Examples block) {
  return {&all[block[0]], block.size()};
}

// Reads a file of lines "user item stars", in which users and items are numbers. Every tenth line
// goes to the test set.
struct Data {
  struct Ratings {
    std::vector<uint32_t> user, item, stars;
    size_t size() const { return user.size(); }
  } train, test;
  uint32_t users = 0, items = 0;

  explicit Data(const char* path) {
    std::ifstream file = open_file(path);
    uint32_t number = 0;
    for (std::string line; std::getline(file, line);) {
      Ratings& to = ++number % 10 == 0 ? test : train;
      const char *at = line.data(), *end = at + line.size();
      for (auto* column : {&to.user, &to.item, &to.stars}) {
        const auto [next, error] = std::from_chars(at, end, column->emplace_back());
        if (error != std::errc()) {
          throw hemiola::Error(path + (":" + std::to_string(number)) + ": expected three numbers");
        }
        at = std::min(next + 1, end);
      }
      users = std::max(users, to.user.back() + 1), items = std::max(items, to.item.back() + 1);
    }
  }
};
