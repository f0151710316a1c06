#include "hemiola/unstable/events/json_text.h"

#include "hemiola/events/summary.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {
namespace {

constexpr unsigned kAllLevels = 99;

Json::Object metrics_json(const std::vector<Metric>& metrics) {
  Json::Object json;
  for (const Metric& m : metrics) json.emplace_back(m.name, m.value);
  return json;
}

Json::Object epoch_json(const EpochRecord& e) {
  Json::Object json = {{"epoch", e.epoch},     {"seconds", e.seconds},
                       {"elapsed", e.elapsed}, {"samples", e.samples},
                       {"loss", e.loss},       {"metrics", metrics_json(e.metrics)}};
  if (e.spread) json.emplace_back("spread", *e.spread);
  return json;
}

Json::Object rows_json(const TableStats& stats) {
  return {{"local", stats.local_rows},
          {"remote", stats.remote_rows},
          {"missed", stats.missed_rows},
          {"moved", stats.moved_rows},
          {"pushed", stats.pushed_rows}};
}

Json::Object staleness_json(const StalenessHistogram& h) {
  Json::Array counts;
  for (size_t b = 0; b < StalenessHistogram::kBuckets; ++b) counts.emplace_back(h.count(b));
  return {{"mean", h.mean()}, {"max", h.max()}, {"histogram", std::move(counts)}};
}

Json::Object table_json(const std::string& name, const TableStats& stats) {
  Json::Array waited;
  for (const Duration d : stats.waited_for) waited.emplace_back(d.seconds());
  return {{"name", name},
          {"rows", rows_json(stats)},
          {"bytes_out", stats.bytes_out},
          {"staleness", staleness_json(stats.staleness)},
          {"wait_rows", stats.wait_rows.seconds()},
          {"wait_clock", stats.wait_clock.seconds()},
          {"waited_for", std::move(waited)}};
}

Json::Object checkpoints_json(const CheckpointTotals& c) {
  return {{"written", c.written},         {"failed", c.failed},
          {"skipped", c.skipped},         {"bytes", c.bytes},
          {"seconds_blocked", c.blocked}, {"longest_blocked", c.longest_blocked}};
}

Json::Object survived_json(const Summary& s) {
  const History::Counts& h = s.totals.history;
  return {{"nodes_lost", h.lost},
          {"nodes_left", h.left},
          {"nodes_joined", h.joined},
          {"seconds_paused", h.paused},
          {"longest_pause", h.longest_pause},
          {"blocks_reassigned", h.blocks_reassigned},
          {"rows_from_backups", h.rows.from_backups},
          {"rows_from_checkpoint", h.rows.from_checkpoint},
          {"rows_reset", h.rows.initial},
          {"rows_lost", h.rows.lost()},
          {"replicas_lost", s.replicas_lost()}};
}

Json::Object final_json(const Summary& s) {
  const Json loss = s.epochs.empty() ? Json() : Json(s.final_loss());
  Json::Object json = {{"loss", loss}, {"metrics", metrics_json(s.final_metrics())}};
  if (s.kept_epoch > 0) json.emplace_back("epoch", s.kept_epoch);
  return json;
}

Json::Object delays_json(const DelayHistogram& d) {
  return {{"steps", d.count()},
          {"mean", d.mean()},
          {"p50", d.quantile(0.5)},
          {"p99", d.quantile(0.99)},
          {"max", d.max()}};
}

Json::Object event_json(const RunStarted& e) {
  return {{"event", "run_started"}, {"folder", e.folder},   {"resumed_from", e.resumed_from},
          {"nodes", e.nodes},       {"workers", e.workers}, {"scheme", e.scheme}};
}

Json::Object event_json(const Progress& e) {
  const LiveState& s = e.state;
  return {{"event", "progress"},
          {"epoch", s.epoch},
          {"epochs", s.epochs},
          {"epoch_share", s.epoch_share},
          {"loss", s.loss},
          {"samples_per_second", s.samples_per_second},
          {"nodes", s.nodes},
          {"staleness", s.staleness},
          {"seconds_left", s.seconds_left},
          {"step", s.step},
          {"steps", s.steps},
          {"step_seconds", s.step_seconds}};
}

Json::Object event_json(const EpochFinished& e) {
  Json::Object json = epoch_json(e.record);
  json.emplace(json.begin(), "event", "epoch_finished");
  json.emplace_back("epochs", e.epochs);
  return json;
}

Json::Object event_json(const MetricsPlotted& e) {
  return {{"event", "metrics_plotted"}, {"metrics", metrics_json(e.metrics)}};
}

Json::Object event_json(const NodesChanged& e) {
  return {
      {"event", "nodes_changed"},   {"generation", e.generation},     {"nodes", e.nodes},
      {"nodes_lost", e.nodes_lost}, {"nodes_joined", e.nodes_joined}, {"nodes_left", e.nodes_left}};
}

Json::Object event_json(const ActivityStarted& e) {
  const char* kind = e.kind == ActivityStarted::Kind::loading ? "loading" : "saving";
  return {{"event", "activity_started"}, {"kind", kind}, {"bytes", e.bytes}};
}

Json::Object event_json(const ActivityEnded&) {
  Json::Object json;
  json.emplace_back("event", "activity_ended");
  return json;
}

Json::Object event_json(const ModelSaved& e) {
  return {{"event", "model_saved"}, {"folder", e.folder}, {"bytes", e.bytes}};
}

Json::Object event_json(const CheckpointSaved& e) {
  return {{"event", "checkpoint_saved"}, {"folder", e.folder}};
}

Json::Object event_json(const NodeKilled& e) {
  return {{"event", "node_killed"}, {"node", e.node}, {"signal", static_cast<uint32_t>(e.signal)}};
}

Json::Object event_json(const WaitingForDiskSpace& e) {
  return {{"event", "waiting_for_disk_space"}, {"seconds", e.seconds}};
}

Json::Object event_json(const MachineJudged& e) {
  return {{"event", "machine_judged"},
          {"machine", e.machine},
          {"takes_part", e.takes_part},
          {"problem", e.problem},
          {"step_with", e.step_with},
          {"step_without", e.step_without},
          {"text", e.text}};
}

Json::Object event_json(const BottleneckFound& e) {
  return {{"event", "bottleneck_found"},
          {"cause", e.cause},
          {"node", e.node ? Json(*e.node) : Json()},
          {"text", e.text}};
}

Json::Object event_json(const StopRequested&) {
  Json::Object json;
  json.emplace_back("event", "stop_requested");
  return json;
}

Json::Object event_json(const ReportWritten& e) {
  return {{"event", "report_written"},
          {"path", e.path},
          {"cause", e.cause},
          {"node", e.node ? Json(*e.node) : Json()},
          {"verdict", e.verdict},
          {"incidents", Json::Array(e.incidents.begin(), e.incidents.end())}};
}

Json::Object event_json(const RunFinished& e) {
  return {{"event", "run_finished"},
          {"folder", e.folder},
          {"ended_early", e.ended_early},
          {"epochs", e.epochs},
          {"samples", e.samples},
          {"seconds", e.seconds},
          {"loss", e.loss},
          {"metrics", metrics_json(e.metrics)},
          {"nodes_lost", e.nodes_lost}};
}

Json::Object event_json(const RunFailed& e) {
  return {{"event", "run_failed"}, {"code", to_string(e.code)}, {"text", e.text}};
}

Json::Object event_json(const LogMessage& e) {
  constexpr const char* kLevels[] = {"debug", "info", "warning", "error"};
  return {{"event", "log"}, {"level", kLevels[static_cast<size_t>(e.level)]}, {"text", e.text}};
}

Json::Object event_json(const TextOutput& e) { return {{"event", "text"}, {"text", e.text}}; }

}  // namespace

