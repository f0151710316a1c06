// What does a key of an embedding table cost in CPU time, traffic and memory on several nodes?
//
// The program imitates the embedding layer of a click model. A step has 2,048 examples with 26 keys
// each. It announces the keys of a later step, pulls its own rows, and pushes a gradient for each
// key. All rows are created beforehand. The nodes are real processes that talk over loopback TCP:
//
//   build/bench/embedding_cost nodes=4 rows=2e7 dim=16 skew=0 sync.placement=intent
//
// Options lists the arguments. An argument with a dot in its name is a setting of the engine. With
// `micro_batch=512`, the nodes take exact steps in micro-batches of that many examples.
//
// The CPU time is that of all threads of all nodes, without drawing the keys and without `work_us`.
// The wall time includes both. A node's peak memory must stay within 1.25 times its share of the
// rows, plus 128 MB, plus the budget of its cache.
#include <fmt/format.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/hemiola.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::bench {
namespace {

constexpr size_t kExamples = 2048, kKeys = kExamples * 26, kStepsInBlock = 4;

struct Options {
  double nodes = 2;
  double workers = 1;  // in each node
  double rows = 2e7;
  double dim = 16;
  double steps = 256;  // the total of all workers, after a warm-up of a quarter as many
  double ahead = 2;    // keys are announced this many steps early; 0: never
  double skew = 1.05;  // the exponent of the keys' power law, other than 1; 0 is uniform
  double work_us = 0;  // microseconds of computation for each example
  double dense = 0;    // 1: the keys are 0 to rows - 1 instead of raw 64-bit ids
  double adagrad = 1;  // 0: the table adds what is pushed instead of applying row-wise AdaGrad
  double prefill = 1;  // 0: rows are created during training instead of beforehand
  double copies = 1;
  double micro_batch = 0;  // its examples, for exact steps of 2,048 examples for each node
  double cache_mb = 64;
  std::vector<std::string> settings;

  double share_mb() const {
    const double row_bytes = (dense != 0 ? 0 : 8) + 4 * dim + (adagrad != 0 ? 4 : 0);
    return 1e-6 * row_bytes * rows * std::min(copies, nodes) / nodes;
  }
  double limit_mb() const { return 1.25 * share_mb() + 128 + cache_mb; }
};

Options parse(const std::vector<std::string>& arguments) {
  Options o;
  const std::map<std::string, double*> numbers{
      {"nodes", &o.nodes},       {"workers", &o.workers},
      {"rows", &o.rows},         {"dim", &o.dim},
      {"steps", &o.steps},       {"ahead", &o.ahead},
      {"skew", &o.skew},         {"work_us", &o.work_us},
      {"dense", &o.dense},       {"adagrad", &o.adagrad},
      {"prefill", &o.prefill},   {"copies", &o.copies},
      {"cache_mb", &o.cache_mb}, {"micro_batch", &o.micro_batch}};
  for (const std::string& argument : arguments) {
    const std::string name = argument.substr(0, argument.find('='));
    if (name.contains('.')) {
      o.settings.push_back(argument);
      continue;
    }
    if (numbers.contains(name) && argument.size() > name.size() + 1) {
      char* end = nullptr;
      const double value = *numbers.at(name) = std::strtod(&argument[name.size() + 1], &end);
      if (*end == 0 && value >= 0) continue;
    }
    std::string names;
    for (const auto& number : numbers) names += number.first + ", ";
    throw Error("cannot read `" + argument + "`; write NAME=NUMBER with one of " + names +
                "or a setting such as sync.scheme=async");
  }
  if (o.skew == 1 || std::min({o.rows, o.dim, o.steps}) < 1) {
    throw Error("rows, dim and steps must be at least 1, and skew must differ from 1");
  }
  return o;
}

double thread_seconds() {
  timespec t{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + 1e-9 * static_cast<double>(t.tv_nsec);
}

double peak_mb() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return 1024e-6 * static_cast<double>(usage.ru_maxrss);
}

// The payload that has arrived on this process's TCP connections, as the kernel counts it.
double bytes_received() {
  double bytes = 0;
  for (int fd = 0; fd < 1024; ++fd) {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) continue;
    bytes += static_cast<double>(info.tcpi_bytes_received);
  }
  return bytes;
}

