#include "job/job.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include "data/files/source.h"
#include "hemiola/core/check.h"
#include "hemiola/core/text/nearest.h"
#include "job/bare_job.h"
#include "job/catalogue.h"
#include "job/job_text.h"
#include "models/list.h"

namespace hemiola {
namespace {

using Entry = JobText::Entry;

void declare(Settings& s, TrainOptions& o) {
  s.add("train.epochs", o.epochs,
        "passes over the training data; 0: until the model predicts the held-out part no better, "
        "and "
        "the best one is kept")
      .from(0, 1e6);
  s.add("train.evaluate_every", o.evaluate_every,
        "epochs between two evaluations; 0: only the last epoch")
      .from(0, 1e6);
  s.add("train.save", o.save, "save the model in the run's folder");
  s.add("train.scaling", o.scaling, {{"auto", true}, {"none", false}},
        "fit the steps of a worker to the number of workers; none: each takes the steps as set");
}

void declare(Settings& s, net::TlsSettings& o) {
  using Use = net::TlsSettings::Use;
  s.add("cluster.encrypt", o.use,
        {{"auto", Use::automatic}, {"always", Use::always}, {"never", Use::never}},
        "TLS between nodes; auto: on links that leave the machine");
  s.add("cluster.cert", o.cert, "this node's certificate (PEM); with key and ca").path();
  s.add("cluster.key", o.key, "the certificate's key (PEM)").path();
  s.add("cluster.ca", o.ca, "certificate authority of the peers (PEM)").path();
}

void declare(Settings& s, net::EtcdAccess& o) {
  s.add("cluster.etcd", o.endpoints,
        "etcd members that keep the membership, http://HOST:2379 or https://HOST:2379, separated "
        "by commas; else the launcher")
      .only("cluster.on_loss=go_on");
  s.add("cluster.etcd_ca", o.ca, "certificate authority of etcd (PEM); else those of the system")
      .path();
  s.add("cluster.etcd_cert", o.cert, "client certificate for etcd (PEM); with etcd_key").path();
  s.add("cluster.etcd_key", o.key, "the client certificate's key (PEM)").path();
}

void declare(Settings& s, MeetingOptions& o) {
  s.add("cluster.transport", o.tcp, {{"unix", false}, {"tcp", true}},
        "sockets between nodes of one machine");
  s.add("cluster.rendezvous", o.rendezvous,
        "address of node 0, tcp:HOST:PORT; else what the launcher says");
  s.add("cluster.secret_file", o.secret_file,
        "file with the secret that all nodes share; needed on several machines")
      .path();
  declare(s, o.tls);
  declare(s, o.etcd);
}

// Relative paths in a job file begin at the folder of that file.
Written found_from(const std::string& folder, Setting::Path names, const Written& value) {
  if (names == Setting::Path::none || folder.empty()) return value;
  std::istringstream parts(std::get<std::string>(value));
  // A comma may also be part of a name.
  const bool several =
      names == Setting::Path::several &&
      !std::filesystem::exists(std::filesystem::path(folder) / std::get<std::string>(value));
  std::string all;
  for (std::string part; std::getline(parts, part, several ? ',' : '\0');) {
    if (several) part.erase(0, part.find_first_not_of(' '));
    all += (all.empty() ? "" : ",") +
           (std::filesystem::path(folder) / part).lexically_normal().string();
  }
  return all;
}

void declare_name_and_seed(Settings& s, Job& job) {
  s.add("job.name", job.name, "name of the run; else the job file's name");
  s.add("job.seed", job.seed, "seed of initial values, the order of examples and generated data")
      .from(0, 9e18);
}

void declare_model_kind(Settings& s, Job& job) {
  Words<std::string> models;
  // Words only borrow their texts. No model is added once a job was made.
  static const std::vector<std::string> names = model_names();
  for (const std::string& name : names) models.emplace_back(name, name);
  s.add("model.kind", job.model_name, models, "what is learnt");
}

std::string is_text(const Setting& s) { return s.key() + " is \"" + s.text() + "\""; }

// The threads of one process see each other's changes at once, as if there was one.
Parallelism parallelism_of(const Job& job) {
  const auto& average = job.sync.scheme->average;
  // So do those that lend rows: nobody else changes them meanwhile.
  const bool rotates = job.sync.rotates();
  const bool alone = job.sync.scheme->shared || rotates;
  const bool merges = average && average->merges();
  return {.workers = alone ? 1 : job.cluster.nodes * (merges ? 1 : job.cluster.workers),
          .averages = average.has_value(),
          .merges = merges,
          .outer = average && average->kind == AverageRule::Kind::outer,
          .homes = rotates ? job.cluster.nodes : 1,
          .scales = job.train.scaling};
}

void refuse_inexact(const Job& job) {
  const bool rounds = job.sync.average.codec != CodecRule::Kind::none;
  if (!rounds && job.sync.updates == SyncOptions::Updates::exact) return;
  throw Error("model.kind = \"" + job.model_name + "\" needs exact counts, but " +
              (rounds ? "sync.compress rounds them" : "sync.updates = \"lockfree\" loses some") +
              "; leave it out");
}

void refuse_tls_without_etcd(const net::EtcdAccess& etcd) {
  if (!etcd.endpoints.empty() || (etcd.ca + etcd.cert + etcd.key).empty()) return;
  throw Error(
      "`cluster.etcd_ca`, `cluster.etcd_cert` and `cluster.etcd_key` have no effect without "
      "`cluster.etcd`; set it to https://HOST:2379, or leave them out");
}

void complete(Settings& settings, Model& model, Job& job) {
  const Setting &kind = *settings.find("data.kind").setting,
                &generator = *settings.find("data.generator").setting;
  const bool made = job.data.kind == DataOptions::Kind::synthetic;
  if (!model.learns_from(job.data)) {
    throw Error("model.kind = \"" + job.model_name + "\" learns from " + name_of(model.form()) +
                ", but " + is_text(made && can_be_made(model.form()) ? generator : kind));
  }
  model.complete(job.data);
  if (!made && job.data.train.empty()) {
    throw Error("`data.train` is missing: " + is_text(kind) + ", so it names the file to train on");
  }
  const bool names_tables = std::any_of(job.named.begin(), job.named.end(), [&](const auto& named) {
    const bool of_rotation_too = named.key == "sync.copies" && model.rotates();
    return is_of_tables(named.key) && named.text != "auto" && !of_rotation_too;
  });
  complete(job.sync, {job.cluster.nodes, job.survives(), model.can_average(), model.is_dense(),
                      model.rotates(), job.model_name, names_tables});
  if (model.is_exact()) refuse_inexact(job);
  model.check(parallelism_of(job));
  if (job.train.epochs == 0) job.train.epochs = model.usual_epochs();
}

std::string unusual_text(Settings& settings, const Job& job) {
  Job plain;
  const auto model = make_model(job.model_name);
  // Models have defaults for each kind of data.
  plain.data = {.kind = job.data.kind, .generator = job.data.generator};
  Settings usual = settings_of(plain, *model);
  plain.data.kind = DataOptions().kind, plain.data.generator = DataOptions().generator;
  return in_force_text(settings, [&](const Setting& s) {
    const auto sets = [&](const Job::Named& n) { return s.entry_of(n.key).has_value(); };
    const Setting* same = usual.find(s.key()).setting;
    return std::ranges::any_of(job.named, sets) && (!same || same->values() != s.values());
  });
}

// What somebody wrote: for each key the last entry.
class Given {
 public:
  explicit Given(const JobText& text) {
    for (const Entry& entry : text.entries()) {
      const auto same = [&](const Entry* e) { return e->key == entry.key; };
      std::erase_if(entries_, same);
      entries_.push_back(&entry);
    }
  }

