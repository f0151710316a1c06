
#include <fmt/format.h>

#include "data/generated/synthetic.h"

namespace hemiola {
namespace {

// Declares settings that apply only to the generator that the condition `only` selects.
struct GeneratorSettings {
  Settings& s;
  const char* only;

  template <class T>
  Setting& add(const char* key, T& place, const char* effect) {
    return s.add(key, place, effect).only(only);
  }
  template <class Options>
  void sizes(uint64_t& examples, Options& o) {
    add("data.examples", examples, "number of examples, training and test together").from(10, 4e9);
    add("data.test_share", o.test_share, "share of the examples that is held out").from(0.001, 0.9);
  }
  template <class Options>
  void features(Options& o) {
    sizes(o.rows, o);
    add("data.features", o.features, "number of features").from(1, 4e9);
  }
  void nonzeros(uint32_t& count) {
    add("data.nonzeros", count, "features per example").from(1, 100'000);
  }
  template <class Number>
  void skew_and_signal(double& skew, Number& signal) {
    add("data.skew", skew, "exponent of the power law by which features or items are drawn")
        .from(0, 4);
    add("data.signal", signal, "standard deviation of the planted weights").from(0, 1e6);
  }
};

}  // namespace

void declare(Settings& s, SyntheticRatings& o) {
  GeneratorSettings generator{s, "data.kind=synthetic data.generator=ratings"};
  generator.sizes(o.ratings, o);
  generator.add("data.users", o.users, "number of users").from(1);
  generator.add("data.items", o.items, "number of items").from(1);
  generator.add("data.rank", o.rank, "rank of the planted model").from(1, 1024);
  generator.skew_and_signal(o.item_skew, o.signal);
  generator.add("data.noise", o.noise, "standard deviation of the noise").from(0, 1e6);
}

void declare(Settings& s, SyntheticLogistic& o) {
  GeneratorSettings generator{s, "data.kind=synthetic data.generator=sparse"};
  generator.features(o);
  generator.nonzeros(o.nonzeros);
  generator.skew_and_signal(o.skew, o.signal);
  generator.add("data.noise", o.noise, "share of flipped labels").from(0, 0.5);
}

void declare(Settings& s, SyntheticClicks& o) {
  GeneratorSettings generator{s, "data.kind=synthetic data.generator=clicks"};
  generator.features(o);
  generator.add("data.fields", o.fields, "one-hot fields per example").from(1, 10'000);
  generator.skew_and_signal(o.skew, o.signal);
}

void declare(Settings& s, SyntheticRegression& o) {
  GeneratorSettings generator{s, "data.kind=synthetic data.generator=lasso"};
  generator.features(o);
  generator.nonzeros(o.nonzeros);
  generator.add("data.true_weights", o.true_weights, "nonzero weights of the planted model")
      .from(1);
  generator.add("data.noise", o.noise, "standard deviation of the noise").from(0, 1e6);
}

std::string floor_text(const char* metric, double floor) {
  return fmt::format("; the planted model's {} is {:.4g}", metric, floor);
}

}  // namespace hemiola
