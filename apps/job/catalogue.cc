#include "job/catalogue.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "job/file_job.h"
#include "job/job.h"
#include "models/list.h"

namespace hemiola {
namespace {

std::string section_of(const Setting& s) { return s.key().substr(0, s.key().find('.')); }

std::string value_text(const Setting& s) {
  std::string text;
  for (const auto& [key, value] : s.values()) {
    if (s.kind() != Setting::Kind::table) return value;
    text += (text.empty() ? " " : ", ") + key.substr(s.key().size() + 1) + " = \"" + value + "\"";
  }
  return "{" + text + (text.empty() ? "}" : " }");
}

void merge(std::vector<KnownSetting>& all, const Setting& setting, const std::string& model) {
  const std::string default_text = value_text(setting);
  const auto known = std::find_if(all.begin(), all.end(), [&](const KnownSetting& k) {
    return k.setting.key() == setting.key() && k.setting.effect() == setting.effect() &&
           k.setting.only() == setting.only() &&
           (k.default_text == default_text || setting.key() == "data.kind" ||
            setting.key() == "data.generator");
  });
  if (known == all.end()) {
    all.push_back({setting, default_text, {model}});
  } else if (known->models.back() != model) {
    known->models.push_back(model);
  }
}

// One DataOptions for each kind of data and each generator.
std::vector<DataOptions> sources() {
  using Kind = DataOptions::Kind;
  using Generator = DataOptions::Generator;
  std::vector<DataOptions> all;
  for (const Generator g : {Generator::ratings, Generator::clicks, Generator::sparse,
                            Generator::lasso, Generator::numbers}) {
    all.push_back({.generator = g});
  }
  for (const Kind k :
       {Kind::ratings, Kind::libsvm, Kind::triples, Kind::text, Kind::images, Kind::bow}) {
    all.push_back({.kind = k});
  }
  return all;
}

std::vector<KnownSetting> collect() {
  std::vector<KnownSetting> all;
  for (const std::string& name : model_names()) {
    for (const DataOptions& source : sources()) {
      const auto model = make_model(name);
      if (!model->learns_from(source)) continue;
      Job job;
      job.data = source;
      job.train.evaluate_every = model->default_evaluate_every();
      Settings settings = settings_of(job, *model);
      for (const Setting& s : settings.all()) merge(all, s, name);
    }
  }
  // Sort by section, and keep the settings with the same key together.
  std::map<std::string, size_t> first;
  for (size_t i = 0; i < all.size(); ++i) first.emplace(all[i].setting.key(), i);
  const auto sort_key = [&](const KnownSetting& k) {
    return std::pair(section_index(k.setting), first.at(k.setting.key()));
  };
  std::stable_sort(all.begin(), all.end(),
                   [&](const auto& a, const auto& b) { return sort_key(a) < sort_key(b); });
  return all;
}

struct CommonSetting {
  std::string_view key;
  std::string_view summary;  // only for settings whose meaning or default varies between jobs
};

// What `hemiola options` shows without --all.
constexpr CommonSetting kCommonSettings[] = {
    {"job.seed", ""},
    {"data.train", "file, folder or pattern with the training data"},
    {"data.test", "file with the data to evaluate on"},
    {"data.columns", "which column has which role: { user = \"customer\", item = \"product\" }"},
    {"model.kind", ""},
    {"model.dim", "length of each embedding vector"},
    {"model.l2", "weight of the L2 penalty"},
    {"train.epochs", ""},
    {"train.learning_rate", "step size of the optimiser"},
    {"train.batch_size", "examples per step"},
    {"sync.scheme", ""},
    {"cluster.nodes", ""},
    {"cluster.workers", ""},
    {"cluster.secret_file", ""},
    {"checkpoint.every", ""},
};

std::string description_of(const KnownSetting& known, const std::string& model) {
  const Setting& s = known.setting;
  std::string text = s.effect();
  if (!s.unit().empty()) text += " (" + s.unit() + ")";
  if (!s.words().empty()) text += ": " + words_text(s.words());
  for (const std::string& m : known.models) {
    const std::string preset = model.empty() || m == model ? preset_for_files(m, s.key()) : "";
    if (preset.empty() || preset == known.default_text) continue;
    text += "; without a job file the default" + (model.empty() ? " of " + m : "") + " is " +
            s.written(preset);
  }
  std::string only;
  if (model.empty() && section_of(s) != "data" && known.models.size() < model_names().size()) {
    for (const std::string& m : known.models) only += (only.empty() ? "model.kind=" : "|") + m;
  }
  if (!s.only().empty()) only += (only.empty() ? "" : " ") + s.only();
  return only.empty() ? text : text + " [with " + only + "]";
}

}  // namespace

size_t section_index(const Setting& setting) {
  return static_cast<size_t>(std::ranges::find(kSections, section_of(setting)) - kSections.begin());
}

std::span<const KnownSetting> known_settings() {
  static const std::vector<KnownSetting> all = collect();
  return all;
}

const KnownSetting* find_known(std::string_view key) {
  for (const KnownSetting& k : known_settings()) {
    if (k.setting.entry_of(key)) return &k;
  }
  return nullptr;
}

std::string effective_settings_text(Settings& settings,
                                    const std::function<bool(const Setting&)>& shown) {
  std::vector<const Setting*> all;
  for (const Setting& s : settings.all()) {
    if (shown(s)) all.push_back(&s);
  }
  std::stable_sort(all.begin(), all.end(),
                   [](auto* a, auto* b) { return section_index(*a) < section_index(*b); });
  std::string text, section;
  for (const Setting* s : all) {
    const std::string value = s->written(value_text(*s));
    if (!settings.unmet(*s).empty() || value == "\"\"" || value == "{}") continue;
    if (section_of(*s) != section) {
      section = section_of(*s);
      text += (text.empty() ? "[" : "\n[") + section + "]";
      text.append(10 - std::min<size_t>(9, section.size() + 2), ' ');
    } else {
      text += "  ";
    }
    text += s->key().substr(section.size() + 1) + " = " + value;
  }
  return text.empty() ? text : text + "\n";
}

std::string settings_help(const std::string& model, bool all) {
  if (!model.empty() && !make_model(model)) {
    throw Error("there is no model.kind \"" + model + "\"; use " + words_text(model_names()));
  }
  std::string text, section, previous_key;
  for (const KnownSetting& known : known_settings()) {
    const Setting& s = known.setting;
    if (!model.empty() && std::ranges::count(known.models, model) == 0) continue;
    const auto common = std::ranges::find(kCommonSettings, s.key(), &CommonSetting::key);
    if (!all && common == std::end(kCommonSettings)) continue;
    // Without a model, the short list has one line for all variants of a setting.
    const bool summarises = !all && model.empty() && !common->summary.empty();
    if (summarises && s.key() == previous_key) continue;
    previous_key = s.key();
    if (section_of(s) != section) {
      section = section_of(s);
      text += (text.empty() ? "[" : "\n[") + section + "]\n";
    }
    const bool varies = summarises && section != "data";
    text += fmt::format("  {:<16} {:<12} {}\n", s.key().substr(section.size() + 1),
                        varies ? "by model" : s.written(known.default_text),
                        summarises ? std::string(common->summary) : description_of(known, model));
  }
  if (all) return text;
  return text +
         "\nThese are the common settings. Add --all for the rest, or name a model for its "
         "defaults.\n";
}

}  // namespace hemiola