  bool has(std::string_view key) const {
    return std::any_of(entries_.begin(), entries_.end(), [&](auto* e) { return e->key == key; });
  }

  bool on_command_line(std::string_view key) const {
    return std::any_of(entries_.begin(), entries_.end(),
                       [&](auto* e) { return e->key == key && !e->typed; });
  }

  // Sets those that `settings` has, and notes them in job.named.
  void put_into(Settings& settings, Job& job) const {
    for (const Entry* entry : entries_) {
      const Settings::Found found = settings.find(entry->key);
      if (!found.setting) continue;
      Setting& s = *found.setting;
      const auto* text = std::get_if<std::string>(&entry->value);
      const Written value = entry->typed || !text ? entry->value : s.typed(*text);
      const bool whole_table = s.kind() == Setting::Kind::table && found.entry.empty();
      if (whole_table || !s.allows(value)) {
        throw Error("`" + entry->key + "` in " + entry->where + " is " + shown_as_written(value) +
                    ", but must be " + s.wanted());
      }
      const Written from_here = found_from(entry->folder, s.names(), value);
      s.set(from_here, found.entry);
      job.named.push_back({entry->key, text_of(from_here), entry->where});
    }
  }

  // Throws for settings that this job cannot honour, unless they have their default value.
  void refuse_rest(Settings& settings, const Job& job) const {
    for (const Entry* entry : entries_) {
      const Settings::Found found = settings.find(entry->key);
      std::string needs = found.setting ? settings.unmet(*found.setting) : "";
      if (found.setting && needs.empty()) continue;
      std::set<std::string> models;
      bool usual = text_of(entry->value) == "auto";
      for (const KnownSetting& known : known_settings()) {
        if (!known.setting.entry_of(entry->key)) continue;
        models.insert(known.models.begin(), known.models.end());
        usual = usual || known.usual == text_of(entry->value);
        if (needs.empty()) needs = settings.unmet(known.setting);
      }
      if (models.empty()) refuse_key(*entry);
      const std::string synonym = synonym_in(settings, entry->key);
      if (usual && synonym.empty()) continue;
      if (models.count(job.model_name) == 0) {
        needs = "model.kind = " + words_text({models.begin(), models.end()}) + ", but that is \"" +
                job.model_name + "\"";
      }
      if (outdated(*entry, needs)) continue;
      throw Error("`" + entry->key + "` in " + entry->where + " is only for " + needs +
                  (synonym.empty() ? "; leave it out" : "; write `" + synonym + "` instead"));
    }
  }

