#include "hemiola/runtime/worker/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/average/graphs/graph_for_test.h"
#include "hemiola/average/graphs/topology.h"
#include "hemiola/core/random.h"
#include "hemiola/io/file_name.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/storage/snapshot_parts.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::runtime {
namespace {

constexpr uint64_t kMaxRows = UINT32_MAX - 1, kMaxRowLength = 1 << 24;
constexpr const char* kWeightsOfExactSteps = "dense";  // the table that stores them
constexpr size_t kReplicaRow = 256;                    // floats in a row of a replica's table
// Limits on the number of rounds of "merge" in an epoch. With fewer rounds the nodes learn worse.
constexpr uint64_t kMinMergeRounds = 8, kMaxMergeRounds = 1 << 16;

std::string initial_values_text(const DeclaredTable& table) {
  const Initialiser& init = table.spec.init;
  if (const auto& values = table.initial_values) {
    return fmt::format("values with hash {}", hash_bytes(std::as_bytes(std::span(*values))) >> 32);
  }
  if (init.kind == Initialiser::Kind::normal) return fmt::format("normal({})", init.b);
  if (init.kind == Initialiser::Kind::uniform)
    return fmt::format("uniform({}, {})", init.a, init.b);
  return fmt::format("{}", init.a);
}

std::string optimizer_text(const RowOptimizer& optimizer) {
  constexpr const char* kNames[] = {"add", "sgd", "adagrad", "rowwise_adagrad", "adam"};
  return fmt::format("{}(learning rate {}, weight decay {}, epsilon {}, betas {} and {})",
                     kNames[static_cast<size_t>(optimizer.kind)], optimizer.learning_rate,
                     optimizer.weight_decay, optimizer.epsilon, optimizer.beta1, optimizer.beta2);
}

template <class T>
void require_known_tables(const char* key, const std::map<std::string, T>& by_table,
                          const Declarations& declared) {
  for (const auto& [name, value] : by_table) {
    std::string known;
    bool found = false;
    for (const DeclaredTable& table : declared.tables()) {
      found = found || table.spec.name == name;
      known += fmt::format("{}`{}`", known.empty() ? "" : ", ", table.spec.name);
    }
    if (found) continue;
    throw Error(fmt::format("`{}` names `{}`, but the tables of model {} are: {}", key, name,
                            declared.description().kind, known.empty() ? "(no tables)" : known));
  }
}

// Empty unless the topology is defined in a file.
std::vector<Edge> edges_of_topology(const std::string& topology) {
  const std::string path = topology.empty() ? "" : parse_topology(topology).path;
  if (path.empty()) return {};
  // The path may come from the record of a stranger's run, and name a pipe or a device.
  const std::string text = read_regular_file(path);
  if (text.empty()) {
    throw Error(
        fmt::format("cannot read {}, the file named in sync.topology; it must be a regular file "
                    "that is not empty",
                    path));
  }
  return parse_edges(text, path);
}

void require_scheme_for_exactly_once(const std::string& name, const SyncOptions& sync) {
  if (sync.averages() || sync.coding.lossy() || sync.updates != SyncOptions::Updates::locked) {
    throw Error(fmt::format(
        "`{}` is exactly_once, so it needs a scheme that adds updates (shared, bsp, ssp, "
        "essp, async) and cannot be used with sync.compress or sync.updates=lockfree",
        name));
  }
  if (!sync.placement_of(name).adapts()) return;
  throw Error(fmt::format(
      "`{0}` is exactly_once, so its rows must not move: set sync.placements.{0}=static", name));
}

GrowthLimits growth_limits_of(const std::string& name, const TableShape& shape,
                              const SyncOptions& sync) {
  if (shape.admit_after == 0 || shape.admit_after > GrowthLimits::kMaxAdmitAfter) {
    throw Error(fmt::format("`admit_after` of `{}` must be 1 to {}, not {}", name,
                            GrowthLimits::kMaxAdmitAfter, shape.admit_after));
  }
  const GrowthLimits limits{.admit_after = static_cast<uint32_t>(shape.admit_after),
                            .expire_after = shape.expire_after};
  if (!limits.any()) return limits;
  const std::string subject =
      fmt::format("`{}` has `{}`", name, limits.admit_after > 1 ? "admit_after" : "expire_after");
  if (shape.rows > 0 || shape.exactly_once || shape.state_dim > 0) {
    throw Error(fmt::format("{}, so leave out `{}`", subject,
                            shape.rows > 0       ? "rows"
                            : shape.exactly_once ? "exactly_once"
                                                 : "state_dim"));
  }
  if (!sync.averages() && sync.staleness_of(name).strict) {
    throw Error(subject + ", which \"bsp strict\" does not allow; choose bsp");
  }
  return limits;
}

void require_valid_optimizer(const DeclaredTable& table) {
  const TableSpec& spec = table.spec;
  const RowOptimizer& optimizer = spec.optimizer;
  const auto is_below = [](float x, float limit) { return x >= 0 && x < limit; };
  if (!is_below(optimizer.learning_rate, INFINITY) || !is_below(optimizer.weight_decay, INFINITY) ||
      !is_below(optimizer.epsilon, INFINITY) || optimizer.epsilon == 0 ||
      !is_below(optimizer.beta1, 1) || !is_below(optimizer.beta2, 1)) {
    throw Error(
        fmt::format("`{}` has the optimizer {}, but its parameters must be finite and not "
                    "negative, with epsilon above 0 and the betas below 1",
                    spec.name, optimizer_text(optimizer)));
  }
  const uint64_t length =
      spec.values() + optimizer.state_length(spec.values()) + table.growth.columns();
  if (spec.row_length != length) {
    throw Error(fmt::format("`{}` has {} values and an optimizer, so its row_length must be {}",
                            spec.name, spec.values(), length));
  }
}

bool needs_parameter_server(const TableSpec& spec) {
  return spec.sparse() || !spec.optimizer.adds();
}

std::string why_on_parameter_server(const TableSpec& spec) {
  return fmt::format("`{}` {}", spec.name,
                     spec.sparse() ? "has no `rows` and is therefore sparse" : "has an optimizer");
}

// Only the tables of a parameter server can be sparse or have an optimizer, because rotated
// partitions and averaged tables are plain arrays that the workers change in place. Whether the
// tables are averaged is known only after all declarations, so close() checks that case.
void require_parameter_server(const DeclaredTable& table, const SyncOptions& sync) {
  const TableSpec& spec = table.spec;
  const std::string subject = why_on_parameter_server(spec);
  if (sync.placement_of(spec.name).rotates()) {
    throw Error(subject + ", which \"rotate\" does not allow; choose a scheme such as ssp(3)");
  }
  if (!table.details.partitions.empty()) throw Error(subject + ", so it cannot have partitions");
  if (!spec.sparse()) return;
  if (spec.init.kind == Initialiser::Kind::given) {
    throw Error(subject +
                ", so it cannot have explicit initial values; push them, or give it `rows`");
  }
  if (!table.details.kinds.empty() || table.details.names) {
    throw Error(subject +
                ", so its rows are identified by their keys and cannot have names or kinds");
  }
}

// Schemes without a mean of all nodes adapt to a slow link, so they have no least traffic.
void describe_scheme(const AverageOptions& scheme, size_t values, steps::Options& steps) {
  using enum AverageRule::Kind;
  const AverageRule& rule = scheme.rule;
  StepWork& work = steps.local_work;
  work.steps_per_round = std::max(rule.every, 1u);
  work.overlaps = rule.kind == diloco || rule.kind == gossip;
  if (rule.keeps_replicas_equal())
    work.bytes = 2 * encoded_bytes(scheme, values) / work.steps_per_round;
  const bool skips_nodes =
      rule.kind == backup || (rule.kind == groups && rule.quorum < rule.members);
  using enum steps::Rounds;
  steps.rounds = work.overlaps ? need_nobody
                 : skips_nodes ? need_each_node_sometimes
                               : need_all_nodes;
}

TableShape shape_of_replica(size_t values) {
  const size_t length = std::min(values, kReplicaRow);
  return {.rows = (values + length - 1) / length, .dim = length};
}

void require_nodes_for_compression(const SyncOptions& sync) {
  if (!sync.scheme->shared || sync.average.codec == CodecRule::Kind::none) return;
  throw Error("sync.compress = \"" + sync.average.codec.name() +
              "\" is for messages between nodes, but sync.scheme = \"shared\" has only one "
              "node; leave it out");
}

void describe_compression(const CodecRule& codec, steps::Options& steps) {
  if (codec == CodecRule::Kind::none) return;
  if (codec != CodecRule("quantise(8)") && codec != CodecRule("quantise(4)")) {
    throw Error(fmt::format(
        "exact steps cannot use sync.compress = \"{}\"; choose \"quantise(8)\" or \"quantise(4)\"",
        codec.name()));
  }
  if (steps.precision != SumPrecision::fixed64) {
    throw Error(
        "sync.compress rounds the gradients of exact steps to integers, so it cannot be used with "
        "the precision float32; leave the precision out");
  }
  steps.bits = codec.bits;
}

void require_both_copies(const AveragedValues& memory) {
  const bool has_any = memory.copy_from_model || memory.copy_to_model || memory.add_to_model;
  if (has_any && !(memory.copy_from_model && memory.copy_to_model))
    throw Error("a model that is kept elsewhere needs both `copy_from_model` and `copy_to_model`");
}

}  // namespace

