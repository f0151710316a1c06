// How many samples per second do three small neural nets train on one core, in steps of 64?
// bench/peers/dense_peer.py measures the same for PyTorch.
#include <cstdio>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "models/dense/dense.h"

namespace hemiola::bench {
namespace {

struct RandomImages {
  DenseImageShape shape;
  std::vector<uint8_t> pixels, labels;

  RandomImages(const DenseImageShape& image_shape, size_t n)
      : shape(image_shape), pixels(n * image_shape.values()), labels(n) {
    Random random(1);
    for (uint8_t& p : pixels) p = static_cast<uint8_t>(random.below(256));
    for (uint8_t& l : labels) l = static_cast<uint8_t>(random.below(10));
  }
  DenseData data() const { return {{pixels, labels}, {}, shape, 10}; }
};

struct Variant {
  const char* suffix;
  bool latched, by_pointer;
  float momentum;
};

// The best of several passes, in samples per CPU second.
double speed(const RandomImages& images, DenseOptions options, const Variant& variant, int passes) {
  options.rate = 1e-4f;
  options.momentum = variant.momentum;
  const DenseTask task(images.data(), options);
  LocalTables tables(task.tables(), variant.latched);
  LocalParameters params(tables, variant.by_pointer);
  double best = 0;
  for (int pass = 0; pass < passes; ++pass) {
    const double start = cpu_seconds();
    for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) {
      task.train({b, static_cast<uint32_t>(pass), {}}, params);
    }
    best = std::max(best, static_cast<double>(images.labels.size()) / (cpu_seconds() - start));
  }
  return best;
}

void measure(const std::string& name, const RandomImages& images, const DenseOptions& options,
             int passes) {
  for (const Variant& variant :
       {Variant{"", false, false, 0}, Variant{"_momentum", false, false, 0.9f},
        Variant{"_latched", true, false, 0}, Variant{"_by_pointer", false, true, 0}}) {
    result("dense_" + name + variant.suffix, speed(images, options, variant, passes),
           "samples/s/core");
  }
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  using hemiola::DenseOptions;
  const RandomImages grey({28, 28, 1}, 60'000), few_grey({28, 28, 1}, 6'000),
      colour({32, 32, 3}, 4'000);
  DenseOptions softmax, mlp, cnn;
  mlp.hidden = {256, 128};
  cnn.filters = {32, 64};
  cnn.hidden = {128};
  measure("softmax", grey, softmax, 5);
  measure("mlp", grey, mlp, 3);
  measure("cnn", few_grey, cnn, 3);
  result("dense_cnn_colour", speed(colour, cnn, {"", false, false, 0}, 2), "samples/s/core");
}