 private:
  // Models have two names for the length of their vectors. Returns this model's name if `key` is
  // the other one, and else nothing.
  static std::string synonym_in(Settings& settings, const std::string& key) {
    const std::string other = key == "model.dim"       ? "model.factors"
                              : key == "model.factors" ? "model.dim"
                                                       : "";
    return !other.empty() && settings.find(other).setting ? other : "";
  }

  // The entry is from the job file, and was meant for another model, scheme or data than the
  // command line has chosen.
  bool outdated(const Entry& entry, const std::string& needs) const {
    const std::string decider = needs.substr(0, needs.find(' '));
    return entry.typed && std::any_of(entries_.begin(), entries_.end(), [&](const Entry* e) {
             return !e->typed && (e->key == decider || e->key == "model.kind" ||
                                  (e->key.starts_with("data.") && decider.starts_with("data.")));
           });
  }

  [[noreturn]] static void refuse_key(const Entry& entry) {
    std::vector<std::string_view> known;
    for (const KnownSetting& k : known_settings()) known.push_back(k.setting.key());
    const auto near = nearest_name(entry.key, known);
    throw Error("unknown key `" + entry.key + "` in " + entry.where +
                (near ? ": did you mean `" + *near + "`?" : "; `hemiola options` lists all keys"));
  }

