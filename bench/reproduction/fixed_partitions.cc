// One simulated run of the experiment "does a staleness bound help when data cannot move?".
//
// Sixteen workers train softmax regression on one shared row. As in the original SSP system, each
// keeps its own partition of the data and goes through it at its own pace, with no barrier between
// passes. Without a bound, fast workers then make more updates than slow ones, so the model fits
// their partitions better than the whole data. fixed_partitions.py designs and runs the experiment:
//
//   fixed_partitions EXAMPLES optimum
//   fixed_partitions EXAMPLES SCHEME data=by_label rate=2 seed=1 target=1.1 seconds=20
//
// EXAMPLES has 50 floats for each example: its features, then its label. The output is JSON.
//
// A barrier for evaluation would itself bound the staleness. All simulated workers are in one
// process, so a Monitor outside the job sums their updates instead. At any moment that sum is the
// model that a barrier would give, which the end of each run verifies.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <map>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/hemiola.h"

namespace hemiola::bench {
namespace {

constexpr size_t kFeatures = 49, kClasses = 10;
constexpr size_t kPadded = 12;  // classes, rounded up so that loops vectorise
constexpr float kPenalty = 0.01F;
constexpr size_t kWorkers = 16, kSlowWorkers = 4, kBatch = 20;
constexpr double kStepSeconds = 5e-3, kLatency = 1e-3, kStallChance = 0.05;
constexpr size_t kStallFactor = 10;

struct Example {
  std::array<float, kFeatures> features;
  float label;
};
// The weights of each feature for all classes, and then the biases.
using Model = std::array<float, (kFeatures + 1) * kPadded>;
using Scores = std::array<float, kPadded>;

void add_scaled(Model& to, const Model& from, float factor) {
  for (size_t i = 0; i < to.size(); ++i) to[i] += factor * from[i];
}

Scores probabilities(const Model& model, const Example& example) {
  Scores scores;
  std::copy_n(&model[kFeatures * kPadded], kPadded, scores.begin());
  for (size_t f = 0; f < kFeatures; ++f) {
#pragma GCC unroll 12
    for (size_t c = 0; c < kPadded; ++c) scores[c] += example.features[f] * model[f * kPadded + c];
  }
  const float highest = *std::max_element(scores.begin(), scores.begin() + kClasses);
  float sum = 0;
  for (size_t c = 0; c < kClasses; ++c) sum += scores[c] = std::exp(scores[c] - highest);
  for (size_t c = 0; c < kPadded; ++c) scores[c] = c < kClasses ? scores[c] / sum : 0;
  return scores;
}

// The mean log loss plus the L2 penalty.
double objective(const Model& model, std::span<const Example> examples) {
  double loss = 0;
  for (const Example& example : examples) {
    loss -= std::log(probabilities(model, example)[static_cast<size_t>(example.label)]);
  }
  const double squares = std::inner_product(model.begin(), model.end(), model.begin(), 0.0);
  return loss / static_cast<double>(examples.size()) + kPenalty / 2 * squares;
}

// The gradient of objective(), times `factor`.
Model gradient(const Model& model, std::span<const Example> examples, float factor) {
  Model sum{};
  for (const Example& example : examples) {
    Scores errors = probabilities(model, example);
    errors[static_cast<size_t>(example.label)] -= 1;
    for (float& error : errors) error *= factor / static_cast<float>(examples.size());
    for (size_t f = 0; f <= kFeatures; ++f) {
      const float value = f < kFeatures ? example.features[f] : 1;
      for (size_t c = 0; c < kPadded; ++c) sum[f * kPadded + c] += value * errors[c];
    }
  }
  add_scaled(sum, model, factor * kPenalty);
  return sum;
}

// Returns the minimum of the objective. It is strongly convex, so gradient descent with momentum
// converges in far fewer than these 400 steps.
double optimum(std::span<const Example> examples) {
  Model model{}, velocity{};
  for (int i = 0; i < 400; ++i) {
    add_scaled(velocity, Model(velocity), -0.15F);
    add_scaled(velocity, gradient(model, examples, -1), 1);
    add_scaled(model, velocity, 1);
  }
  return objective(model, examples);
}

struct Options {
  std::string scheme;
  // "by_label" and "shuffled" are fixed partitions. Under "blocks" the engine assigns batches of
  // the sorted examples to whichever worker is free, and every pass ends with a barrier.
  std::string data = "by_label";
  double rate = 1;      // the learning rate of all workers together
  double slowdown = 3;  // how many times as long a slow worker takes
  double scaled = 0;    // 1: a slow worker multiplies its updates by `slowdown`
  double batches = 1;   // the number of batches in a clock
  double seed = 1;
  double target = 0;  // the value of the objective to reach
  double seconds = 20;
};

// Tracks the sum of all updates, and evaluates it at times that are 3 % apart.
class Monitor {
 public:
  Monitor(std::span<const Example> examples, const Options& options)
      : examples_(examples), options_(options) {}