void Declarations::require_open(const std::string& what) const {
  if (!closed_) return;
  throw Error(
      what + " is declared too late: make all declarations before calling any other method of Run");
}

TableId Declarations::add_table(const std::string& name, const TableShape& shape) {
  const uint64_t length = shape.dim + shape.state_dim;
  if (shape.rows > kMaxRows || shape.dim == 0 || length > kMaxRowLength || shape.dim > length) {
    throw Error(
        fmt::format("`{}` has {} rows of {} floats, but the limit is {} rows of 1 to {} floats; "
                    "omit `rows` for a table with arbitrary 64-bit keys",
                    name, shape.rows, length, kMaxRows, kMaxRowLength));
  }
  const auto& given = shape.init.values;
  if (given && shape.rows > 0 && given->size() != shape.rows * shape.dim) {
    throw Error(fmt::format("`{}` has {} rows of {} floats, but {} initial values", name,
                            shape.rows, shape.dim, given->size()));
  }
  if (!shape.optimizer.adds() && (shape.exactly_once || shape.state_dim > 0)) {
    throw Error(fmt::format(
        "`{}` has an optimizer, so leave out `{}`, which is only for tables without one", name,
        shape.exactly_once ? "exactly_once" : "state_dim"));
  }
  if (shape.exactly_once) require_scheme_for_exactly_once(name, config_.sync);
  const uint32_t stamps = shape.exactly_once && config_.survives()
                              ? 2 * config_.max_nodes() * config_.cluster.workers
                              : 0;
  const auto rows = static_cast<uint32_t>(shape.rows);
  const GrowthLimits growth = growth_limits_of(name, shape, config_.sync);
  const uint64_t hidden_columns =
      stamps + shape.optimizer.state_length(shape.dim) + growth.columns();
  DeclaredTable table{.spec = {name, rows, static_cast<uint32_t>(length + hidden_columns),
                               static_cast<uint32_t>(shape.dim), shape.init.rule, shape.optimizer},
                      .length = static_cast<uint32_t>(length),
                      .exactly_once = shape.exactly_once,
                      .growth = growth,
                      .initial_values = given};
  table.spec.init.seed = mix(config_.seed, tables_.size());
  if (given) table.spec.init.given = given->data();
  if (shape.partitions > 0) table.details.partitions = {{name, 0, rows, shape.partitions}};
  return add(std::move(table));
}

