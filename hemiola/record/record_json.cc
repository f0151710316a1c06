#include "hemiola/record/record_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

#include "hemiola/error.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::record {
namespace {

constexpr uint32_t kFormat = 1;
constexpr size_t kMaxWorkers = 4096;
constexpr uint32_t kMaxNode = 1 << 16;
constexpr double kMaxSeconds = 1e10, kMaxAmount = 1e24;

template <class T>
struct NumberField {
  const char* name;
  double T::* member;
};
constexpr NumberField<ProcessUsage> kUsageFields[] = {
    {"bytes_sent", &ProcessUsage::bytes_sent},
    {"messages_sent", &ProcessUsage::messages_sent},
    {"cpu_seconds", &ProcessUsage::cpu_seconds},
    {"rows_local", &ProcessUsage::rows_local},
    {"rows_cached", &ProcessUsage::rows_cached},
    {"rows_fetched", &ProcessUsage::rows_fetched},
    {"staleness_sum", &ProcessUsage::staleness_sum},
    {"staleness_count", &ProcessUsage::staleness_count}};
constexpr NumberField<Peer> kPeerFields[] = {
    {"waited_seconds", &Peer::waited_seconds},       {"bytes_received", &Peer::bytes_received},
    {"messages_received", &Peer::messages_received}, {"latency", &Peer::latency},
    {"transfer_seconds", &Peer::transfer_seconds},   {"transfer_bytes", &Peer::transfer_bytes}};
constexpr NumberField<StepTimes> kStepFields[] = {
    {"examples", &StepTimes::examples},
    {"seconds", &StepTimes::seconds},
    {"batches", &StepTimes::batches},
    {"optimizer_steps", &StepTimes::optimizer_steps},
    {"optimizer_seconds", &StepTimes::optimizer_seconds},
    {"adding_seconds", &StepTimes::adding_seconds},
    {"copying_seconds", &StepTimes::copying_seconds},
    {"checking_seconds", &StepTimes::checking_seconds},
    {"micro_batches_per_step", &StepTimes::micro_batches_per_step},
    {"micro_batches_at_once", &StepTimes::micro_batches_at_once},
    {"stalls", &StepTimes::stalls},
    {"longest_stall", &StepTimes::longest_stall}};

// Writing.

double rounded(double value, int digits) {
  static constexpr auto kPowersOfTen = [] {
    std::array<double, 23> powers{1};  // a double cannot hold larger powers exactly
    for (size_t i = 1; i < powers.size(); ++i) powers[i] = 10 * powers[i - 1];
    return powers;
  }();
  if (value == 0 || !std::isfinite(value)) return value;
  const int shift = digits - 1 - static_cast<int>(std::floor(std::log10(std::abs(value))));
  if (std::cmp_greater_equal(std::abs(shift), kPowersOfTen.size())) return value;
  const double power = kPowersOfTen[static_cast<size_t>(std::abs(shift))];
  return shift >= 0 ? std::round(value * power) / power : std::round(value / power) * power;
}

// Values near zero become 0, because corrections (worker_meter.h) can leave tiny remainders.
Json amount_json(double value) {
  value = value < 1e-10 ? 0 : rounded(value, 4);
  return value == std::floor(value) && value < 1e15 ? Json(static_cast<uint64_t>(value)) : value;
}

// Adds an array with one number for each element, unless all are zero.
template <class Range, class Get>
void add_column(Json::Object& into, std::string_view name, const Range& elements, const Get& get) {
  if (std::ranges::all_of(elements, [&](const auto& e) { return get(e) < 1e-10; })) return;
  Json::Array column;
  column.reserve(elements.size());
  for (const auto& element : elements) column.push_back(amount_json(get(element)));
  into.emplace_back(name, std::move(column));
}

Json worker_json(std::span<const Interval> intervals, size_t worker) {
  const WorkerUsage idle;
  const auto usage = [&](const Interval& in) -> const WorkerUsage& {
    return worker < in.workers.size() ? in.workers[worker] : idle;
  };
  Json::Object json;
  for (size_t a = 0; a < kActivityNames.size(); ++a) {
    add_column(json, kActivityNames[a], intervals, [&](auto& in) { return usage(in).seconds[a]; });
  }
  add_column(json, "examples", intervals, [&](auto& in) { return usage(in).examples; });
  add_column(json, "steps", intervals, [&](auto& in) { return usage(in).steps; });
  Json::Array nodes;
  bool has_waited = false;
  for (const Interval& interval : intervals) {
    const auto& causes = usage(interval).waited_for;
    const auto longest_wait =
        std::ranges::max_element(causes, {}, [](auto& e) { return e.second; });
    has_waited = has_waited || !causes.empty();
    nodes.push_back(causes.empty() ? Json() : Json(longest_wait->first));
  }
  if (has_waited) json.emplace_back("waited_for", std::move(nodes));
  return json;
}

Json metrics_json(std::span<const Interval> intervals) {
  std::map<std::string, Json::Array> curves;
  for (const Interval& interval : intervals) {
    for (const auto& [name, point] : interval.metrics) {
      curves[name].push_back(
          Json::Array{rounded(point.time, 7), rounded(point.value, 6), amount_json(point.count)});
    }
  }
  return Json::Object(curves.begin(), curves.end());
}

Json peers_json(const std::map<uint32_t, Peer>& peers) {
  Json::Array nodes;
  for (const auto& [node, peer] : peers) nodes.emplace_back(node);
  Json::Object json;
  json.emplace_back("node", std::move(nodes));
  for (const auto& field : kPeerFields) {
    add_column(json, field.name, peers, [&](auto& entry) { return entry.second.*field.member; });
  }
  return json;
}

Json step_times_json(const StepTimes& times) {
  Json::Object json;
  for (const auto& field : kStepFields)
    json.emplace_back(field.name, rounded(times.*field.member, 6));
  return json;
}

Json incident_json(const Incident& incident) {
  return Json::Object{{"kind", kIncidentNames[static_cast<size_t>(incident.kind)]},
                      {"time", rounded(incident.time, 7)},
                      {"node", incident.node},
                      {"pause_seconds", amount_json(incident.pause_seconds)}};
}

Json facts_json(const RunFacts& facts) {
  Json::Object final_metrics;
  for (const Metric& metric : facts.final_metrics)
    final_metrics.emplace_back(metric.name, metric.value);
  Json::Array tables;
  for (const TableFacts& table : facts.tables) {
    tables.push_back(Json::Object{{"name", table.name}, {"rows", table.rows}, {"dim", table.dim}});
  }
  Json::Array machines;
  for (const MachineFacts& m : facts.machines) {
    machines.push_back(Json::Object{{"name", m.name},
                                    {"takes_part", m.takes_part},
                                    {"share", m.share},
                                    {"step_with", m.step_with},
                                    {"step_without", m.step_without},
                                    {"is_measured", m.is_measured},
                                    {"problem", m.problem}});
  }
  Json::Array refused;
  for (const auto& [name, reason] : facts.refused)
    refused.push_back(Json::Object{{"machine", name}, {"reason", reason}});
  return Json::Object{{"id", facts.id},
                      {"job", facts.job},
                      {"model", facts.model},
                      {"scheme", facts.scheme},
                      {"simulated", facts.simulated},
                      {"started_at", facts.started_at},
                      {"generation", facts.generation},
                      {"nodes", facts.nodes},
                      {"state", kStateNames[static_cast<size_t>(facts.state)]},
                      {"failure", facts.failure},
                      {"epochs", facts.epochs},
                      {"rows_lost", facts.rows_lost},
                      {"replicas_lost", facts.replicas_lost},
                      {"final_metrics", std::move(final_metrics)},
                      {"micro_batches", facts.micro_batches},
                      {"dense_values", facts.dense_values},
                      {"tables", std::move(tables)},
                      {"machines", std::move(machines)},
                      {"refused", std::move(refused)},
                      {"settings", Json::Object(facts.settings.begin(), facts.settings.end())},
                      {"written_settings",
                       Json::Array(facts.written_settings.begin(), facts.written_settings.end())}};
}

// Reading.

// A missing field is zero or empty, and one of the wrong type is an error.
class Fields {
 public:
  Fields(const Json& json, const std::string& place) : json_(json), place_(place) {
    if (!json.object() && !json.is_null()) {
      throw Error(place + " is not a valid record of a run: expected a JSON object");
    }
  }

