#include "tests/averaging/average_world.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <stdexcept>
#include <utility>

#include "hemiola/average/replicas/model_link.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {
namespace {

struct Job {
  const Trial& trial;
  Result& result;
  std::vector<std::shared_ptr<ReplicaSet>> sets;
  std::vector<AverageStateMachine*> machines;
  std::vector<const Strategy*> strategies;  // empty until all nodes have one
  std::vector<std::vector<float>> memory;   // by worker, if replicas are borrowed
  std::vector<size_t> in_flight;            // bytes, by sender and receiver
  uint32_t barrier_arrivals = 0;

  void find_strategies() {
    strategies.clear();
    for (const AverageStateMachine* machine : machines) strategies.push_back(&machine->strategy());
  }
};

// Measures what a state machine sends, and lets Trial::alter_messages change it.
class SendInterceptor : public StateMachine {
 public:
  SendInterceptor(std::unique_ptr<StateMachine> inner, Job& job, NodeId self)
      : inner_(std::move(inner)), job_(job), self_(self) {}

  void on(Event& event, Instant now, Outbox& out) override {
    if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
      size_t& bytes = in_flight(arrived->envelope.from, self_);
      bytes -= std::min(bytes, arrived->envelope.body.size());
    }
    const size_t first = out.sends.size();
    inner_->on(event, now, out);
    Result& result = job_.result;
    for (const Outbox::Send& send : std::span(out.sends).subspan(first)) {
      result.largest_message = std::max(result.largest_message, send.body.size());
      in_flight(self_, send.to) += send.body.size();
      result.max_in_flight = std::max(result.max_in_flight, in_flight(self_, send.to));
      if (machine_of(self_) == machine_of(send.to)) continue;
      result.network_bytes[send.kind] += send.body.size();
      result.network_bytes_from[machine_of(self_)] += send.body.size();
    }
    // The mean at the start of a generation ends with a new strategy.
    if (!job_.trial.takes_over.empty()) job_.find_strategies();
    if (job_.trial.alter_messages) job_.trial.alter_messages(out.sends, first);
  }

 private:
  uint64_t machine_of(NodeId node) const {
    return job_.trial.machines.empty() ? node.value : job_.trial.machines[node.value];
  }
  size_t& in_flight(NodeId from, NodeId to) {
    return job_.in_flight[from.value * job_.trial.nodes + to.value];
  }

  std::unique_ptr<StateMachine> inner_;
  Job& job_;
  const NodeId self_;
};

// Copies the state of a strategy into a checkpoint, or back.
class CheckpointFields final : public StateFields {
 public:
  CheckpointFields(Checkpoint& checkpoint, bool saves) : checkpoint_(checkpoint), saves_(saves) {}

  void number(std::string_view name, uint64_t& value) override {
    copy(checkpoint_.counts, name, value);
  }
  void number(std::string_view name, double& value) override {
    copy(checkpoint_.numbers, name, value);
  }
  bool lacks_number(std::string_view name) const override {
    return !saves_ && !checkpoint_.counts.contains(name) && !checkpoint_.numbers.contains(name);
  }
  void floats(std::string_view name, std::vector<float>& values) override {
    copy(checkpoint_.vectors, name, values);
  }
  void floats(std::string_view name, std::span<float> values) override {
    std::vector<float> whole(values.begin(), values.end());
    floats(name, whole);
    if (whole.size() != values.size()) throw std::logic_error("a saved field has another size");
    std::ranges::copy(whole, values.begin());
  }

 private:
  template <class Map, class T>
  void copy(Map& saved, std::string_view name, T& value) {
    if (saves_) saved[std::string(name)] = value;
    value = saved.at(std::string(name));
  }

  Checkpoint& checkpoint_;
  const bool saves_;
};

// The program of one worker.
class Program {
 public:
  Program(WorkerPort& port, Job& job, uint32_t node)
      : port_(port),
        job_(job),
        trial_(job.trial),
        worker_(port.worker()),
        node_(node),
        rows_(is_borrowed() ? std::span(job.memory[worker_.value])
                            : std::span(job.sets[node]->of(worker_).rows(), trial_.floats)),
        elsewhere_(trial_.keeps_model_elsewhere ? rows_.size() : 0),
        model_(trial_.keeps_model_elsewhere ? std::span(elsewhere_) : rows_) {
    if (!trial_.keeps_model_elsewhere) return;
    ModelLink::Copies copies{[this] { copy_from_model(trial_.floats); },
                             [this] { copy_to_model(trial_.floats); }};
    if (trial_.borrowed_arrays == 1)
      copies.add_to_model = std::bind_front(&Program::add_to_model, this);
    link_ = ModelLink(std::move(copies));
  }