TableId Declarations::add_table(TableSpec spec, TableDetails details) {
  const uint32_t length = spec.optimizer.adds() ? spec.row_length : spec.values();
  return add({std::move(spec), std::move(details), length});
}

TableId Declarations::add(DeclaredTable table) {
  const TableSpec& spec = table.spec;
  require_open("`" + spec.name + "`");
  // The name becomes a part of file names.
  if (!is_stored_name(spec.name)) {
    throw Error(fmt::format(
        "`{}` is not a valid table name: it must be a file name without a slash or a leading dot",
        spec.name));
  }
  for (const DeclaredTable& other : tables_) {
    if (other.spec.name == spec.name) throw Error(fmt::format("`{}` is declared twice", spec.name));
  }
  if (needs_parameter_server(spec)) require_parameter_server(table, config_.sync);
  if (!spec.optimizer.adds()) require_valid_optimizer(table);
  text_ += fmt::format("table {} = {}, {} rows of {} from {}{}", tables_.size() + 1, spec.name,
                       spec.sparse() ? "sparse" : std::to_string(spec.rows), table.length,
                       initial_values_text(table), table.exactly_once ? ", exactly_once" : "");
  if (!spec.optimizer.adds()) text_ += ", " + optimizer_text(spec.optimizer);
  if (table.growth.admit_after > 1)
    text_ += fmt::format(", admit_after {}", table.growth.admit_after);
  if (table.growth.expire_after > 0)
    text_ += fmt::format(", expire_after {}", table.growth.expire_after);
  for (const RowPartitions& range : table.details.partitions) {
    if (range.count == 0 || range.count > range.rows) {
      throw Error(fmt::format("`{}` has {} rows, so it can have 1 to {} partitions, not {}",
                              range.name, range.rows, range.rows, range.count));
    }
    text_ += fmt::format(", {} partitions", range.count);
  }
  text_ += "\n";
  tables_.push_back(std::move(table));
  return TableId{static_cast<uint32_t>(tables_.size() - 1)};
}

