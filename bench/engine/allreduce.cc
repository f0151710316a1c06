// How long does the exact mean of D floats take over real processes, and how much of the
// transport's capacity for all-to-all streaming does it use?
//
// usage: allreduce [--nodes N] [--bytes LIST] [--codec CODEC] [--tcp] [--stream]
// Without arguments it measures 1 KB to 64 MB on 2 and on 4 nodes. With any argument, the default
// for --bytes is only 1024. A size above 1024 must be a multiple of 1024.
#include <sched.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "bench/peers/rounds.h"
#include "bench/support/report.h"
#include "hemiola/average/state_machine.h"
#include "hemiola/cluster/state_machine.h"
#include "hemiola/net/toy_for_test.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::bench {
namespace {

struct Job {
  uint32_t nodes = 2;
  std::vector<size_t> bytes;
  std::string codec = "none";
  bool tcp = false;
  bool stream_only = false;
};

using Work = std::function<void(WorkerPort&, std::span<double> figures)>;
constexpr size_t kFigures = 4;

// The operating system might otherwise put two processes on one core while another core is idle.
void pin(uint32_t process) {
  cpu_set_t set;
  CPU_ZERO(&set);
  CPU_SET(process % static_cast<uint32_t>(sysconf(_SC_NPROCESSORS_ONLN)), &set);
  sched_setaffinity(0, sizeof set, &set);
}

class Cluster {
 public:
  explicit Cluster(const Job& job) : job_(job) {
    char name[] = "/tmp/hemiola-bench-XXXXXX";
    folder_ = mkdtemp(name);
    if (!job.tcp) return;
    // The ports depend on the process id, so that concurrent benchmarks are unlikely to collide.
    port_ = 20'000 + static_cast<int>(getpid()) % 20'000;
  }
  ~Cluster() { std::filesystem::remove_all(folder_); }

  std::string address(uint32_t n) const {
    if (!job_.tcp) return "unix:" + folder_ + "/" + std::to_string(n);
    return "tcp:127.0.0.1:" + std::to_string(port_ + static_cast<int>(n));
  }

  // Forks the nodes, and returns the figures of each.
  template <class RunNode>
  std::vector<std::vector<double>> run(RunNode&& run_node) const {
    const size_t size = job_.nodes * kFigures * sizeof(double);
    auto* shared = static_cast<double*>(
        mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
    std::fflush(stdout);
    for (uint32_t n = 0; n < job_.nodes; ++n) {
      if (fork() != 0) continue;
      try {
        pin(n);
        std::_Exit(run_node(NodeId{n}, std::span(shared + n * kFigures, kFigures)));
      } catch (const std::exception& error) {
        std::fprintf(stderr, "node %u: %s\n", n, error.what());
        std::_Exit(1);
      }
    }
    bool ok = true;
    for (uint32_t n = 0; n < job_.nodes; ++n) {
      int status = 0;
      wait(&status);
      ok &= status == 0;
    }
    if (!ok) std::exit(1);
    std::vector<std::vector<double>> figures;
    for (uint32_t n = 0; n < job_.nodes; ++n) {
      figures.emplace_back(shared + n * kFigures, shared + (n + 1) * kFigures);
    }
    munmap(shared, size);
    return figures;
  }

 private:
  const Job& job_;
  std::string folder_;
  int port_ = 0;
};

int run_net_node(const Cluster& cluster, uint32_t nodes, std::unique_ptr<NodeCore> core,
                 const std::function<void(WorkerPort&)>& work) {
  net::NodeOptions options;
  options.self = core->self();
  options.nodes = nodes;
  options.job = "bench";
  options.secret = "a secret of the bench";
  options.encryption = net::Encryption::never;
  options.log = [](Level level, std::string_view line) {
    if (level >= Level::warning) std::fprintf(stderr, "%.*s\n", int(line.size()), line.data());
  };
  const NodeId self = options.self;
  net::Node node(std::move(options), net::Listener::open(cluster.address(self.value)),
                 std::move(core), work);
  const JobOver over = node.run();
  if (!over.ok) std::fprintf(stderr, "node %u: %s\n", self.value, over.reason.c_str());
  return over.ok ? 0 : 1;
}

// Returns the bytes per second of all nodes together while each sends to all others.
double streaming_rate(const Job& job) {
  constexpr size_t kFrame = 256 << 10;
  constexpr uint32_t kCopies = 4, kCalls = 400;
  const Cluster cluster(job);
  const auto figures = cluster.run([&](NodeId self, std::span<double> out) {
    net::Toy toy;
    for (uint32_t n = 0; n < job.nodes; ++n) toy.addresses.push_back(cluster.address(n));
    return run_net_node(cluster, job.nodes, net::toy_core(self, toy), [&](WorkerPort& port) {
      const uint32_t calls = kCalls / (job.nodes - 1);
      std::vector<net::ToyEcho::Echo> window(2 * (job.nodes - 1));
      MutableBytes body(kFrame);
      std::memset(body.data(), 1, kFrame);
      const Bytes frame = std::move(body).freeze();
      const double start = wall_seconds();
      for (uint32_t i = 0; i < calls * (job.nodes - 1); ++i) {
        auto& echo = window[i % window.size()];
        if (i >= window.size()) port.wait(echo);
        echo.peer = NodeId{(self.value + 1 + i % (job.nodes - 1)) % job.nodes};
        echo.body = frame;
        echo.copies = kCopies;
        port.post(echo);
      }
      for (auto& echo : window) port.wait(echo);
      out[0] = wall_seconds() - start;
      // The last copy of each call is sent back.
      out[1] = double(calls) * (job.nodes - 1) * (kCopies + 1) * kFrame;
      net::ToyCluster::Finish done;
      port.call(done);
    });
  });
  double slowest = 0, total = 0;
  for (const auto& node : figures) {
    slowest = std::max(slowest, node[0]);
    total += node[1];
  }
  return total / slowest;
}

// Returns the median and minimum time of a round on node 0, and the sum of all nodes' CPU times.
Rounds allreduce(const Job& job, size_t bytes) {
  const Cluster cluster(job);
  const auto figures = cluster.run([&](NodeId self, std::span<double> out) {
    const size_t floats = bytes / sizeof(float), row = std::min<size_t>(floats, 256);
    AverageOptions options;
    options.codec = job.codec;
    ReplicaSet replicas({{"values", uint32_t(floats / row), uint32_t(row), 0, {}}},
                        Place{self, job.nodes, 1}, options);
    ClusterOptions cluster_options;
    cluster_options.self = self;
    cluster_options.nodes = job.nodes;
    cluster_options.workers = 1;
    cluster_options.address = cluster.address(self.value);
    cluster_options.rendezvous = cluster.address(0);
    cluster_options.instance = static_cast<uint64_t>(getpid());
    auto core = std::make_unique<NodeCore>(self);
    core->add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(cluster_options));
    core->add(StateMachineId::average, std::make_unique<AverageStateMachine>(replicas));
    return run_net_node(cluster, job.nodes, std::move(core), [&](WorkerPort& port) {
      float* rows = replicas.of(port.worker()).rows();
      std::fill(rows, rows + floats, static_cast<float>(self.value));
      StepCall step;
      const auto round = [&] { port.call(step); };
      round();
      const auto mean = static_cast<float>(job.nodes - 1) / 2;
      if (job.codec == "none" && (rows[0] != mean || rows[floats - 1] != mean)) {
        throw Error("the mean is wrong");
      }
      const Rounds rounds = time_rounds(bytes, round);
      out[0] = rounds.median_us, out[1] = rounds.min_us, out[2] = rounds.cpu_us;
      Finish done;
      done.worker = port.worker();
      port.call(done);
    });
  });
  Rounds result{figures[0][0], figures[0][1], 0};
  for (const auto& node : figures) result.cpu_us += node[2];
  return result;
}

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> parts;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(',', at), text.size());
    parts.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  return parts;
}

