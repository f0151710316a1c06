// Delivers the messages and timers of the all-reduce in random orders. A node computes its sums
// only just before it begins, and overwrites its memory as soon as it has finished. Compressed sums
// are compared with those of a lone node. Some nodes have devices, whose copies are late.
#include "hemiola/steps/chunked_sum.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "hemiola/core/memory/shared_memory_for_test.h"
#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

const StepOutcome kOutcome{8, {.weight = 1}, {133, 133}};

// Its copies complete when the test says so, and leave garbage in their targets until then.
struct LateCopies : DeviceSum {
  std::shared_ptr<MicroBatchSummary> summarise() override { return nullptr; }
  void begin(const Units&) override {}
  void add(std::span<const uint32_t>) override {}
  void download_magnitudes(std::span<uint8_t>) override {}
  bool takes_result(size_t) override { return true; }

  void download(size_t first, std::span<std::byte> to) override {
    std::ranges::fill(to, std::byte{0x11});
    downloads.emplace_back(
        [=, this] { std::copy_n(&sums[first * value_bytes], to.size(), to.data()); });
  }
  void upload(size_t first, size_t count, std::shared_ptr<const float[]> from) override {
    uploads.emplace_back([=, this] { std::copy_n(from.get() + first, count, &results[first]); });
  }
  size_t pending_downloads() override { return downloads.size(); }
  size_t pending_uploads() override { return uploads.size(); }

  void complete_one(Random& random) {
    auto& queue = random.chance(0.5) ? downloads : uploads;
    if (queue.empty()) return;
    queue.front()();
    queue.pop_front();
  }

  size_t value_bytes = 0;
  std::vector<std::byte> sums;
  std::vector<float> results;
  std::deque<std::function<void()>> downloads, uploads;
};

class RandomAllReduce {
 public:
  RandomAllReduce(uint64_t seed, Sabotage sabotage) : random_(seed) {
    options_ = {.tensors = {{"a", 1 + random_.below(300), random_.chance(0.7)},
                            {"b", 70, random_.chance(0.5)}},
                .precision = seed % 4 ? SumPrecision::fixed64 : SumPrecision::float32,
                .bits = seed % 4 < 2    ? 0u
                        : seed % 4 == 2 ? 8u
                                        : 4u,
                .tuning = {.chunk_values = 1 + random_.below(80),
                           .window_bytes = 1 + random_.below(2000),
                           .sabotage = sabotage}};
    alone_.emplace(options_);
    const auto count = static_cast<uint32_t>(1 + random_.below(7));
    const uint64_t machines = 1 + random_.below(4);
    for (NodeId id{0}; id.value < count; ++id.value) {
      const Host host{
          .memory = std::make_shared<SimulatedMemory>(segments_, 1 + random_.below(machines),
                                                      [this] { return random_.chance(0.05); })};
      nodes_.emplace_back(id, count, options_, host);
      if (random_.chance(0.5)) nodes_.back().device = std::make_shared<LateCopies>();
      post(id, id, [](Node& node, Outbox& out) { node.sum.start(out); });
    }
  }

  bool is_correct() try { return step_is_correct() && step_is_correct(); } catch (const Error&) {
    return false;
  }

 private:
  struct Node {
    Node(NodeId id, uint32_t count, const Options& options, Host its_host)
        : host(std::move(its_host)),
          accumulator(options, host.memory.get()),
          sum(id, count, options.tuning, host, accumulator) {}
    Host host;
    Accumulator accumulator;
    ChunkedSum sum;
    std::shared_ptr<LateCopies> device;
    StepOutcome outcome = kOutcome;
    std::vector<float> result;
  };
  using Action = std::function<void(Node&, Outbox&)>;

  void post(NodeId from, NodeId to, Action action) {
    links_[{from, to}].push_back(std::move(action));
  }

  // The device also has a download left that an earlier generation has asked for.
  void move_to_device(Node& node) {
    const std::span<std::byte> sums = node.accumulator.sums();
    node.device->value_bytes = node.accumulator.bytes_per_value();
    node.device->sums.assign_range(sums);
    node.device->results.assign(node.accumulator.size(), NAN);
    node.device->downloads.emplace_back([sums] { std::ranges::fill(sums, std::byte{0x22}); });
    std::ranges::fill(sums, std::byte{0x33});
    node.outcome.totals.place =
        random_.chance(0.7) ? ResultPlace::device_results : ResultPlace::host;
  }