std::optional<TableId> Declarations::add_replica(const std::string& name,
                                                 const AveragedValues& memory) {
  const std::span<float> values = memory.values;
  const size_t statistics = memory.statistics;
  require_both_copies(memory);
  if (values.empty()) {
    throw Error(fmt::format("replica `{}` has no values; allocate them before declaring it", name));
  }
  if (statistics > values.size()) {
    throw Error(fmt::format("replica `{}` has {} values, so it cannot have {} statistics", name,
                            values.size(), statistics));
  }
  TableShape shape = shape_of_replica(values.size());
  if (!scheme_can_borrow()) {
    std::vector<float> padded(shape.rows * shape.dim);
    std::ranges::copy(values, padded.begin());
    shape.init = hemiola::values(std::move(padded));
  }
  const TableId table = add_table(name, shape);
  replicas_.push_back({memory, table});
  if (!scheme_can_borrow()) return table;
  text_ += fmt::format("replica {} = {} values with hash {}, {} statistics\n", name, values.size(),
                       hash_bytes(std::as_bytes(values)) >> 32, statistics);
  return std::nullopt;
}

void Declarations::claim_replica_memory(std::set<const float*>& claimed) const {
  for (const DeclaredReplica& replica : replicas_) {
    if (!replica.table || claimed.insert(replica.memory.values.data()).second) continue;
    throw Error(
        fmt::format("replica `{}` shares its memory with another replica; each worker needs its "
                    "own, so allocate it inside the worker function",
                    table(*replica.table).spec.name));
  }
}

BorrowedMemory Declarations::borrowed_memory() const {
  BorrowedMemory memory;
  for (const DeclaredReplica& replica : replicas_) {
    const std::span<float> values = replica.memory.values;
    memory.parameters.push_back(values.first(values.size() - replica.memory.statistics));
    memory.statistics.push_back(values.last(replica.memory.statistics));
  }
  memory.can_be_lent = lends_replica();
  return memory;
}

