// The public calls of Run, Table and Block, which forward to the parts of a runtime::Worker.
#include "hemiola/run.h"

#include <fmt/core.h>

#include <array>
#include <utility>

#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/node/real_node.h"
#include "hemiola/runtime/worker.h"

namespace hemiola {
namespace {

using TablePart = runtime::RowCopies::Part;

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

// Registers the optimizer's learning rate and count of pushes as program state, so that a process
// that resumes the run or replaces another process continues with the leader's values.
void register_optimizer(Run& run, runtime::Worker& worker, TableId table) {
  const TableSpec& spec = worker.declared.table(table).spec;
  if (spec.optimizer.adds()) return;
  run.state("optimizer of " + spec.name, worker.rows.progress_of(table));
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
  return std::move(rows_->pull(std::array{TablePart{id_, keys.all}}, table::ReadKind::pull)[0]);
}
void Table::pull_into(const Keys& keys, std::span<float> rows) const {
  rows_->pull_into(id_, keys.all, rows);
}
Pulled Table::lookup(const Keys& keys) const {
  return std::move(rows_->pull(std::array{TablePart{id_, keys.all}}, table::ReadKind::lookup)[0]);
}
Edited Table::edit(const Keys& keys) const { return rows_->edit(id_, keys); }
void Table::push(const Keys& keys, std::span<const float> updates) const {
  rows_->push(std::array{TablePart{id_, keys.all, updates}});
}
void Table::push(const Keys& keys, std::initializer_list<float> updates) const {
  push(keys, std::span(updates));
}
void Table::set_learning_rate(double rate) const { rows_->set_learning_rate(id_, rate); }
void Table::prefetch(const Keys& keys, uint32_t steps) const {
  rows_->prefetch(std::array{TablePart{id_, keys.all}}, steps);
}
std::vector<float> Table::values() const { return rows_->values(id_); }

std::vector<int64_t> KeySampler::draw(uint32_t count) const { return rows_->draw(id_, count); }

PartitionRows Block::partition(const Table& table) const {
  return loops_.partition(*this, table.id());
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
  const bool has_registered_expiry = worker_.declared.expires_rows();
  const TableId id = worker_.declared.add_table(name, shape);
  if (shape.expire_after > 0 && !has_registered_expiry)
    state("steps for expire_after", worker_.expiry.progress);
  register_optimizer(*this, worker_, id);
  return {worker_.rows, id};
}
Table Run::table(TableSpec spec, TableDetails details) {
  const TableId id = worker_.declared.add_table(std::move(spec), std::move(details));
  register_optimizer(*this, worker_, id);
  return {worker_.rows, id};
}
void Run::replica(const std::string& name, std::span<float> values, size_t statistics) {
  const auto table_to_train = worker_.declared.add_replica(name, values, statistics);
  if (table_to_train) worker_.rows.add_replica(*table_to_train, values, statistics);
}

ExactSteps Run::exact_steps(ExactModel model) {
  return ExactSteps(worker_.add_exact_steps(std::move(model)));
}

KeySampler Run::sampler(const Table& table, std::vector<float> weights) {
  const TableSpec& rows = worker_.declared.table(table.id()).spec;
  SamplerSpec spec{rows.name, table.id(), Key{0}, rows.rows};
  if (!weights.empty())
    spec.weights = std::make_shared<const std::vector<float>>(std::move(weights));
  return sampler(std::move(spec));
}
KeySampler Run::sampler(SamplerSpec spec) {
  return {worker_.rows, worker_.declared.add_sampler(std::move(spec))};
}

void Run::hook(Hook::When when, uint32_t rounds,
               std::function<void(const Hook&, Parameters&)> action) {
  worker_.declared.add_hook({when, rounds, std::move(action)});
}
void Run::describe(Description description) { worker_.declared.describe(std::move(description)); }

void Run::state(const std::string& name, std::function<std::string()> save,
                std::function<void(std::string_view)> load) {
  worker_.loops.add_variable(name, {std::move(save), std::move(load)});
}

void Run::state_in_place(const std::string& name, std::span<std::byte> bytes) {
  const auto save = [bytes] {
    return std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  };
  state(name, save, [name, bytes](std::string_view saved) {
    if (saved.size() != bytes.size()) {
      throw Error(
          fmt::format("state `{}` has {} bytes, but {} in the checkpoint; resume with the "
                      "program that wrote it",
                      name, bytes.size(), saved.size()));
    }
    std::memcpy(bytes.data(), saved.data(), bytes.size());
  });
}

std::vector<Pulled> Run::pull(const std::vector<TableKeys>& parts) {
  return worker_.rows.pull(parts_of(parts), table::ReadKind::pull);
}
std::vector<Pulled> Run::lookup(const std::vector<TableKeys>& parts) {
  return worker_.rows.pull(parts_of(parts), table::ReadKind::lookup);
}
void Run::push(const std::vector<TableUpdates>& parts) { worker_.rows.push(parts_of(parts)); }
void Run::prefetch(const std::vector<TableKeys>& parts, uint32_t steps) {
  worker_.rows.prefetch(parts_of(parts), steps);
}

Loop<int> Run::epochs(int count) {
  runtime::RestartableLoops& loops = worker_.loops;
  return Loop<int>(
      [&loops, count, begun = false]() mutable {
        return std::exchange(begun, true) ? loops.next_epoch() : loops.first_epoch(count);
      },
      [&loops] { loops.leave_epochs(); });
}

void Run::commit(std::string_view name, const char* file, int line) {
  worker_.loops.commit(name.empty() ? fmt::format("{}:{}", file, line) : std::string(name));
}

Loop<Examples> Run::blocks(size_t count, size_t size, Purpose purpose, std::string data) {
  return Loop<Examples>([&blocks = worker_.blocks, count, size, purpose, data = std::move(data),
                         begun = false]() mutable {
    if (!std::exchange(begun, true)) blocks.open_examples(count, size, purpose, data);
    return blocks.next_examples();
  });
}

Totals Run::for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body) {
  worker_.blocks.for_each_block(plan, body);
  return totals();
}

BlockPlan Run::grid(const Table& rows, const Table& columns,
                    std::span<const uint32_t> examples) const {
  const auto& row_partitions = worker_.declared.table(rows.id()).details.partitions;
  const auto& column_partitions = worker_.declared.table(columns.id()).details.partitions;
  if (rows.id().value != 0 || columns.id().value != 1 || row_partitions.size() != 1 ||
      column_partitions.size() != 1) {
    throw Error(
        "grid() must be given the first two declared tables, in order, and both need `partitions`");
  }
  const uint32_t height = row_partitions[0].count, width = column_partitions[0].count;
  if (examples.size() != size_t{height} * width) {
    throw Error(
        fmt::format("a grid of {} by {} partitions needs {} example counts, one per block, not {}",
                    height, width, size_t{height} * width, examples.size()));
  }
  BlockPlan plan;
  for (uint32_t b = 0; b < examples.size(); ++b) {
    plan.blocks.push_back({examples[b], b / width, height + b % width});
  }
  // Moving a partition costs about as much as four examples for each of its rows.
  plan.min_examples_to_move = 4 * row_partitions[0].rows_in(0);
  return plan;
}

void Run::add(double value, size_t which) { worker_.blocks.add(value, which); }
const Totals& Run::totals() const { return worker_.blocks.totals(); }
void Run::step(size_t examples) { worker_.blocks.step(examples); }

std::vector<Metric> Run::evaluate(const Evaluation& evaluation) {
  return worker_.blocks.evaluate(evaluation);
}
double Run::sum(double value) { return sum(std::vector{value})[0]; }
std::vector<double> Run::sum(std::vector<double> values) {
  return worker_.operations.run({.name = fmt::format("sum() of {}", values.size()),
                                 .values = std::move(values),
                                 .averages = !worker_.steps});
}
void Run::barrier() { worker_.operations.run({"barrier()"}); }

uint64_t Run::count_rows(const Table& table) {
  runtime::Operations::Call call{
      "count_rows()", fmt::format(" of table {}", table.id().value + 1), {0}};
  call.work = [&](runtime::WorkerGeneration& generation) {
    call.values = {static_cast<double>(worker_.rows.count_owned_keys(generation, table.id()))};
  };
  return static_cast<uint64_t>(worker_.operations.run(call)[0]);
}

std::vector<int64_t> Run::owned_keys(const Table& table) {
  std::vector<int64_t> keys;
  worker_.operations.run({.name = "owned_keys()",
                          .arguments = fmt::format(" of table {}", table.id().value + 1),
                          .work =
                              [&](runtime::WorkerGeneration& generation) {
                                keys = worker_.rows.owned_keys(generation, table.id());
                              },
                          // A run that resumed after this operation would get no keys.
                          .may_stop = false});
  return keys;
}

void Run::once(const std::function<void()>& action) { worker_.once(action); }
void Run::checkpoint() { worker_.checkpoint(); }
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

void Run::log(const std::vector<Metric>& metrics) { worker_.loops.log(metrics); }
void Run::plot(const std::vector<Metric>& metrics) {
  worker_.slot.try_once([&](runtime::WorkerGeneration& generation) {
    runtime::RunReport* report = generation.report();
    if (report && !generation.catching_up()) report->plot(metrics);
  });
}
std::span<const EpochRecord> Run::history() const { return worker_.position.records; }
EventStream& Run::events() { return *worker_.setup.events; }

bool Run::averages() const { return worker_.setup.settings.averages(); }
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
