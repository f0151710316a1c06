// What do a pull and a push of 1,000 ids cost in C++? call_cost.py lets this program take turns
// with the same calls in Python.
//
//   call_cost IDS_FILE DIM
//
// The file has the 64-bit ids of all batches. Each line of the input, "pull FIRST COUNT" or "push
// FIRST COUNT", names a range of batches. The program makes that call for each of them, and prints
// the mean CPU time of a call in microseconds.
#include <hemiola/hemiola.h>

#include <fstream>
#include <iostream>
#include <span>
#include <string>
#include <vector>

#include "bench/support/report.h"

int main(int argc, char** argv) {
  constexpr size_t kBatch = 1000;
  if (argc != 3) {
    std::cerr << "run bench/tables/call_cost.py, which starts this program\n";
    return 1;
  }
  std::ifstream file(argv[1], std::ios::binary);
  std::vector<int64_t> ids;
  for (int64_t id = 0; file.read(reinterpret_cast<char*>(&id), sizeof id);) ids.push_back(id);
  const size_t dim = std::stoul(argv[2]);
  const std::vector<float> gradients(kBatch * dim, 0.5F);

  hemiola::Run run = hemiola::join({.writes_files = false, .output = {.quiet = true}});
  const hemiola::Table table = run.table(
      "rows", {.dim = dim, .init = hemiola::normal(0.1), .optimizer = hemiola::adagrad(0.05F)});
  std::string call;
  for (size_t first = 0, count = 0; std::cin >> call >> first >> count;) {
    const double start = hemiola::bench::cpu_seconds();
    for (size_t b = first; b < first + count; ++b) {
      const auto batch = std::span(ids).subspan(b * kBatch, kBatch);
      call == "push" ? table.push(batch, gradients) : void(table.pull(batch));
    }
    const double seconds = hemiola::bench::cpu_seconds() - start;
    std::cout << 1e6 * seconds / static_cast<double>(count) << std::endl;
  }
  run.finish();
}