Job parse(int argc, char** argv) {
  Job job;
  for (int i = 1; i < argc; ++i) {
    const std::string option = argv[i];
    if (option == "--tcp") {
      job.tcp = true;
    } else if (option == "--stream") {
      job.stream_only = true;
    } else if (i + 1 == argc) {
      throw Error("option " + option + " is not known, or lacks its value");
    } else if (option == "--nodes") {
      job.nodes = static_cast<uint32_t>(std::stoul(argv[++i]));
    } else if (option == "--bytes") {
      for (const auto& part : split(argv[++i])) job.bytes.push_back(std::stoul(part));
    } else if (option == "--codec") {
      job.codec = argv[++i];
      job.tcp = true;
    } else {
      throw Error("option " + option + " is not known");
    }
  }
  for (size_t b = 1024; job.bytes.empty() || (b <= 64 << 20 && argc == 1); b *= 4) {
    job.bytes.push_back(b);
  }
  for (const size_t bytes : job.bytes) {
    if (bytes <= 1024 || bytes % 1024 == 0) continue;
    throw Error("--bytes " + std::to_string(bytes) + " is above 1024, but no multiple of it");
  }
  return job;
}

void measure(const Job& job) {
  const double rate = streaming_rate(job);
  if (rate > 0) std::printf("STREAM %.2f GB/s\n", rate * 1e-9);  // of all nodes together
  for (const size_t bytes : job.stream_only ? std::vector<size_t>() : job.bytes) {
    const Rounds rounds = allreduce(job, bytes);
    // In a round each of n nodes must send 2 (n - 1) / n of the vector.
    const double payload_rate = 2.0 * (job.nodes - 1) * double(bytes) / (rounds.median_us * 1e-6);
    print_rounds(bytes, rounds);
    if (rate > 0) {
      std::printf("  %.2f GB/s sent, %.2f of the streaming rate\n", payload_rate * 1e-9,
                  payload_rate / rate);
    }
  }
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using namespace hemiola::bench;
  try {
    Job job = parse(argc, argv);
    measure(job);
    if (argc > 1) return 0;
    job.nodes = 4;
    measure(job);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
    return 1;
  }
}