  [[noreturn]] void fail(std::string_view name, std::string_view expected) const {
    throw Error(fmt::format("{} is not a valid record of a run: `{}` should be {}", place_, name,
                            expected));
  }

  const Json& operator[](std::string_view name) const {
    const Json* found = json_.find(name);
    return found ? *found : null_;
  }
  Fields nested(const Json& json) const { return {json, place_}; }

  double number_in(const Json& json, std::string_view name, double max_value = kMaxAmount) const {
    const auto value = json.is_null() ? 0 : json.number();
    if (!value || !(*value >= 0 && *value <= max_value))
      fail(name, fmt::format("from 0 to {}", max_value));
    return *value;
  }
  double number(std::string_view name, double max_value = kMaxAmount) const {
    return number_in((*this)[name], name, max_value);
  }
  uint32_t whole(std::string_view name, uint32_t max_value = UINT32_MAX) const {
    return static_cast<uint32_t>(number(name, max_value));
  }
  uint64_t large_whole(std::string_view name) const {
    uint64_t value = 0;
    if (!(*this)[name].is_null() && !(*this)[name].whole(value)) fail(name, "a whole number");
    return value;
  }
  bool flag(std::string_view name) const { return (*this)[name] == Json(true); }
  std::string text_in(const Json& json, std::string_view name) const {
    if (!json.text() && !json.is_null()) fail(name, "a string");
    return json.text() ? replace_control_characters(*json.text()) : "";
  }
  std::string text(std::string_view name) const { return text_in((*this)[name], name); }
  std::span<const Json> list_in(const Json& json, std::string_view name, size_t max_size) const {
    if (json.is_null()) return {};
    if (!json.array() || json.array()->size() > max_size) {
      fail(name, fmt::format("a list of at most {} elements", max_size));
    }
    return *json.array();
  }
  std::span<const Json> list(std::string_view name, size_t max_size = SIZE_MAX) const {
    return list_in((*this)[name], name, max_size);
  }
  std::span<const Json::Object::value_type> entries(std::string_view name) const {
    const Json& json = (*this)[name];
    if (json.is_null()) return {};
    if (!json.object()) fail(name, "an object");
    return *json.object();
  }
  template <class Enum, size_t kCount>
  Enum choice(std::string_view name, const std::array<std::string_view, kCount>& names) const {
    const auto found = std::ranges::find(names, text(name));
    if (found == names.end()) fail(name, fmt::format("a name such as `{}`", names[0]));
    return static_cast<Enum>(found - names.begin());
  }
  // Calls set(index, number) for each element of a column.
  template <class Set>
  void column(std::string_view name, size_t max_size, const Set& set) const {
    const auto values = list(name, max_size);
    for (size_t i = 0; i < values.size(); ++i) set(i, number_in(values[i], name));
  }