  void run() {
    if (is_borrowed()) {
      if (trial_.initialise) trial_.initialise(worker_, model_);
      mean_.are_equal = !trial_.initialise;
      mean_.has_model = worker_ != trial_.worker_without_model;
      take_mean();
      mean_.are_equal = false;
      mean_.has_model = true;
    }
    const uint32_t steps = trial_.steps_of ? trial_.steps_of(worker_) : trial_.steps;
    for (uint32_t pass = 0; pass < trial_.passes; ++pass) {
      for (uint32_t s = 0; s < steps; ++s) take_step(pass * steps + s);
      is_counted_ = false;
      link_.idle(post_);
      if (!trial_.takes_mean_after_each_pass && pass + 1 < trial_.passes) continue;
      take_mean();
      job_.result.distances[pass] += mean_.distance2 / trial_.workers();
      const float* mean = is_borrowed() ? model_.data() : job_.sets[node_]->mean();
      if (worker_.value == 0) job_.result.means.emplace_back(mean, mean + trial_.floats);
    }
    if (!is_borrowed() && worker_ == job_.sets[node_]->place().first_worker()) save();
  }

 private:
  bool is_borrowed() const { return trial_.borrowed_arrays > 0; }

  void call(Call& c) {
    c.done.store(0);
    port_.call(c);
  }

  // Runs `wait`, during which the engine must not touch borrowed rows. Filling them with NaN
  // reveals a read but hides an addition, so `with_nan` is not always set.
  template <class F>
  void guarded(bool with_nan, F&& wait) {
    if (!is_borrowed() || link_.is_lent()) return wait();
    const std::vector<float> rows(rows_.begin(), rows_.end());
    if (with_nan) std::ranges::fill(rows_, NAN);
    const std::vector<float> before(rows_.begin(), rows_.end());
    wait();
    if (std::memcmp(before.data(), rows_.data(), rows_.size_bytes()) != 0) {
      throw std::logic_error("the engine wrote to memory that the program was using");
    }
    std::ranges::copy(rows, rows_.begin());
  }

  void take_time_of_copy(bool with_nan) {
    const auto time = microseconds(static_cast<int64_t>(mix(trial_.seed, ++copies_) % 500));
    if (link_.is_lent()) throw std::logic_error("a copy while the rows are lent");
    guarded(with_nan, [&] { port_.spend(time); });
  }

  // The device is as slow as it may be: it has read the updates only now.
  void copy_from_model(size_t count) {
    for (const auto& [first, update] : std::exchange(unread_updates_, {})) {
      if (!std::ranges::equal(update, rows_.subspan(first, update.size())))
        throw std::logic_error("the engine overwrote an update that the device had not read");
    }
    take_time_of_copy(true);
    std::ranges::copy(model_.first(count), rows_.begin());
    job_.result.values_from_model += is_counted_ ? count : 0;
  }

  void copy_to_model(size_t count) {
    take_time_of_copy(false);
    std::ranges::copy(rows_.first(count), model_.begin());
    job_.result.values_to_model += is_counted_ ? count : 0;
  }

  void add_to_model(size_t first, size_t count) {
    unread_updates_.emplace_back(first, std::ranges::to<std::vector>(rows_.subspan(first, count)));
    for (size_t i = first; i < first + count; ++i) model_[i] += rows_[i];
    job_.result.values_added += is_counted_ ? count : 0;
  }

  void take_step(uint32_t step) {
    guarded(mix(trial_.seed, worker_.value, step) % 2 == 0, [&] {
      port_.spend(trial_.step_duration ? trial_.step_duration(worker_, step) : milliseconds(1));
    });
    if (trial_.apply_step) trial_.apply_step(worker_, step, model_);
    is_counted_ = true;
    const auto end_step = [&] {
      const uint64_t examples = trial_.examples_of ? trial_.examples_of(worker_) : 1;
      job_.result.delays[worker_.value].add(*link_.step(post_, examples));
    };
    const bool is_hidden = trial_.is_hidden_in_call && trial_.is_hidden_in_call(worker_, step);
    is_hidden ? guarded(true, end_step) : end_step();
    job_.result.step_ends[worker_.value].push_back(port_.now());
  }

  // A mean of borrowed replicas is followed by a barrier.
  void take_mean() {
    if (trial_.keeps_model_elsewhere) copy_from_model(rows_.size());
    call(mean_);
    if (!is_borrowed()) return;
    if (trial_.keeps_model_elsewhere) copy_to_model(rows_.size());
    auto& means = job_.result.after_means[worker_.value];
    means.emplace_back(model_.begin(), model_.end());
    if (++job_.barrier_arrivals == trial_.workers()) job_.find_strategies();
    guarded(false, [&] {
      while (job_.barrier_arrivals < means.size() * trial_.workers()) {
        port_.sleep(microseconds(300));
      }
    });
  }