class EmbeddingLayer {
 public:
  EmbeddingLayer(Run& run, const Options& options)
      : run_(run),
        options_(options),
        rows_(static_cast<uint64_t>(options.rows)),
        dim_(static_cast<size_t>(options.dim)),
        table_(run.table("table", {.rows = options.dense != 0 ? rows_ : 0,
                                   .dim = dim_,
                                   .init = normal(0.1),
                                   .optimizer = options.adagrad != 0 ? rowwise_adagrad(0.05F)
                                                                     : RowOptimizer{}})),
        random_(static_cast<uint64_t>(run.id())),
        keys_at_once_(options.micro_batch > 0
                          ? static_cast<size_t>(options.micro_batch) * kKeys / kExamples
                          : kKeys),
        gradients_(keys_at_once_ * dim_) {
    if (options.micro_batch == 0) return;
    exact_ = run.exact_steps(
        {.save = [] { return std::vector<std::span<const std::byte>>(); }, .load = [](auto) {}});
  }

  // Pushes a gradient of zero to every row.
  void create_rows() {
    const auto create = [this](uint64_t first) {
      std::vector<uint64_t> keys;
      for (uint64_t rank = first; rank < std::min(first + keys_at_once_, rows_); ++rank)
        keys.push_back(key_of(rank));
      table_.push(keys, std::span(gradients_).first(keys.size() * dim_));
    };
    if (exact_)
      return take_exact_steps(rows_ / kKeys + 1, [&](uint64_t n) { create(n * keys_at_once_); });
    for (const Examples ranks : run_.blocks(rows_, kKeys)) create(ranks.front());
  }

  // All workers together make `steps` steps.
  void train(size_t steps) {
    if (exact_) {
      return take_exact_steps(steps, [this](uint64_t number) {
        random_ = Random(mix(exact_->steps_done(), number));
        pull_and_push(draw_keys());
      });
    }
    for (const Examples block : run_.blocks(steps, kStepsInBlock)) {
      for (size_t i = 0; i < block.size(); ++i) step();
    }
  }

  // The CPU time that this worker has spent on drawing keys and on simulated computation.
  double excluded_seconds() const { return excluded_seconds_; }

 private:
  // One exact step does the work of a step on each node. The micro-batches are numbered throughout.
  void take_exact_steps(size_t steps, const std::function<void(uint64_t)>& micro_batch) {
    const auto nodes = static_cast<size_t>(options_.nodes);
    const auto count = static_cast<uint32_t>(nodes * kKeys / keys_at_once_);
    for (const uint64_t step : exact_->steps((steps + nodes - 1) / nodes)) {
      for (const uint32_t index : exact_->micro_batches(count)) {
        micro_batch(step * count + index);
        exact_->contribute({.examples = kExamples * keys_at_once_ / kKeys});
      }
    }
  }

  // Scatters the frequent keys over the table, as hashing features does.
  uint64_t key_of(uint64_t rank) const {
    return options_.dense != 0 ? rank * 2654435761U % rows_ : mix(rank);
  }

  // Inverts the distribution function of the continuous power law.
  Keys draw_keys() {
    const double begin = thread_seconds(), power = 1 - options_.skew;
    const double top = std::pow(options_.rows + 1, power) - 1;
    std::vector<uint64_t> drawn(keys_at_once_);
    for (uint64_t& key : drawn) {
      const auto rank = static_cast<uint64_t>(std::pow(1 + top * random_.uniform(), 1 / power));
      key = key_of(std::min(rank, rows_) - 1);
    }
    Keys keys(drawn);
    excluded_seconds_ += thread_seconds() - begin;
    return keys;
  }

  void compute() {
    const double seconds = 1e-6 * options_.work_us * kExamples *
                           static_cast<double>(keys_at_once_) / kKeys,
                 begin = thread_seconds();
    while (thread_seconds() - begin < seconds) {
    }
    excluded_seconds_ += thread_seconds() - begin;
  }

  void step() {
    while (upcoming_.size() <= static_cast<size_t>(options_.ahead)) {
      upcoming_.push_back(draw_keys());
      const auto steps_from_now = static_cast<uint32_t>(upcoming_.size() - 1);
      if (steps_from_now > 0) table_.prefetch(upcoming_.back(), steps_from_now);
    }
    pull_and_push(upcoming_.front());
    upcoming_.pop_front();
    run_.step(kExamples);
  }

  void pull_and_push(const Keys& keys) {
    const Pulled rows = table_.pull(keys);
    for (size_t i = 0; i < rows.size(); ++i) gradient(rows[i].data(), &gradients_[i * dim_], dim_);
    compute();
    table_.push(keys, gradients_);
  }