uint32_t Declarations::add_sampler(SamplerSpec spec) {
  require_open("a sampler");
  if (spec.table.value < tables_.size() && table(spec.table).spec.sparse()) {
    throw Error(fmt::format(
        "`{}` is sparse, so a sampler cannot know its keys; draw them yourself, or give it `rows`",
        table(spec.table).spec.name));
  }
  samplers_.push_back(std::move(spec));
  return static_cast<uint32_t>(samplers_.size() - 1);
}

void Declarations::add_hook(DeclaredHook hook) {
  require_open("a hook");
  hooks_.push_back(std::move(hook));
}

void Declarations::add_exact_steps(const ExactModel& model) {
  require_open("the model of exact steps");
  if (exact_steps_) throw Error("a program may declare only one model of exact steps");
  if (!model.save || !model.load || model.check_every == 0) {
    throw Error("a model of exact steps needs `save`, `load`, and a `check_every` of at least 1");
  }
  if (config_.cluster.workers > 1) {
    throw Error(
        "exact steps need one worker in each node; set cluster.workers=1, and start more "
        "nodes instead");
  }
  if (config_.sync.averages()) {
    const AveragedValues& averaged = model.averaged;
    if (!scheme_can_borrow()) {
      throw Error("a model of exact steps cannot use the scheme merge; choose diloco or gossip");
    }
    if (averaged.values.size() <= averaged.statistics) {
      throw Error(
          fmt::format("under the scheme {} a model of exact steps needs `averaged`, with "
                      "more values than statistics",
                      config_.sync.scheme->name()));
    }
    replicas_.push_back({averaged, std::nullopt});
    text_ += fmt::format("values to average = {}, with {} statistics\n", averaged.values.size(),
                         averaged.statistics);
  }
  using Precision = ProgramOptions::Precision;
  if (const Precision wanted = config_.program.precision;
      wanted != Precision::automatic &&
      (wanted == Precision::fixed64) != (model.precision == SumPrecision::fixed64))
    throw Error(
        "this program sums in another precision than `sync.precision`; remove that setting");
  require_both_copies(model.averaged);
  require_valid_state_file(model.state_file);
  exact_steps_ = {model.tensors, model.precision};
  exact_weights_ = model.averaged;
  if (config_.sync.averages()) {
    describe_scheme(config_.sync.average, model.averaged.values.size(), *exact_steps_);
  } else {
    describe_compression(config_.sync.average.codec, *exact_steps_);
  }
  digest_of_exact_model_ = digest_of(model, model.identity);
  fingerprints_.push_back(fingerprint_of_sums(model.precision == SumPrecision::float32));
  text_ += fmt::format("precision = {}\ncheck_every = {}\n",
                       model.precision == SumPrecision::fixed64 ? "fixed64" : "float32",
                       model.check_every);
  for (const SummedTensor& tensor : model.tensors) {
    text_ += fmt::format("tensor {} = {} of {} values\n", tensor.name,
                         tensor.averaged ? "mean" : "sum", tensor.size);
  }
  text_ += model.identity + "\n";
}

void Declarations::describe(Description description) {
  require_open("the description");
  description_ = std::move(description);
}

