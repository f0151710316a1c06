// The public calls of Run, Table and Block, which forward to the parts of a runtime::Worker.
#include "hemiola/run.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/loops/grid.h"
#include "hemiola/runtime/node/real_node.h"
#include "hemiola/runtime/rows/owned_keys.h"
#include "hemiola/runtime/worker.h"

namespace hemiola {
namespace {

using runtime::TablePart;

std::vector<TablePart> parts_of(const std::vector<TableKeys>& reads) {
  std::vector<TablePart> parts;
  for (const auto& [table, keys] : reads) parts.push_back({table.id(), keys.all});
  return parts;
}

std::vector<TablePart> parts_of(const std::vector<TableUpdates>& pushes) {
  std::vector<TablePart> parts;
  for (const auto& [table, keys, updates] : pushes)
    parts.push_back({table.id(), keys.all, updates});
  return parts;
}

}  // namespace

Init constant(double value) { return {{Initialiser::Kind::constant, static_cast<float>(value)}}; }
Init uniform(double low, double high) {
  return {{Initialiser::Kind::uniform, static_cast<float>(low), static_cast<float>(high)}};
}
Init normal(double deviation) {
  return {{Initialiser::Kind::normal, 0, static_cast<float>(deviation)}};
}
Init values(std::vector<float> row_after_row) {
  return {{Initialiser::Kind::given},
          std::make_shared<const std::vector<float>>(std::move(row_after_row))};
}

Pulled Table::pull(const Keys& keys) const {
  return std::move(
      worker_->model.reads.pull(std::array{TablePart{id_, keys.all}}, table::ReadKind::pull)[0]);
}
void Table::pull_into(const Keys& keys, std::span<float> rows) const {
  worker_->model.reads.pull_into(id_, keys.all, rows);
}
Pulled Table::lookup(const Keys& keys) const {
  return std::move(
      worker_->model.reads.pull(std::array{TablePart{id_, keys.all}}, table::ReadKind::lookup)[0]);
}
Edited Table::edit(const Keys& keys) const {
  worker_->boundaries.before_write();
  return worker_->model.reads.edit(id_, keys);
}
void Table::push(const Keys& keys, std::span<const float> updates) const {
  worker_->boundaries.before_write();
  worker_->model.pushes.push(std::array{TablePart{id_, keys.all, updates}});
}
void Table::push(const Keys& keys, std::initializer_list<float> updates) const {
  push(keys, std::span(updates));
}
void Table::set_learning_rate(double rate) const {
  worker_->model.optimizers.set_learning_rate(id_, rate);
}
void Table::prefetch(const Keys& keys, uint32_t steps) const {
  worker_->model.reads.prefetch(std::array{TablePart{id_, keys.all}}, steps);
}
std::vector<float> Table::values() const { return worker_->model.reads.values(id_); }

std::vector<int64_t> KeySampler::draw(uint32_t count, std::optional<uint64_t> seed) const {
  std::vector<Key> keys(count);
  if (seed) {
    if (!distribution_)
      distribution_ = std::make_shared<Distribution>(worker_->declared.samplers()[id_]);
    Random random(mix(*seed, id_));
    for (Key& key : keys) key = distribution_->draw(random);
  } else if (worker_->declared.exact_steps()) {
    throw Error(
        "under exact steps draw() needs a seed, which depends on the step and the micro-batch");
  } else {
    worker_->slot.until_done([&](runtime::WorkerGeneration& generation) {
      Parameters& parameters = generation.state->training();
      if (count > 0) parameters.sample(parameters.prepare_sample(id_, count, 0, 1), keys);
    });
  }
  std::vector<int64_t> drawn;
  for (const Key key : keys) drawn.push_back(static_cast<int64_t>(key.value));
  return drawn;
}

PartitionRows Block::partition(const Table& table) const {
  return grid_.partition(*this, table.id());
}

Run::Run(runtime::Worker& worker) : worker_(worker) {}

Run::Run(runtime::Worker& worker, std::unique_ptr<runtime::RealNode> node)
    : worker_(worker), node_(std::move(node)) {}

Run::~Run() {
  if (!node_ || worker_.result) return;
  if (std::uncaught_exceptions() > 0) {
    worker_.fail(std::runtime_error("the program has left the job with an exception"));
  } else {
    worker_.fail(Error("the program has left the job without calling finish()"));
  }
}

Table Run::table(const std::string& name, const TableShape& shape) {
  const TableId id = worker_.declared.add_table(name, shape);
  worker_.model.optimizers.add_table(id, worker_.variables);
  return {worker_, id};
}
Table Run::table(TableSpec spec, TableDetails details) {
  const TableId id = worker_.declared.add_table(std::move(spec), std::move(details));
  worker_.model.optimizers.add_table(id, worker_.variables);
  return {worker_, id};
}
void Run::replica(const std::string& name, const AveragedValues& memory) {
  const auto table_to_train = worker_.declared.add_replica(name, memory);
  if (table_to_train) worker_.model.mirrored.add(*table_to_train, memory);
}

ExactSteps Run::exact_steps(ExactModel model) {
  worker_.declared.add_exact_steps(model);
  worker_.program.declare(std::move(model));
  return ExactSteps(worker_);
}

KeySampler Run::sampler(const Table& table, std::vector<float> weights) {
  const TableSpec& rows = worker_.declared.table(table.id()).spec;
  SamplerSpec spec{rows.name, table.id(), Key{0}, rows.rows};
  if (!weights.empty())
    spec.weights = std::make_shared<const std::vector<float>>(std::move(weights));
  return sampler(std::move(spec));
}
KeySampler Run::sampler(SamplerSpec spec) {
  return {worker_, worker_.declared.add_sampler(std::move(spec))};
}

void Run::hook(Hook::When when, uint32_t rounds,
               std::function<void(const Hook&, Parameters&)> action) {
  worker_.declared.add_hook({when, rounds, std::move(action)});
}
void Run::describe(Description description) { worker_.declared.describe(std::move(description)); }

void Run::require_same(const std::vector<Fingerprint>& fingerprints) {
  worker_.same_job.require(fingerprints);
}

void Run::state(const std::string& name, std::function<std::string()> save,
                std::function<void(std::string_view)> load) {
  if (worker_.position.here().epoch || worker_.steps.loops_begun() > 0) {
    throw Error(
        fmt::format("state `{}` is registered too late: do it before the training loop", name));
  }
  worker_.variables.add(name, {std::move(save), std::move(load)});
}

void Run::compare_state(std::function<std::vector<Fingerprint>(uint64_t steps)> fingerprints) {
  if (worker_.slot.was_used())
    throw Error("call compare_state() before any loop or collective operation");
  if (worker_.config.max_nodes() > 1)
    worker_.state_comparison.fingerprints_of_state = std::move(fingerprints);
}

void Run::state_in_place(const std::string& name, std::span<std::byte> bytes) {
  const auto variable = runtime::Variables::in_place(name, bytes);
  state(name, variable.save, variable.load);
}

std::vector<Pulled> Run::pull(const std::vector<TableKeys>& parts) {
  return worker_.model.reads.pull(parts_of(parts), table::ReadKind::pull);
}
std::vector<Pulled> Run::lookup(const std::vector<TableKeys>& parts) {
  return worker_.model.reads.pull(parts_of(parts), table::ReadKind::lookup);
}
void Run::push(const std::vector<TableUpdates>& parts) {
  worker_.boundaries.before_write();
  worker_.model.pushes.push(parts_of(parts));
}
void Run::prefetch(const std::vector<TableKeys>& parts, uint32_t steps) {
  worker_.model.reads.prefetch(parts_of(parts), steps);
}

Loop<int> Run::epochs(int count) {
  const auto has_begun = std::make_shared<bool>();
  return Loop<int>(
      [&worker = worker_, count, has_begun] {
        worker.steps.leave();
        if (*has_begun) return worker.epochs.next();
        const auto first = worker.epochs.first(static_cast<uint32_t>(std::max(count, 0)));
        *has_begun = true;
        return first;
      },
      [&worker = worker_, has_begun] {
        if (!*has_begun || !worker.position.epoch()) return;
        worker.steps.leave();
        worker.epochs.leave();
      });
}

Loop<Examples> Run::blocks(size_t count, size_t size, BlockOptions options) {
  return Loop<Examples>([&blocks = worker_.blocks, count, size, options = std::move(options),
                         begun = false]() mutable {
    return std::exchange(begun, true) ? blocks.next_examples(count, size)
                                      : blocks.first_examples(count, size, options);
  });
}

Totals Run::for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body) {
  worker_.blocks.for_each_block(plan, body);
  return totals();
}