 private:
  const Json& json_;
  const std::string& place_;
  const Json null_;
};

// Calls set(interval, number) for each element of a column of the process's intervals.
template <class Set>
void read_column(const Fields& fields, std::string_view name, ProcessRecord& process, Set set) {
  fields.column(name, kMaxIntervals - process.first_interval, [&](size_t i, double value) {
    set(process.interval(process.first_interval + static_cast<uint32_t>(i)), value);
  });
}

void read_worker(const Fields& fields, size_t w, ProcessRecord& process) {
  for (size_t a = 0; a < kActivityNames.size(); ++a) {
    read_column(fields, kActivityNames[a], process,
                [&](Interval& in, double value) { in.workers[w].seconds[a] = value; });
  }
  read_column(fields, "examples", process,
              [&](Interval& in, double n) { in.workers[w].examples = n; });
  read_column(fields, "steps", process, [&](Interval& in, double n) { in.workers[w].steps = n; });
  const auto nodes = fields.list("waited_for", kMaxIntervals);
  for (size_t i = 0; i < std::min(nodes.size(), process.intervals.size()); ++i) {
    if (nodes[i].is_null()) continue;
    WorkerUsage& usage = process.intervals[i].workers[w];
    const auto node = static_cast<uint32_t>(fields.number_in(nodes[i], "waited_for", kMaxNode));
    usage.waited_for[node] = usage[Activity::waiting];
  }
}

void read_metrics(const Fields& fields, ProcessRecord& process) {
  for (const auto& [name, curve] : fields.entries("metrics")) {
    for (const Json& element : fields.list_in(curve, "metrics", kMaxIntervals)) {
      const auto point = fields.list_in(element, "metrics", 3);
      if (point.size() != 3 || !point[1].number()) fields.fail("metrics", "triples of numbers");
      const double time = fields.number_in(point[0], "metrics", kMaxSeconds);
      // Rounding may have moved the time over the edge of its interval.
      const double number = std::clamp<double>(time / process.interval_seconds,
                                               process.first_interval, kMaxIntervals - 1);
      process.interval(static_cast<uint32_t>(number))
          .metrics[replace_control_characters(name)]
          .add({time, *point[1].number(), fields.number_in(point[2], "metrics")});
    }
  }
}

void read_intervals(const Fields& fields, ProcessRecord& process) {
  const auto workers = fields.list("workers", kMaxWorkers);
  process.workers = static_cast<uint32_t>(workers.size());
  process.interval_seconds = fields.number("interval_seconds", kMaxSeconds);
  int exponent = 0;
  if (std::frexp(process.interval_seconds, &exponent) != 0.5 ||
      process.interval_seconds < interval_seconds_at(0)) {
    fields.fail("interval_seconds", "a power of two");
  }
  process.first_interval = fields.whole("first_interval", kMaxIntervals - 1);
  process.interval(process.first_interval);
  for (size_t w = 0; w < workers.size(); ++w) read_worker(fields.nested(workers[w]), w, process);
  for (const auto& field : kUsageFields) {
    read_column(fields, field.name, process,
                [&](Interval& in, double value) { in.process.*field.member = value; });
  }
  read_column(fields, "memory_bytes", process, [](Interval& in, double n) { in.memory_bytes = n; });
  read_metrics(fields, process);
}

std::map<uint32_t, Peer> peers_in(const Fields& fields) {
  const auto nodes = fields.list("node", kMaxNode);
  std::vector<Peer> listed(nodes.size());
  for (const auto& field : kPeerFields) {
    fields.column(field.name, nodes.size(),
                  [&](size_t i, double value) { listed[i].*field.member = value; });
  }
  std::map<uint32_t, Peer> peers;
  for (size_t i = 0; i < nodes.size(); ++i) {
    peers[static_cast<uint32_t>(fields.number_in(nodes[i], "node", kMaxNode))] = listed[i];
  }
  return peers;
}

RunFacts facts_in(const Fields& fields) {
  RunFacts facts{.id = fields.text("id"),
                 .job = fields.text("job"),
                 .model = fields.text("model"),
                 .scheme = fields.text("scheme"),
                 .simulated = fields.flag("simulated"),
                 .started_at = fields.number("started_at", kMaxSeconds),
                 .generation = fields.whole("generation"),
                 .nodes = fields.whole("nodes", kMaxNode),
                 .state = fields.choice<RunFacts::State>("state", kStateNames),
                 .failure = fields.text("failure"),
                 .epochs = fields.whole("epochs"),
                 .rows_lost = fields.large_whole("rows_lost"),
                 .replicas_lost = fields.whole("replicas_lost"),
                 .micro_batches = fields.flag("micro_batches"),
                 .dense_values = fields.large_whole("dense_values")};
  for (const auto& [name, value] : fields.entries("final_metrics")) {
    // JSON has null in place of a number that is not finite.
    facts.final_metrics.push_back({replace_control_characters(name), value.number().value_or(NAN)});
  }
  for (const Json& element : fields.list("tables")) {
    const Fields table = fields.nested(element);
    facts.tables.push_back({table.text("name"), table.large_whole("rows"), table.whole("dim")});
  }
  for (const Json& element : fields.list("machines")) {
    const Fields m = fields.nested(element);
    facts.machines.push_back({m.text("name"), m.flag("takes_part"), m.number("share"),
                              m.number("step_with"), m.number("step_without"),
                              m.flag("is_measured"), m.text("problem")});
  }
  for (const Json& element : fields.list("refused")) {
    const Fields refused = fields.nested(element);
    facts.refused.push_back({refused.text("machine"), refused.text("reason")});
  }
  for (const auto& [key, value] : fields.entries("settings")) {
    facts.settings[replace_control_characters(key)] = fields.text_in(value, "settings");
  }
  for (const Json& key : fields.list("written_settings")) {
    facts.written_settings.push_back(fields.text_in(key, "written_settings"));
  }
  return facts;
}

std::string record_path(const std::string& run_folder) {
  return fmt::format("{}/{}", run_folder, kRecordFile);
}

}  // namespace

