// What does it cost to sample a key? Each sampling rule draws through a client while all, half, or
// 5 % of the table's rows are local. The reference draws from the same distribution directly.
// Nothing is sent, so this measures only the worker's CPU time.
#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/table/client.h"

namespace hemiola::bench {
namespace {

constexpr uint32_t kDrawsPerTicket = 1000;
constexpr uint32_t kDrawsPerCall = 20;
constexpr uint32_t kDraws = 2'000'000;

// For a worker that never receives rows.
class NoPort final : public WorkerPort {
 public:
  WorkerId worker() const override { return WorkerId{0}; }
  void post(Call& call) override { call.done.store(1, std::memory_order_release); }
  void wait(Call&) override {}
  Instant now() override { return {}; }
  Instant peek_time() override { return {}; }
  void spend(Duration) override {}
  void sleep(Duration) override {}
};

SamplerSpec word_sampler(uint32_t count) {
  auto weights = std::make_shared<std::vector<float>>(count);
  for (uint32_t i = 0; i < count; ++i) {
    (*weights)[i] = std::pow(1.0F + static_cast<float>(i), -0.75F);
  }
  return {"words", TableId{0}, Key{0}, count, weights};
}

double plain_ns(const Distribution& distribution) {
  Random random(3);
  std::vector<Key> keys(kDrawsPerCall);
  const double start = cpu_seconds();
  for (uint32_t i = 0; i < kDraws; i += kDrawsPerCall) {
    for (Key& key : keys) key = distribution.draw(random);
    do_not_optimize(keys[0]);
  }
  return (cpu_seconds() - start) * 1e9 / kDraws;
}

double draw_ns(Client& client) {
  std::vector<Key> keys(kDrawsPerCall);
  const double start = cpu_seconds();
  for (uint32_t i = 0; i < kDraws; i += kDrawsPerTicket) {
    const Clock first = client.clock() + 1'000'000;
    const auto ticket = client.prepare_sample(0, kDrawsPerTicket, first, first + 1);
    for (uint32_t j = 0; j < kDrawsPerTicket; j += kDrawsPerCall) {
      client.sample(ticket, keys);
      do_not_optimize(keys[0]);
    }
  }
  return (cpu_seconds() - start) * 1e9 / kDraws;
}

// Rows are assigned round-robin, so that each of n nodes has every n-th.
void measure(const SamplerSpec& spec, const std::string& rule, uint32_t nodes) {
  TableOptions table;
  table.spec = {"rows", spec.count, 1, 0, {}};
  table.staleness = parse_staleness("async");
  TableSet tables({.tables = {table}, .sampling = {{spec}, parse_sampling(rule), 1}},
                  {NodeId{0}, nodes, 1});
  NoPort port;
  Client client(tables, port);
  draw_ns(client);
  double plain = 1e300, ns = 1e300;
  for (int round = 0; round < 5; ++round) {
    plain = std::min(plain, plain_ns(*tables.sampling().sources[0].distribution));
    ns = std::min(ns, draw_ns(client));
  }
  const char* share = nodes == 1 ? "all" : nodes == 2 ? "half" : "5%";
  const std::string rule_name = rule.substr(0, rule.find('('));
  const std::string name = "draw_" + rule_name + "_" + spec.name + "_" + share + "_here";
  const char* budget = nodes == 1 || (nodes == 2 && rule == "local") ? "<=20" : "-";
  result(name, ns, "ns", budget);
  if (rule == "independent" && nodes == 1) result("draw_plain_" + spec.name, plain, "ns");
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola;
  for (const SamplerSpec& spec : {SamplerSpec{"uniform", TableId{0}, Key{0}, 1'000'000, nullptr},
                                  bench::word_sampler(100'000)}) {
    for (const char* rule : {"independent", "pool(16, 250)", "local"}) {
      for (const uint32_t nodes : {1U, 2U, 20U}) bench::measure(spec, rule, nodes);
    }
  }
}