  void save() {
    const ReplicaSet& set = *job_.sets[node_];
    Checkpoint& checkpoint = job_.result.checkpoints[node_];
    CheckpointFields fields(checkpoint, true);
    CheckpointCall save_call;
    save_call.fields = &fields;
    call(save_call);
    checkpoint.mean.assign(set.mean(), set.mean() + set.layout().floats());
    for (uint32_t w = 0; w < trial_.workers_per_node; ++w) {
      const float* rows = set.of(WorkerId{worker_.value + w}).rows();
      checkpoint.rows.emplace_back(rows, rows + set.layout().floats());
    }
  }

  WorkerPort& port_;
  Job& job_;
  const Trial& trial_;
  const WorkerId worker_;
  const uint32_t node_;
  const std::span<float> rows_;
  std::vector<float> elsewhere_;
  const std::span<float> model_;  // one of these two
  const ModelLink::Port post_ = [this](AverageCall& c) { call(c); };
  ModelLink link_;
  std::vector<std::pair<size_t, std::vector<float>>> unread_updates_;  // with their positions
  uint64_t copies_ = 0;
  bool is_counted_ = false;  // copies are counted in steps
  MeanCall mean_;
};

AverageOptions options_of(const Trial& trial) {
  AverageOptions options = trial.options;
  options.seed = trial.seed;
  if (!trial.has_tiny_chunks) return options;
  const size_t most = std::clamp<size_t>(trial.floats / 2, 1, 7);
  options.chunking.values =
      std::max<size_t>(1 + mix(trial.seed, 1) % most, (trial.floats + 9) / 10);
  options.chunking.window = 1 + static_cast<uint32_t>(mix(trial.seed, 2) % 3);
  return options;
}

// Splits `all` into `parts` consecutive arrays, of which some may be empty.
std::vector<std::span<float>> cut_into(uint32_t parts, std::span<float> all) {
  std::vector<std::span<float>> arrays;
  for (size_t i = 0; i < parts; ++i) {
    const size_t from = all.size() * i / parts;
    arrays.push_back(all.subspan(from, all.size() * (i + 1) / parts - from));
  }
  return arrays;
}

std::unique_ptr<ReplicaSet> make_replicas(Job& job, const Place& place) {
  const Trial& trial = job.trial;
  if (trial.borrowed_arrays > 0) {
    std::vector<BorrowedMemory> memory;
    for (uint32_t w = 0; w < trial.workers_per_node; ++w) {
      const std::span<float> all = job.memory.emplace_back(trial.floats + trial.statistics);
      memory.push_back({cut_into(trial.borrowed_arrays, all.first(trial.floats)),
                        cut_into(trial.borrowed_arrays, all.subspan(trial.floats)),
                        trial.keeps_model_elsewhere && trial.borrowed_arrays == 1});
    }
    return std::make_unique<ReplicaSet>(std::move(memory), place, options_of(trial));
  }
  // The table has either one row or rows of one number, so that all numbers are contiguous.
  const bool has_many_rows = trial.options.rule.merges();
  TableSpec spec{.name = "x",
                 .rows = has_many_rows ? trial.floats : 1,
                 .row_length = has_many_rows ? 1 : trial.floats};
  if (trial.options.merge.rule == MergePlan::Rule::adagrad)
    spec = {"x", trial.floats / 2, 2, 1, {}};
  return std::make_unique<ReplicaSet>(trial.tables.empty() ? std::vector{spec} : trial.tables,
                                      place, options_of(trial));
}

void resume(const Trial& trial, ReplicaSet& set, AverageStateMachine& machine) {
  Checkpoint checkpoint = trial.resumes_from[set.place().self.value];
  std::ranges::copy(checkpoint.mean, set.mean());
  for (uint32_t w = 0; w < trial.workers_per_node; ++w) {
    std::ranges::copy(checkpoint.rows[w],
                      set.of(WorkerId{set.place().first_worker().value + w}).rows());
  }
  CheckpointFields fields(checkpoint, false);
  machine.resume(trial.resumes_state ? &fields : nullptr);
}

std::unique_ptr<AverageStateMachine> make_state_machine(Job& job, const Place& place) {
  const Trial& trial = job.trial;
  const bool is_later = !trial.takes_over.empty();
  std::shared_ptr<ReplicaSet> set = is_later ? trial.takes_over[place.self.value] : nullptr;
  if (!set) {
    set = make_replicas(job, place);
    if (is_later) set->on_joining_running_job();
  }
  set->move_to(place, trial.hides_machines ? std::vector<uint64_t>() : trial.machines);
  auto machine = std::make_unique<AverageStateMachine>(*set, is_later);
  if (!trial.resumes_from.empty()) resume(trial, *set, *machine);
  job.sets.push_back(set);
  job.machines.push_back(machine.get());
  return machine;
}

}  // namespace