BlockPlan Run::grid(const Table& rows, const Table& columns,
                    std::span<const uint32_t> examples) const {
  return plan_grid(worker_.declared, rows.id(), columns.id(), examples);
}

void Run::add(double value, size_t which) { worker_.blocks.add(value, which); }
const Totals& Run::totals() const { return worker_.blocks.totals(); }
void Run::step(size_t examples) { worker_.blocks.step(examples); }

std::vector<Metric> Run::evaluate(const Evaluation& evaluation) {
  std::vector<Metric> metrics = worker_.blocks.evaluate(evaluation);
  worker_.results.note_evaluation();
  return metrics;
}
double Run::sum(double value) { return sum(std::vector{value})[0]; }
std::vector<double> Run::sum(std::vector<double> values) {
  return worker_.collective({.name = fmt::format("sum() of {}", values.size()),
                             .values = std::move(values),
                             .averages = !worker_.program.exists()});
}
void Run::barrier() { worker_.collective({"barrier()"}); }

uint64_t Run::count_rows(const Table& table) {
  runtime::Operations::Call call{
      "count_rows()", fmt::format(" of table {}", table.id().value + 1), {0}};
  call.work = [&](runtime::WorkerGeneration& generation) {
    call.values = {static_cast<double>(runtime::count_owned_keys(
        generation, table.id(), worker_.declared.table(table.id()).spec))};
  };
  return static_cast<uint64_t>(worker_.collective(call)[0]);
}