  void add(double seconds, const Model& update, bool by_slow_worker) {
    for (; !done_ && next_snapshot_ <= seconds; next_snapshot_ *= 1.03) take_snapshot();
    add_scaled(model_, update, 1);
    ++updates_;
    slow_updates_ += by_slow_worker;
  }

  // The time is up, the run has diverged, or it has held the target as long as it took to reach it.
  bool done() const { return done_; }

  void verify(const std::vector<float>& table) const {
    float largest = 1, difference = 0;
    for (size_t i = 0; i < model_.size(); ++i) {
      largest = std::max(largest, std::abs(model_[i]));
      difference = std::max(difference, std::abs(table[i] - model_[i]));
    }
    if (difference > 1e-3F * largest) throw Error("the table is not the sum of all updates");
  }

  void print() const {
    std::printf("{\"slow_share\": %.4f, \"curve\": [%s]}\n", slow_updates_ / updates_,
                curve_.c_str());
  }

 private:
  void take_snapshot() {
    constexpr double kDiverged = 10;
    const double value = std::min(kDiverged, objective(model_, examples_));
    curve_ += (curve_.empty() ? "[" : ", [") + std::to_string(next_snapshot_) + ", " +
              std::to_string(value) + "]";
    if (value > options_.target) last_miss_ = next_snapshot_;
    done_ = value == kDiverged || next_snapshot_ >= std::min(2 * last_miss_, options_.seconds);
  }

  const std::span<const Example> examples_;
  const Options& options_;
  Model model_{};
  double next_snapshot_ = 0.1, last_miss_ = 0.1;
  double updates_ = 0, slow_updates_ = 0;
  std::string curve_;
  bool done_ = false;
};

class Trainer {
 public:
  Trainer(Run& run, const Options& options, Monitor& monitor, bool slow)
      : run_(run),
        options_(options),
        monitor_(monitor),
        slow_(slow),
        table_(run.table("weights", {.rows = 1, .dim = Model().size()})),
        random_(mix(static_cast<uint64_t>(options.seed), static_cast<uint64_t>(run.id()))) {
    run.barrier();
    begin_ = run.now();
  }

  void train_on_own_partition(std::span<const Example> all) {
    const size_t size = all.size() / kWorkers;
    std::vector<Example> own(&all[run_.id() * size], &all[run_.id() * size] + size);
    size_t next = size;
    const auto next_batch = [&] {
      if (next + kBatch > size) shuffle(own, random_), next = 0;
      return std::span<const Example>(own).subspan(std::exchange(next, next + kBatch), kBatch);
    };
    while (!monitor_.done()) train_one_clock(next_batch);
  }

  void train_on_assigned_blocks(std::span<const Example> all) {
    do {
      for (const Examples block : run_.blocks(all.size(), kBatch)) {
        train_one_clock([&] { return all.subspan(block[0], block.size()); });
        run_.add(monitor_.done());  // all workers must leave after the same pass
      }
    } while (run_.totals()[0] == 0);
  }

  void verify() {
    run_.barrier();
    run_.once([&] { monitor_.verify(table_.values()); });
  }