  bool step_is_correct() {
    std::vector<float> expected(nodes_[0].accumulator.size());
    const OpenStep open{.step = steps_++, .ranges = std::vector<Range>(2)};
    alone_->clear();
    for (NodeId id{0}; id.value < nodes_.size(); ++id.value) {
      // A node has gradients for no tensor, for the first, or for both.
      const uint64_t used = id.value == 0 ? 2 : random_.below(3);
      std::vector<std::vector<float>> tensors(2);
      for (size_t t = 0, at = 0; t < used; ++t) {
        tensors[t].resize(options_.tensors[t].size);
        for (float& value : tensors[t]) {
          value = static_cast<float>(random_.below(200)) - 100;
          expected[at++] += value;
        }
      }
      const auto add_to = [=](Accumulator& sum) {
        sum.add(std::vector<std::span<const float>>{tensors[0], tensors[1]}, 1, open, id.value, 8);
      };
      add_to(*alone_);
      post(id, id, [=, this](Node& node, Outbox& out) {
        node.accumulator.clear();
        add_to(node.accumulator);
        if (node.device) move_to_device(node);
        node.sum.begin(node.outcome, open, {used > 0, node.device}, now_, out);
      });
    }
    if (alone_->is_compressed()) {
      const Chunk all{0, expected.size()};
      alone_->finish(all, {alone_->sums_in(alone_->segment(), all)}, {}, kOutcome, open, false);
      alone_->commit(kOutcome);
      std::ranges::copy(alone_->result(all), expected.begin());
    }
    while (!links_.empty()) deliver_one();
    return std::ranges::all_of(
        nodes_, [&](Node& node) { return std::exchange(node.result, {}) == expected; });
  }

  void deliver_one() {
    const auto link =
        std::next(links_.begin(), static_cast<ptrdiff_t>(random_.below(links_.size())));
    const NodeId id = link->first.second;
    Node& node = nodes_[id.value];
    if (node.device) node.device->complete_one(random_);
    now_ = now_ + milliseconds(1);
    Outbox effects;
    link->second.front()(node, effects);
    link->second.pop_front();
    if (link->second.empty()) links_.erase(link);
    for (const Outbox::Send& send : effects.sends) {
      const Envelope message{id, send.to, {}, send.kind, send.body};
      post(id, send.to,
           [=, this](Node& to, Outbox& out) { to.sum.on_message(message, now_, out); });
    }
    for (const auto& wake : effects.wakes)
      post(id, id, [=](Node& to, Outbox& out) { to.sum.on_timer(wake.when, out); });
    if (!node.sum.take_finished()) return;
    const auto result = node.accumulator.result(Chunk{0, node.accumulator.size()});
    node.result.assign_range(
        node.outcome.totals.place == ResultPlace::host ? result : std::span(node.device->results));
    node.accumulator.commit(kOutcome);
    std::ranges::fill(result, 0.5F);
    std::ranges::fill(node.accumulator.sums(), std::byte{0x44});
  }

  Random random_;
  Options options_;
  std::optional<Accumulator> alone_;
  uint64_t steps_ = 0;
  Instant now_;
  SimulatedMemory::Segments segments_;
  std::deque<Node> nodes_;
  std::map<std::pair<NodeId, NodeId>, std::deque<Action>> links_;
};

TEST(ChunkedSum, All_nodes_get_the_total_however_they_are_spread_over_machines) {
  for (uint64_t seed = 1; seed <= 1000; ++seed) {
    ASSERT_TRUE(RandomAllReduce(seed, Sabotage::none).is_correct()) << seed;
  }
}

TEST(ChunkedSum, Each_deliberate_defect_is_caught) {
  for (const Sabotage sabotage :
       {Sabotage::keeps_stale_sums, Sabotage::ignores_late_neighbours, Sabotage::offers_range_early,
        Sabotage::sums_before_download, Sabotage::overlaps_copies, Sabotage::finishes_before_copies,
        Sabotage::finishes_before_readers, Sabotage::hides_failed_mapping}) {
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 100 && !is_caught; ++seed) {
      is_caught = !RandomAllReduce(seed, sabotage).is_correct();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

}  // namespace
}  // namespace hemiola::steps