void Declarations::close_exact_tables() {
  for (const NamedSetting& setting : config_.named) {
    const std::string& key = setting.key;
    const bool applies =
        key == "sync.copies" || (key == "sync.scheme" && config_.sync.scheme->exact) ||
        (key == "sync.sampling" && config_.sync.sampling->kind == SamplingRule::Kind::independent);
    if (applies || !(key == "sync.scheme" || key == "sync.strict" || is_table_setting(key)))
      continue;
    throw Error(
        fmt::format("table `{}` takes exact steps, to which {} does not apply; leave that out{}",
                    tables_[0].spec.name, key,
                    key == "sync.scheme" ? "" : ", or choose a scheme such as ssp(3)"));
  }
  if (!replicas_.empty() || !hooks_.empty())
    throw Error("a program with exact steps cannot have a replica() or a hook()");
  std::vector<TableOptions> tables;
  for (const DeclaredTable& table : tables_) {
    if (table.exactly_once || !table.details.partitions.empty()) {
      throw Error(fmt::format("table `{}` takes exact steps, so leave out `{}`", table.spec.name,
                              table.exactly_once ? "exactly_once" : "partitions"));
    }
    tables.push_back({.spec = table.spec, .growth = table.growth});
  }
  if (const size_t weights = exact_weights_.values.size(); weights > 0)
    replicas_.push_back(
        {exact_weights_, add_table(kWeightsOfExactSteps, shape_of_replica(weights))});
  exact_steps_->tables = std::move(tables);
  exact_steps_->copies = replication_factor();
}

void Declarations::close() {
  if (config_.sync.scheme->exact && !exact_steps_) {
    throw Error(
        "the scheme is \"exact\", but the program takes no exact steps; use hemiola.torch.join() "
        "or Run::exact_steps(), or choose a scheme such as ssp(3)");
  }
  if (has_exact_tables()) {
    close_exact_tables();
  } else if (!tables_.empty()) {
    require_nodes_for_compression(config_.sync);
  }
  for (const DeclaredTable& table : tables_) {
    if (!averages_tables() || !needs_parameter_server(table.spec)) continue;
    throw Error(fmt::format("{}, which \"{}\" does not allow{}; choose a scheme such as ssp(3)",
                            why_on_parameter_server(table.spec), config_.sync.scheme->name(),
                            scheme_can_borrow() ? " in a program without a replica" : ""));
  }
  closed_ = true;
}

std::vector<TableSpec> Declarations::specs() const {
  std::vector<TableSpec> all;
  for (const DeclaredTable& table : tables_) all.push_back(table.spec);
  return all;
}

JobData Declarations::job_data() const {
  JobData data{{}, description_.data_digest};
  for (const DeclaredTable& table : tables_) {
    const uint32_t stamps =
        table.exactly_once ? table.spec.row_length - table.length : table.growth.columns();
    data.tables.push_back(
        {table.spec, table.details.kinds, table.details.names, table.exactly_once, stamps});
  }
  for (const DeclaredReplica& replica : replicas_) {
    if (replica.table) {
      data.tables[replica.table->value].replica_values = replica.memory.values.size();
    }
  }
  return data;
}

bool Declarations::trains_tables() const {
  if (tables_.empty() || averages_tables() || exact_steps_) return false;
  return !borrows_replicas() || tables_.size() > replicas_.size();
}

uint64_t Declarations::averaged_values() const {
  uint64_t values = 0;
  if (borrows_replicas()) {
    for (const DeclaredReplica& replica : replicas_) values += replica.memory.values.size();
  } else if (averages_tables()) {
    for (const DeclaredTable& t : tables_) values += uint64_t{t.spec.rows} * t.spec.row_length;
  }
  return values;
}

uint64_t Declarations::dense_values() const {
  if (!exact_steps_) return averaged_values();
  uint64_t values = 0;
  for (const SummedTensor& tensor : exact_steps_->tensors) values += tensor.size;
  return std::max(values, averaged_values());
}

double Declarations::state_bytes(uint32_t nodes) const {
  uint64_t values = 0;
  for (const TableSpec& table : specs())
    values += uint64_t{table.rows} * table.row_length * replication_factor() / nodes;
  if (exact_steps_) {
    for (const SummedTensor& tensor : exact_steps_->tensors)
      values += 3 * tensor.size;  // with Adam
  }
  return static_cast<double>(std::max(values, averaged_values()) * sizeof(float));
}

bool Declarations::is_replica(const DeclaredTable& candidate) const {
  return borrows_replicas() && std::ranges::any_of(replicas_, [&](const DeclaredReplica& replica) {
           return replica.table && &table(*replica.table) == &candidate;
         });
}