Json to_json(const ProcessRecord& process, uint32_t from_interval, bool with_incidents) {
  const uint32_t first = std::max(process.first_interval, from_interval);
  const auto intervals =
      std::span(process.intervals)
          .subspan(std::min<size_t>(first - process.first_interval, process.intervals.size()));
  Json::Array workers, hot_rows, incidents;
  for (size_t w = 0; w < process.workers; ++w) workers.push_back(worker_json(intervals, w));
  for (const HotRow& row : process.hot_rows) {
    hot_rows.push_back(Json::Object{
        {"table", row.table}, {"key", row.key}, {"seconds", amount_json(row.seconds)}});
  }
  for (const Incident& incident : process.incidents) {
    if (with_incidents) incidents.push_back(incident_json(incident));
  }
  Json::Object json = {{"node", process.node},
                       {"host", process.host},
                       {"cores", process.cores},
                       {"uses_network", process.uses_network},
                       {"began", process.began},
                       {"ended", process.ended},
                       {"processes", process.processes},
                       {"last_began", process.last_began},
                       {"interval_seconds", process.interval_seconds},
                       {"first_interval", first}};
  json.emplace_back("workers", std::move(workers));
  for (const auto& field : kUsageFields) {
    add_column(json, field.name, intervals, [&](auto& in) { return in.process.*field.member; });
  }
  add_column(json, "memory_bytes", intervals, [](auto& in) { return in.memory_bytes; });
  json.emplace_back("metrics", metrics_json(intervals));
  json.emplace_back("peers", peers_json(process.peers));
  json.emplace_back("fetch_seconds", amount_json(process.fetch_seconds));
  json.emplace_back("step_times", step_times_json(process.step_times));
  json.emplace_back("hot_rows", std::move(hot_rows));
  json.emplace_back("incidents", std::move(incidents));
  return json;
}