  // The inner loop has a constant length, so that the compiler vectorises it at -O2.
  static void gradient(const float* __restrict row, float* __restrict out, size_t dim) {
    size_t c = 0;
    for (; c + 8 <= dim; c += 8) {
      for (size_t k = 0; k < 8; ++k) out[c + k] = 1e-3F - 1e-6F * row[c + k];
    }
    for (; c < dim; ++c) out[c] = 1e-3F - 1e-6F * row[c];
  }

  Run& run_;
  const Options& options_;
  const uint64_t rows_;
  const size_t dim_;
  const Table table_;
  Random random_;
  const size_t keys_at_once_;
  std::vector<float> gradients_;
  std::optional<ExactSteps> exact_;
  std::deque<Keys> upcoming_;  // the keys of this step and of those that are announced
  double excluded_seconds_ = 0;
};

void report(const Options& options, double cpu, double bytes, double wall,
            const std::vector<double>& peaks) {
  const double keys = std::floor(options.steps) * kKeys;
  std::printf("%.0f ns/key  %.1f bytes/key  wall %.3f s  peak MB of each node:", 1e9 * cpu / keys,
              bytes / keys, wall);
  for (const double peak : peaks) std::printf(" %.0f", peak);
  std::printf("  (share %.0f, limit %.0f)\n", options.share_mb(), options.limit_mb());
  const std::string job = fmt::format("_{}_nodes_{}_copies", options.nodes, options.copies);
  result("embedding_cpu_per_key" + job, 1e9 * cpu / keys, "ns");
  result("embedding_bytes_per_key" + job, bytes / keys, "B");
  result("embedding_peak_over_limit" + job, std::ranges::max(peaks) / options.limit_mb(), "x");
}

void measure(Run& run, const Options& options) {
  EmbeddingLayer layer(run, options);
  const auto steps = static_cast<size_t>(options.steps);
  const auto workers = static_cast<int>(options.workers);
  const bool reports_for_node = run.id() % workers == 0;
  const auto cpu = [&] {
    return (reports_for_node ? cpu_seconds() : 0) - layer.excluded_seconds();
  };
  const auto bytes = [&] { return reports_for_node ? bytes_received() : 0; };

  if (options.prefill != 0) layer.create_rows();
  layer.train(steps / 4);
  const double bytes_before = bytes(), cpu_before = cpu(), begin = wall_seconds();
  layer.train(steps);
  const double wall = wall_seconds() - begin;
  const std::vector<double> totals = run.sum({cpu() - cpu_before, bytes() - bytes_before});

  std::vector<double> peaks(static_cast<size_t>(options.nodes));
  if (reports_for_node) peaks[run.id() / workers] = peak_mb();
  peaks = run.sum(peaks);
  run.once([&] { report(options, totals[0], totals[1], wall, peaks); });
  run.finish();
}

int run_benchmark(const std::vector<std::string>& arguments) {
  const Options options = parse(arguments);
  const auto setting = [](const std::string& name, double value) {
    return name + "=" + std::to_string(static_cast<uint64_t>(value));
  };
  Config config{.name = "embedding_cost",
                .settings = {setting("cluster.nodes", options.nodes),
                             setting("cluster.workers", options.workers), "checkpoint.every=none"},
                .writes_files = false,
                .saves_model = false,
                .output = {.quiet = true}};
  if (options.nodes > 1) {
    config.settings.insert(config.settings.end(),
                           {"cluster.transport=tcp", setting("sync.copies", options.copies)});
    if (options.micro_batch == 0)
      config.settings.push_back(setting("sync.cache_mb", options.cache_mb));
  }
  config.settings.insert(config.settings.end(), options.settings.begin(), options.settings.end());
  if (options.nodes > 1 && !has_supervisor()) {
    const std::string self = std::filesystem::read_symlink("/proc/self/exe");
    LaunchOptions launching{.command = {self}};
    launching.command.insert(launching.command.end(), arguments.begin(), arguments.end());
    return launch(config, launching);
  }
  run(config, [&](Run& worker) { measure(worker, options); });
  return 0;
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  try {
    return hemiola::bench::run_benchmark({argv + 1, argv + argc});
  } catch (const hemiola::Error& error) {
    std::fprintf(stderr, "embedding_cost: %s\n", error.what());
    return hemiola::exit_code(error.code());
  }
}