  std::vector<const Entry*> entries_;
};

}  // namespace

Settings settings_of(Job& job, Model& model) {
  Settings s;
  declare_name_and_seed(s, job);
  declare(s, job.data);
  declare_model_kind(s, job);
  model.declare(s, job.data);
  declare(s, job.train);
  declare(s, job.sync);
  declare(s, job.cluster);
  declare(s, job.meeting);
  declare(s, job.checkpoint);
  return s;
}

Job make_job(const JobText& text) {
  const Given given(text);
  Job job;
  // The other settings depend on the model and its data.
  Settings choices;
  declare(choices, job.data);
  declare_model_kind(choices, job);
  given.put_into(choices, job);
  const std::shared_ptr<Model> model = make_model(job.model_name);
  choose_source(job.data, model->form(), given.has("data.kind"), given.has("data.generator"));
  job.named.clear();
  job.train.evaluate_every = model->usual_evaluate_every();
  Settings settings = settings_of(job, *model);
  given.put_into(settings, job);
  // Where to get the job file's data does not help with other data.
  if (given.on_command_line("data.train") && !given.on_command_line("data.source")) {
    job.data.source.clear();
  }
  const std::string folder = std::filesystem::path("runs/" + job.name).lexically_normal().string();
  if (!folder.starts_with("runs/") || folder == "runs/") {
    throw Error(
        "job.name = \"" + job.name +
        "\" does not name a folder in runs/; use another name, or choose a folder by --out");
  }
  complete(settings, *model, job);
  given.refuse_rest(settings, job);
  refuse_tls_without_etcd(job.meeting.etcd);
  for (const Setting& s : settings.all()) {
    for (auto& [key, value] : s.values()) job.values.emplace_back(key, value);
  }
  job.in_force = in_force_text(settings, [](const Setting&) { return true; });
  job.unusual = unusual_text(settings, job);
  job.model = model;
  return job;
}

Job make_bare_job(const JobText& text) {
  for (const Entry& entry : text.entries()) {
    const std::string section = entry.key.substr(0, entry.key.find('.'));
    if (section == "job" || section == "sync" || section == "cluster") continue;
    throw Error("`" + entry.key + "` in " + entry.where +
                " is not for a loop of your own, which takes job.*, sync.* and cluster.*");
  }
  Job job;
  job.train.save = false;
  Settings settings;
  declare_name_and_seed(settings, job);
  declare(settings, job.sync);
  declare(settings, job.cluster);
  declare(settings, job.meeting);
  const Given given(text);
  given.put_into(settings, job);
  SyncOptions& sync = job.sync;
  if (!sync.scheme) sync.scheme = parse_scheme(job.most_nodes() == 1 ? "shared" : "ssp(3)");
  if (sync.scheme->rotate || (sync.averages() && sync.scheme->average->merges())) {
    throw Error("the scheme `" + sync.scheme->name() +
                "` must know a model and its data; for a loop of your own choose local(8)");
  }
  if (!sync.averages() && !given.has("sync.updates")) sync.updates = SyncOptions::Updates::exact;
  complete(sync, {job.cluster.nodes, job.survives()});
  given.refuse_rest(settings, job);
  refuse_tls_without_etcd(job.meeting.etcd);
  for (const Setting& s : settings.all()) {
    for (auto& [key, value] : s.values()) job.values.emplace_back(key, value);
  }
  job.model_name = "of your own";
  return job;
}

std::string data_settings(const Job& job) {
  std::string text;
  for (const auto& [key, value] : job.values) {
    const bool decides = key.starts_with("data.") || key == "model.kind" || key == "model.loss";
    if (decides && key != "data.packed" && key != "data.memory_mb")
      text += key + " = " + value + "\n";
  }
  return text;
}

LoadedTask load_task(const Job& job, const Runner& run, CacheOptions packed, Learnt learnt) try {
  packed.folder = job.data.packed;
  // Several nodes on a machine share a copy, which one of them makes.
  if (job.cluster.nodes > 1) packed.from_bytes = std::min(packed.from_bytes, uint64_t{4} << 20);
  packed.settings = data_settings(job);
  packed.memory = uint64_t{job.data.memory_mb} << 20;
  return job.model->load(job.data,
                         {job.seed, job.cluster.nodes * job.cluster.workers, parallelism_of(job),
                          job.train.epochs, std::move(packed), std::move(learnt)},
                         run);
} catch (const MissingFile& missing) {
  if (job.data.source.empty()) throw;
  throw Error(missing.what() + ("; get it from " + job.data.source));
}

}  // namespace hemiola