// Under an averaging scheme sync.copies defaults to 1, which assumes that no tables are trained. A
// job that does train tables gets the default of the parameter server instead.
uint32_t Declarations::replication_factor() const {
  if (!trains_tables() && !has_exact_tables()) return 1;
  if (!config_.sync.averages() || config_.has_named("sync.copies")) return config_.sync.copies;
  return config_.survives() ? 2 : 1;
}

bool Declarations::has_stamps() const {
  return std::ranges::any_of(
      tables_, [](auto& t) { return t.exactly_once && t.length < t.spec.row_length; });
}

bool Declarations::expires_rows() const {
  return trains_tables() &&
         std::ranges::any_of(tables_, [](auto& t) { return t.growth.expire_after > 0; });
}

bool Declarations::rotates() const {
  return config_.cluster.nodes > 1 && !config_.sync.averages() && config_.sync.rotates() &&
         std::ranges::any_of(tables_, [](auto& t) { return !t.details.partitions.empty(); });
}

std::vector<TableOptions> Declarations::table_options() const {
  if (exact_steps_) return {};
  const SyncOptions& sync = config_.sync;
  require_known_tables("sync.tables", sync.tables, *this);
  require_known_tables("sync.placements", sync.placements, *this);
  std::vector<TableOptions> all;
  for (const DeclaredTable& table : tables_) {
    TableOptions options;
    options.spec = table.spec;
    options.staleness = sync.staleness_of(table.spec.name);
    options.growth = table.growth;
    if (!table.growth.any()) options.placement = sync.placement_of(table.spec.name);
    options.locks_rows = sync.updates == SyncOptions::Updates::locked || borrows_replicas();
    options.coding = sync.coding;
    const bool partitioned = !table.details.partitions.empty();
    if (!partitioned && options.placement.rotates() && config_.cluster.nodes > 1) {
      throw Error(
          fmt::format("under the scheme \"rotate\" every table needs partitions, but `{}` "
                      "has none; give it some, or choose another scheme such as ssp(3)",
                      table.spec.name));
    }
    if (!rotates() || !partitioned) {
      // Only partitions can rotate. If nodes join a job that began with one node, its rows are
      // relocated individually instead.
      if (options.placement.rotates()) options.placement = parse_placement("relocate");
      all.push_back(std::move(options));
      continue;
    }
    for (TableOptions& part : in_partitions(options, table.details.partitions)) {
      all.push_back(std::move(part));
    }
  }
  return all;
}

std::unique_ptr<ReplicaSet> Declarations::make_replicas(const Place& place,
                                                        std::vector<BorrowedMemory> memory) const {
  if (!borrows_replicas() && !averages_tables()) return nullptr;
  AverageOptions options = config_.sync.average;
  options.edges = edges_of_topology(options.topology);
  options.seed = config_.seed;
  if (borrows_replicas()) {
    options.idle_workers_count = true;  // a program's replica is a dense model
    return std::make_unique<ReplicaSet>(std::move(memory), place, options);
  }
  check_memory(config_, specs(), memory_limit(config_));
  if (options.rule.merges()) {
    if (description_.examples == 0) {
      throw Error(
          "the scheme \"merge\" must know how many examples an epoch has; choose local(8), or call "
          "run.describe(examples=...) in Python or run.describe({.examples = ...}) in C++");
    }
    const uint64_t examples = description_.examples / place.nodes;
    options.merge = description_.merge;
    const uint64_t affordable_rounds =
        options.merge.examples > 0 ? examples / options.merge.examples : 0;
    options.merge_rounds =
        static_cast<uint32_t>(std::clamp(affordable_rounds, kMinMergeRounds, kMaxMergeRounds));
    options.merge_after = examples / options.merge_rounds + 1;
  }
  return std::make_unique<ReplicaSet>(specs(), place, options);
}

}  // namespace hemiola::runtime
