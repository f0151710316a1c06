// How fast is text parsed, compared with a loop that only counts the lines of the same bytes?
//
// It runs on one core, and the files are in the page cache.
#include <algorithm>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "data/generated/synthetic.h"
#include "data/generated/write.h"
#include "data/tabular/libsvm.h"

namespace hemiola::bench {
namespace {

constexpr int kRepeats = 3;

double best_seconds(const std::function<void()>& work) {
  double best = 1e9;
  for (int i = 0; i < kRepeats; ++i) {
    const double start = wall_seconds();
    work();
    best = std::min(best, wall_seconds() - start);
  }
  return best;
}

size_t count_lines(const std::string& text) {
  size_t lines = 0;
  const char* end = text.data() + text.size();
  for (const char* at = text.data(); at != end; ++lines) {
    const void* newline = std::memchr(at, '\n', static_cast<size_t>(end - at));
    at = newline ? static_cast<const char*>(newline) + 1 : end;
  }
  return lines;
}

void compare(const char* name, const std::string& path, const std::function<void()>& read) {
  std::ifstream file(path, std::ios::binary);
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  const auto megabytes = static_cast<double>(text.size()) * 1e-6;
  size_t lines = 0;
  const double reference = best_seconds([&] {
    lines = count_lines(text);
    do_not_optimize(lines);
  });
  const double parsing = best_seconds(read);
  std::printf("%s: %.1f MB in %zu lines\n", name, megabytes, lines);
  result(std::string(name) + "_speed", megabytes / parsing, "MB/s", ">=300");
  result(std::string(name) + "_counting_lines", megabytes / reference, "MB/s");
  result(std::string(name) + "_over_counting", parsing / reference, "x");
}

void measure(const std::filesystem::path& folder) {
  const std::string ratings = folder / "ratings", clicks = folder / "clicks", dense = folder / "d";
  write_ratings(ratings, make_ratings({.ratings = 4'000'000}).split.train);
  write_libsvm(clicks, make_clicks({.rows = 300'000}).train);
  write_libsvm(dense, make_regression({.rows = 200'000}).train);
  compare("ratings", ratings, [&] { read_ratings(ratings); });
  compare("libsvm_ones", clicks, [&] { read_libsvm(clicks); });
  compare("libsvm_values", dense, [&] { read_libsvm(dense, {.classify = false}); });
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "hemiola-parse-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) return 1;
  hemiola::bench::measure(folder);
  std::filesystem::remove_all(folder);
}