 private:
  template <class NextBatch>
  void train_one_clock(const NextBatch& next_batch) {
    const double weight = slow_ && options_.scaled != 0 ? options_.slowdown : 1;
    const auto factor = static_cast<float>(-options_.rate * weight / kWorkers);
    Model model, update{};
    std::ranges::copy(table_.pull({0})[0], model.begin());
    size_t charged = 0;  // a stall is simulated by reporting more examples
    for (int i = 0; i < options_.batches; ++i) {
      const Model change = gradient(model, next_batch(), factor);
      add_scaled(model, change, 1);
      add_scaled(update, change, 1);
      charged += kBatch * (random_.chance(kStallChance) ? kStallFactor : 1);
    }
    table_.push({0}, update);
    run_.step(charged);
    monitor_.add(run_.now() - begin_, update, slow_);
  }

  Run& run_;
  const Options& options_;
  Monitor& monitor_;
  const bool slow_;
  const Table table_;
  Random random_;
  double begin_ = 0;
};

void simulate_run(std::vector<Example> examples, const Options& options) {
  Random random(static_cast<uint64_t>(options.seed));
  std::vector<bool> slow(kWorkers);
  for (size_t chosen = 0; chosen < kSlowWorkers;) {
    const size_t worker = random.below(kWorkers);
    chosen += !slow[worker];
    slow[worker] = true;
  }
  shuffle(examples, random);
  if (options.data != "shuffled") std::ranges::stable_sort(examples, {}, &Example::label);

  Config config{.nodes = kWorkers,
                .scheme = options.scheme,
                .seed = static_cast<uint64_t>(options.seed),
                .settings = {"sync.placement=static", "sync.copies=1"},
                .writes_files = false,
                .output = {.quiet = true},
                .simulation = {.ns_per_example = 1e9 * kStepSeconds / kBatch, .latency = kLatency}};
  for (const bool is_slow : slow) {
    config.simulation.speeds.push_back(is_slow ? 1 / options.slowdown : 1);
  }
  Monitor monitor(examples, options);
  simulate(config, [&](Run& run) {
    Trainer trainer(run, options, monitor, slow[run.id()]);
    if (options.data == "blocks") {
      trainer.train_on_assigned_blocks(examples);
    } else {
      trainer.train_on_own_partition(examples);
    }
    trainer.verify();
  });
  monitor.print();
}

std::vector<Example> read_examples(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::vector<Example> examples;
  for (Example one{}; file.read(reinterpret_cast<char*>(&one), sizeof one);) {
    if (!(one.label >= 0 && one.label < kClasses)) throw Error(path + " has a label not in 0 to 9");
    examples.push_back(one);
  }
  if (examples.size() < kWorkers * kBatch) throw Error(path + " is missing or too short");
  return examples;
}

Options parse(const std::string& scheme, std::span<const std::string> arguments) {
  Options o{.scheme = scheme};
  const std::map<std::string, double*> numbers{
      {"rate", &o.rate}, {"slowdown", &o.slowdown}, {"scaled", &o.scaled},  {"batches", &o.batches},
      {"seed", &o.seed}, {"target", &o.target},     {"seconds", &o.seconds}};
  for (const std::string& argument : arguments) {
    const size_t equals = argument.find('=');
    const std::string name = argument.substr(0, equals), value = argument.substr(equals + 1);
    if (name == "data" && (value == "by_label" || value == "shuffled" || value == "blocks")) {
      o.data = value;
    } else if (!numbers.contains(name) || std::sscanf(value.c_str(), "%lf", numbers.at(name)) < 1) {
      throw Error("cannot read `" + argument + "`; see Options in fixed_partitions.cc");
    }
  }
  return o;
}

void run_command(const std::vector<std::string>& arguments) {
  if (arguments.size() < 2) throw Error("give a file of examples, and a scheme or `optimum`");
  const std::vector<Example> examples = read_examples(arguments[0]);
  if (arguments[1] == "optimum") {
    std::printf("{\"optimum\": %.6f}\n", optimum(examples));
  } else {
    simulate_run(examples, parse(arguments[1], std::span(arguments).subspan(2)));
  }
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  try {
    hemiola::bench::run_command({argv + 1, argv + argc});
    return 0;
  } catch (const hemiola::Error& error) {
    std::fprintf(stderr, "fixed_partitions: %s\n", error.what());
    return hemiola::exit_code(error.code());
  }
}