std::vector<int64_t> Run::owned_keys(const Table& table) {
  std::vector<int64_t> keys;
  worker_.collective({.name = "owned_keys()",
                      .arguments = fmt::format(" of table {}", table.id().value + 1),
                      .work = [&](runtime::WorkerGeneration& generation) {
                        keys = runtime::owned_keys(generation, table.id(),
                                                   worker_.declared.table(table.id()).spec);
                      }});
  return keys;
}

void Run::once(const std::function<void()>& action) { worker_.once(action); }
void Run::checkpoint() {
  worker_.boundaries.before_collective("checkpoint()");
  if (!worker_.position.target()) worker_.boundaries.request_checkpoint();
}
void Run::save() { worker_.save(); }

Result Run::finish() {
  const Result result = worker_.result ? *worker_.result : worker_.finish();
  if (node_) node_->wait_until_over();
  return result;
}

void Run::fail(const std::exception& error) {
  if (!worker_.result) worker_.fail(error);
  if (node_) node_->wait_until_over();
}

void Run::log(const std::vector<Metric>& metrics) { worker_.epochs.log(metrics); }
void Run::plot(const std::vector<Metric>& metrics) {
  worker_.slot.try_once([&](runtime::WorkerGeneration& generation) {
    if (worker_.position.target() || !generation.is_writer()) return;
    if (generation.node.recorder) generation.node.recorder->observe(MetricsPlotted{metrics});
    events().emit(MetricsPlotted{metrics});
  });
}
std::span<const EpochRecord> Run::history() const { return worker_.records.all(); }
EventStream& Run::events() { return *worker_.setup.events; }

bool Run::averages() const { return worker_.setup.settings.averages(); }
bool Run::compresses() const {
  return worker_.setup.engine().sync.average.codec != CodecRule::Kind::none;
}
uint64_t Run::seed() const { return worker_.setup.engine().seed; }
int Run::workers() const {
  return static_cast<int>(worker_.setup.settings.nodes() * worker_.setup.settings.workers());
}
int Run::id() const { return static_cast<int>(worker_.id); }
int Run::planned_workers() {
  return worker_.query_generation(
      [](auto& generation) { return static_cast<int>(generation.node.planned_workers); });
}
bool Run::is_leader() {
  return worker_.query_generation([](auto& generation) { return generation.is_leader(); });
}
bool Run::is_writer() {
  return worker_.query_generation([](auto& generation) { return generation.is_writer(); });
}
void Run::copy_model_at_break(bool copies) { worker_.boundaries.copies_model_at_break = copies; }
bool Run::has_state() {
  worker_.slot.start();
  return !worker_.position.target();
}
bool Run::has_asked_to_join() const { return worker_.slot.was_used(); }
bool Run::admits_nodes() const { return worker_.setup.engine().survives(); }
double Run::now() {
  return worker_.query_generation(
      [](auto& generation) { return (generation.port.now() - Instant{}).seconds(); });
}

void Run::spend(double seconds) {
  if (!(seconds >= 0 && seconds <= 1e6)) {
    throw Error(fmt::format("spend() takes 0 to 1e6 seconds, not {}", seconds));
  }
  worker_.slot.try_once(
      [&](auto& generation) { generation.port.spend(hemiola::seconds(seconds)); });
}

Run join(const Config& config) {
  auto node = std::make_unique<runtime::RealNode>(config);
  runtime::Worker& worker = node->only_worker();
  return Run(worker, std::move(node));
}

Result run(const Config& config, const Program& program) {
  return runtime::RealNode(config).run(program);
}
Result run(const Config& config, const std::function<void(Run&)>& work) {
  return run(config, Program{{}, work});
}

}  // namespace hemiola