ProcessRecord process_from_json(const Json& json, const std::string& place) {
  const Fields fields(json, place);
  ProcessRecord process{.node = fields.whole("node", kMaxNode),
                        .host = fields.text("host"),
                        .cores = fields.whole("cores"),
                        .uses_network = fields.flag("uses_network"),
                        .began = fields.number("began", kMaxSeconds),
                        .ended = fields.number("ended", kMaxSeconds),
                        .processes = fields.whole("processes"),
                        .last_began = fields.number("last_began", kMaxSeconds)};
  read_intervals(fields, process);
  process.peers = peers_in(fields.nested(fields["peers"]));
  process.fetch_seconds = fields.number("fetch_seconds");
  const Fields times = fields.nested(fields["step_times"]);
  for (const auto& field : kStepFields) process.step_times.*field.member = times.number(field.name);
  for (const Json& element : fields.list("hot_rows")) {
    const Fields row = fields.nested(element);
    process.hot_rows.push_back({row.text("table"), row.large_whole("key"), row.number("seconds")});
  }
  for (const Json& element : fields.list("incidents", kMaxIncidents)) {
    const Fields incident = fields.nested(element);
    process.incidents.push_back({incident.choice<Incident::Kind>("kind", kIncidentNames),
                                 incident.number("time", kMaxSeconds),
                                 incident.whole("node", kMaxNode),
                                 incident.number("pause_seconds", kMaxSeconds)});
  }
  return process;
}

Json to_json(RunRecord record) {
  double seconds = interval_seconds_at(record.seconds());
  for (const ProcessRecord& p : record.processes) seconds = std::max(seconds, p.interval_seconds);
  Json::Array processes;
  for (ProcessRecord& process : record.processes) {
    process.coarsen(seconds);
    processes.push_back(to_json(process));
  }
  Json::Object json = {{"hemiola_record", kFormat}, {"run", facts_json(record.facts)}};
  json.emplace_back("processes", std::move(processes));
  return json;
}

RunRecord parse_record(std::string_view text, const std::string& place) {
  const Json json = parse_json(text, place);
  const Fields fields(json, place);
  if (fields.whole("hemiola_record") > kFormat) {
    throw Error(place + " is from a later version of Hemiola; use that version to read it");
  }
  if (fields.whole("hemiola_record") != kFormat) fields.fail("hemiola_record", "1");
  RunRecord record{facts_in(fields.nested(fields["run"]))};
  // A genuine record has at least one number for nearly every interval of every worker. Without
  // this limit, a forged one of a few kilobytes could take gigabytes of memory.
  const size_t max_cells = kMaxIntervals * kMaxIntervals + text.size();
  size_t cells = 0;
  for (const Json& element : fields.list("processes")) {
    ProcessRecord process = process_from_json(element, place);
    cells += std::max(process.workers, 1U) * process.intervals.size();
    if (cells > max_cells) fields.fail("workers", "complete for each interval");
    record.merge(std::move(process));
  }
  return record;
}

bool has_record(const std::string& run_folder) { return is_regular_file(record_path(run_folder)); }

RunRecord read_record(const std::string& run_folder) {
  const std::string path = record_path(run_folder);
  refuse_special_file(path);
  if (!has_record(run_folder)) {
    throw Error(
        fmt::format("{} does not exist; a run has a record only if it started training under "
                    "Hemiola 0.2 or later",
                    path));
  }
  return parse_record(read_regular_file(path), path);
}

}  // namespace hemiola::record
