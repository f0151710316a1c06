#include "hemiola/engine_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/config/engine_config.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/core/text/settings.h"
#include "hemiola/unstable/written_settings.h"

namespace hemiola {
namespace {

void declare_connections(Settings& s, ConnectionOptions& o) {
  s.add("cluster.transport", o.tcp, {{"unix", false}, {"tcp", true}},
        "kind of sockets between nodes on the same machine");
  s.add("cluster.secret_file", o.secret_file, "file with the job's token, as with --token-file")
      .path();
  using enum net::Encryption;
  s.add("cluster.encrypt", o.encryption,
        {{"auto", automatic}, {"always", always}, {"never", never}},
        "TLS between nodes; auto: on links that leave the machine");
}

void declare_program(Settings& s, ProgramOptions& o) {
  s.add("job.like_gpus", o.like_gpus, "the number of GPUs for which the batch was chosen")
      .from(1, 1e5)
      .automatic();
  using enum ProgramOptions::Precision;
  s.add("sync.precision", o.precision,
        {{"auto", automatic}, {"fixed64", fixed64}, {"float32", float32}},
        "of the sums of exact steps");
  s.add("checkpoint.url", o.checkpoint_url, "URL that gets a copy of each checkpoint");
}

// Settings are stored in summaries and checkpoints.
void refuse_password_in(const std::string& url) {
  const size_t at = url.find('@'), host = url.rfind("://", at);
  if (at == url.npos || host == url.npos) return;
  const std::string user = url.substr(host + 3, at - host - 3);
  if (!user.contains(':') || user.contains('/')) return;
  throw Error(
      "`checkpoint.url` has a password, which the run's files would show; give it to the store in "
      "each machine's environment instead");
}

// sync.copies does not count for a workload with partitions, whose default, rotate, has it too.
bool asks_for_tables(const std::vector<NamedSetting>& named, const Workload& workload) {
  return std::ranges::any_of(named, [&](const NamedSetting& setting) {
    const bool fits_rotation = setting.key == "sync.copies" && workload.has_partitions;
    return is_table_setting(setting.key) && setting.text != "auto" && !fits_rotation;
  });
}

bool is_engine_key(std::string_view key) {
  const std::string_view section = key.substr(0, key.find('.'));
  return section == "job" || section == "sync" || section == "cluster" || section == "checkpoint";
}

// Throws for entries that `all` does not declare. It also throws for entries that have no effect
// with the other settings, unless their value is the default or "auto".
void refuse_unused(const WrittenSettings& written, Settings& all) {
  EngineSettings untouched;
  Settings defaults;
  untouched.declare(defaults);
  std::vector<std::string_view> known;
  for (const Setting& setting : all.all()) known.push_back(setting.key());
  for (const WrittenSetting& entry : written.entries()) {
    const Setting* setting = all.find(entry.key).setting;
    if (!setting) refuse_unknown_key(entry, known);
    const std::string condition = all.unmet(*setting), text = text_of(entry.value);
    if (condition.empty() || text == "auto") continue;
    const bool is_default =
        setting->kind() != Setting::Kind::table && text == defaults.find(entry.key).setting->text();
    if (!is_default) refuse_without_effect(entry, condition);
  }
}

}  // namespace

EngineSettings::EngineSettings() : config_(std::make_unique<EngineConfig>()) {}

EngineSettings::EngineSettings(const EngineSettings& other)
    : config_(std::make_unique<EngineConfig>(*other.config_)) {}

EngineSettings& EngineSettings::operator=(const EngineSettings& other) {
  *config_ = *other.config_;
  return *this;
}

EngineSettings::~EngineSettings() = default;

EngineSettings EngineSettings::parse(const std::vector<NamedSetting>& written) {
  std::vector<WrittenSetting> entries;
  for (const NamedSetting& setting : written) {
    if (!is_engine_key(setting.key)) {
      throw Error(
          fmt::format("`{}` in {} does not apply to a user program, which accepts only job.*, "
                      "sync.*, cluster.* and checkpoint.*",
                      setting.key, setting.where));
    }
    entries.push_back({.key = setting.key, .value = setting.text, .where = setting.where});
  }
  const WrittenSettings given(std::move(entries));
  EngineSettings engine;
  Settings all;
  engine.declare(all);
  declare_program(all, engine.config_->program);
  engine.apply(given, all);
  refuse_password_in(engine.config_->program.checkpoint_url);
  SyncOptions& sync = engine.config_->sync;
  // A program may also take exact steps under the default, so both allow the same settings.
  const bool is_exact = sync.scheme && sync.scheme->exact;
  if (!sync.scheme || is_exact)
    sync.scheme = parse_scheme(engine.max_nodes() == 1 ? "shared" : "ssp(3)");
  if (!sync.averages() && !sync.scheme->rotate) {
    if (!given.find("sync.updates")) sync.updates = SyncOptions::Updates::locked;
    // The program's partitions are not known yet, so they rotate only if the user asks for it.
    if (!sync.placement) sync.placement = parse_placement("static");
  }
  engine.complete({.has_partitions = true});
  refuse_unused(given, all);
  sync.scheme->exact = is_exact;
  engine.record_values(all);
  return engine;
}

void EngineSettings::declare(Settings& all) {
  EngineConfig& c = *config_;
  all.add("job.name", c.name, "name of the job; by default the name of the job file");
  all.add("job.seed", c.seed, "seed for initial values, the order of examples and generated data")
      .from(0, 9e18);
  hemiola::declare(all, c.sync);
  hemiola::declare(all, c.cluster);
  declare_connections(all, c.connections);
  hemiola::declare(all, c.checkpoint);
}

void EngineSettings::apply(const WrittenSettings& written, Settings& all) {
  config_->named = written.apply(all);
}

void EngineSettings::complete(const Workload& workload) {
  if (const uint32_t limit = config_->cluster.max_nodes; limit > 0 && limit < nodes()) {
    throw Error(fmt::format(
        "`cluster.max_nodes` is {}, but the job starts with {} nodes; raise it or leave it unset",
        limit, nodes()));
  }
  hemiola::complete(config_->sync,
                    {.workload = workload,
                     .nodes = nodes(),
                     .may_lose_nodes = survives(),
                     .asks_for_tables = asks_for_tables(named(), workload),
                     .is_given = [this](std::string_view key) { return has_named(key); }});
}

void EngineSettings::record_values(Settings& all) {
  config_->values.clear();
  config_->pathless.clear();
  for (const Setting& setting : all.all()) {
    for (auto& value : setting.values()) {
      if (!setting.is_free_text()) config_->pathless.push_back(value.first);
      config_->values.push_back(std::move(value));
    }
  }
}

const std::string& EngineSettings::name() const { return config_->name; }
uint64_t EngineSettings::seed() const { return config_->seed; }
uint32_t EngineSettings::nodes() const { return config_->cluster.nodes; }
uint32_t EngineSettings::workers() const { return config_->cluster.workers; }
uint32_t EngineSettings::max_nodes() const { return config_->max_nodes(); }
bool EngineSettings::survives() const { return config_->survives(); }

std::string EngineSettings::scheme() const { return config_->sync.scheme->name(); }
bool EngineSettings::shares_memory() const { return config_->sync.scheme->shared; }
bool EngineSettings::averages() const { return config_->sync.averages(); }
bool EngineSettings::rotates() const { return config_->sync.rotates(); }
bool EngineSettings::strict() const { return config_->sync.strict; }

// Each worker has a replica, except under the scheme `merge`, where the workers of a node share
// one. The mean and the messages take the size of one model each. Under `merge`, the lists of the
// rows that each round exchanges count as one more.
uint64_t EngineSettings::replica_bytes(uint64_t model_bytes) const {
  if (!averages()) return 0;
  return model_bytes * (merges() ? 4 : 2 + uint64_t{workers()});
}

bool EngineSettings::merges() const {
  return averages() && config_->sync.scheme->average->merges();
}

bool EngineSettings::has_outer_optimizer() const {
  return averages() && config_->sync.scheme->average->has_outer_optimizer();
}

std::string EngineSettings::text(std::string_view key) const { return config_->text(key); }
bool EngineSettings::has_named(std::string_view key) const { return config_->has_named(key); }
const std::vector<NamedSetting>& EngineSettings::named() const { return config_->named; }

const std::vector<std::pair<std::string, std::string>>& EngineSettings::values() const {
  return config_->values;
}

bool EngineConfig::same_value(std::string_view key, const std::string& stored,
                              const std::string& now) const {
  if (stored == now || (stored == "auto" && !has_named(key))) return true;
  double a = 0, b = 0;
  return parse_all(stored, a) && parse_all(now, b) &&
         static_cast<float>(a) == static_cast<float>(b);
}

bool EngineSettings::same_value(std::string_view key, const std::string& stored,
                                const std::string& now) const {
  return config_->same_value(key, stored, now);
}

}  // namespace hemiola