double Result::mean(size_t at) const {
  double sum = 0;
  for (const auto& v : values) sum += v[at];
  return sum / static_cast<double>(values.size());
}

double Result::max_distance_from(std::span<const double> wanted) const {
  double most = 0;
  for (const auto& v : values) {
    for (size_t i = 0; i < v.size(); ++i)
      most = test::larger_error(most, std::abs(v[i] - wanted[i]));
  }
  return most;
}

Result run(const Trial& trial) {
  Result result;
  result.step_ends.resize(trial.workers());
  result.delays.resize(trial.workers());
  result.distances.resize(trial.passes);
  result.after_means.resize(trial.workers());
  result.checkpoints.resize(trial.nodes);
  Job job{.trial = trial, .result = result};
  job.in_flight.resize(trial.nodes * trial.nodes);
  sim::WorldOptions options;
  options.seed = trial.seed;
  options.network = trial.network;
  options.start_spread = trial.start_spread;
  options.faults = trial.faults;
  options.deadline = trial.deadline;
  if (trial.after_event) {
    options.after_event = [&] {
      if (!job.strategies.empty()) trial.after_event(job.strategies);
    };
  }
  sim::World world(options);
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < trial.nodes; ++n) {
    const Place place{NodeId{n}, trial.nodes, trial.workers_per_node};
    auto machine = make_state_machine(job, place);
    auto core = std::make_unique<NodeCore>(NodeId{n});
    core->add(StateMachineId::average,
              std::make_unique<SendInterceptor>(std::move(machine), job, NodeId{n}));
    world.add_node(std::move(core), [&job, n](WorkerPort& port) { Program(port, job, n).run(); });
    membership.members.push_back({NodeId{n}, "sim", trial.workers_per_node, place.first_worker()});
  }
  if (trial.borrowed_arrays == 0) job.find_strategies();
  world.start_without_cluster(membership, !trial.takes_over.empty());
  result.outcome = world.run();
  for (uint32_t n = 0; n < job.strategies.size(); ++n) {
    const Strategy& strategy = *job.strategies[n];
    for (const auto& [reason, times] : strategy.reasons()) result.reasons[reason] += times;
    result.bytes_sent += world.counters(NodeId{n}).bytes_sent;
    result.messages += world.counters(NodeId{n}).messages_sent;
    for (uint32_t w = 0; w < trial.workers_per_node; ++w) {
      const WorkerId worker{n * trial.workers_per_node + w};
      const std::span<const float> values = job.sets[n]->of(worker).values();
      result.values.emplace_back(values.begin(), values.end());
    }
  }
  if (!result.outcome.finished && trial.borrowed_arrays == 0 &&
      result.outcome.end >= trial.deadline) {
    for (AverageStateMachine* machine : job.machines) machine->prepare_handover();
    result.handed_over = job.sets;
  }
  return result;
}

Trial after_change(Trial trial, const Result& before, const std::vector<uint32_t>& lost,
                   const std::vector<uint64_t>& joining) {
  const std::vector<uint64_t> machines = std::exchange(trial.machines, {});
  trial.takes_over.clear();
  for (uint32_t n = 0; n < trial.nodes; ++n) {
    if (std::ranges::contains(lost, n)) continue;
    trial.machines.push_back(machines.at(n));
    trial.takes_over.push_back(before.handed_over.at(n));
  }
  trial.machines.append_range(joining);
  trial.nodes = static_cast<uint32_t>(trial.machines.size());
  trial.takes_over.resize(trial.nodes);
  trial.deadline = Trial().deadline;
  return trial;
}

std::vector<std::vector<float>> set_random_initial_values(Trial& trial) {
  Random random(mix(trial.seed, 0x5ca77e7));
  std::vector<std::vector<float>> starts(trial.workers());
  for (auto& start : starts) {
    for (uint32_t i = 0; i < trial.floats; ++i) {
      start.push_back(static_cast<float>(random.below(201)) - 100);
    }
  }
  trial.apply_step = [starts](WorkerId worker, uint32_t step, std::span<float> values) {
    for (size_t i = 0; i < values.size() && step == 0; ++i) values[i] += starts[worker.value][i];
  };
  return starts;
}

std::vector<double> mean_of(const std::vector<std::vector<float>>& vectors) {
  std::vector<double> mean(vectors[0].size());
  for (const auto& v : vectors) {
    for (size_t i = 0; i < v.size(); ++i) mean[i] += v[i] / static_cast<double>(vectors.size());
  }
  return mean;
}

}  // namespace hemiola::averaging