std::string to_json(const Summary& s) {
  const TableStats all = s.totals.tables.total();
  const TimeSpent& time = s.totals.time;
  Json::Object json = {{"job", s.job},
                       {"model", s.model},
                       {"sync", s.sync},
                       {"simulated", s.simulated},
                       {"seed", s.seed},
                       {"nodes", s.nodes},
                       {"workers", s.workers},
                       {"samples", s.totals.samples},
                       {"seconds", s.seconds},
                       {"load_seconds", s.load_seconds},
                       {"cpu_seconds", s.totals.cpu_seconds},
                       {"time", Json::Object{{"compute", time.compute},
                                             {"evaluate", time.evaluate},
                                             {"wait_rows", time.wait_rows},
                                             {"wait_clock", time.wait_clock},
                                             {"average", time.average},
                                             {"idle", time.idle}}},
                       {"ns_per_example", s.totals.ns_per_example},
                       {"rows", rows_json(all)},
                       {"bytes_sent", s.totals.bytes_sent},
                       {"messages", s.totals.messages},
                       {"staleness", staleness_json(all.staleness)},
                       {"membership_changes", s.membership_changes}};
  if (s.totals.history.changes > 0 || s.totals.history.rows.lost() > 0) {
    json.emplace_back("survived", survived_json(s));
  }
  Json::Array refused;
  for (const auto& [name, reason] : s.refused)
    refused.push_back(Json::Object{{"machine", name}, {"reason", reason}});
  if (!refused.empty()) json.emplace_back("refused", std::move(refused));
  Json::Array faulty;
  for (const auto& [machine, node, step] : s.convictions)
    faulty.push_back(Json::Object{{"machine", machine}, {"node", node}, {"last_good_step", step}});
  if (!faulty.empty()) json.emplace_back("faulty", std::move(faulty));
  if (const auto& other = s.other_bits) {
    json.emplace_back(
        "other_bits",
        Json::Object{{"machine", other->machine}, {"node", other->node}, {"step", other->step}});
  }
  json.emplace_back("rounds", Json::Object(s.totals.rounds.begin(), s.totals.rounds.end()));
  json.emplace_back("delays", delays_json(s.totals.delays));
  if (s.totals.ended_early) json.emplace_back("ended_early", true);
  if (s.totals.ended_early) json.emplace_back("share_of_next_epoch", s.totals.partial_epoch.share);
  Json::Array tables, epochs;
  for (size_t t = 0; t < s.totals.tables.tables.size(); ++t) {
    const std::string name = t < s.table_names.size() ? s.table_names[t] : "";
    tables.emplace_back(table_json(name, s.totals.tables.tables[t]));
  }
  for (const EpochRecord& e : s.epochs) epochs.emplace_back(epoch_json(e));
  json.emplace_back("tables", std::move(tables));
  json.emplace_back("epochs", std::move(epochs));
  json.emplace_back("final", final_json(s));
  if (!s.evaluated_on.empty()) json.emplace_back("evaluated_on", s.evaluated_on);
  if (s.checkpoints) json.emplace_back("checkpoints", checkpoints_json(*s.checkpoints));
  if (s.resumed) {
    json.emplace_back("resumed", Json::Object{{"checkpoint", s.resumed->checkpoint},
                                              {"epoch", s.resumed->epoch}});
  }
  return to_text(json, kAllLevels, true) + "\n";
}

std::string to_json_line(const EpochRecord& epoch) {
  return to_text(epoch_json(epoch), 0, true) + "\n";
}

std::string to_json_line(const RunEvent& event) {
  return to_text(std::visit([](const auto& e) { return event_json(e); }, event), 0, true) + "\n";
}

std::string to_json(const std::map<std::string, double>& numbers) {
  return to_text(Json::Object(numbers.begin(), numbers.end()), kAllLevels, true) + "\n";
}

}  // namespace hemiola
