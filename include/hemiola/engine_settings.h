// The sections [job], [sync], [cluster] and [checkpoint] of a job's settings. EngineSettings checks
// what the user has written, chooses the rest, and refuses contradictions.
//
// A program without settings of its own calls parse(). Others keep both kinds in one list:
//
//   Settings all;
//   engine.declare(all);
//   all.add("train.learning_rate", learning_rate, "step size");
//   engine.apply(written, all);                   // sets both kinds
//   engine.complete({.has_partitions = true});    // chooses what the user has not set
//   engine.record_values(all);
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hemiola {

struct EngineConfig;
class Settings;
class WrittenSettings;

// A setting that the user has written.
struct NamedSetting {
  std::string key;    // "sync.scheme"
  std::string text;   // "ssp(3)"
  std::string where;  // for error messages: "job.toml:12", "the command line"
};

// The properties of a model that decide which schemes can be used.
struct Workload {
  std::string name = "this program";  // what error messages call it
  bool can_average = true;            // the mean of two trained replicas is a useful model
  bool is_dense = false;              // every step changes all parameters
  // Each block needs only a few partitions, as in matrix factorisation.
  bool has_partitions = false;
  // Steps announce their rows in advance, and a node often has a row to itself for several steps.
  bool gains_from_intents = false;
  // No update may be lost or rounded, as in a topic model, whose parameters are counts.
  bool needs_exact_sums = false;
  bool replicas_fit = true;  // a node has the memory for whole replicas of the model
};

// A value type: a copy shares nothing with the original. All functions that check settings throw
// Error, with a message that says where the setting was written and how to correct it.
class EngineSettings {
 public:
  EngineSettings();  // the defaults, before complete()
  EngineSettings(const EngineSettings& other);
  EngineSettings& operator=(const EngineSettings& other);
  ~EngineSettings();

  // Returns the complete settings for a program that has none of its own. If a key occurs twice,
  // the later entry wins. Unknown keys are refused, and so is a setting that has no effect, unless
  // its value is the default.
  //
  // The default scheme is "shared" if max_nodes() is 1, and otherwise "ssp(3)". Under both,
  // sync.updates defaults to "locked". Under averaging schemes and "rotate" it defaults to
  // "lockfree".
  static EngineSettings parse(const std::vector<NamedSetting>& written);

  // The four steps for an application with settings of its own, in this order.
  // Adds the engine's settings to the list `all`, which then holds pointers into this object.
  // Besides the four sections, they include the time limit train.time.
  void declare(Settings& all);
  // Assigns the values in `written` to those settings that `all` has, and records them in named().
  void apply(const WrittenSettings& written, Settings& all);
  // Chooses the scheme, the placement and whatever else the user has not set.
  void complete(const Workload& workload);
  // Records the final value of every setting of `all` in values().
  void record_values(Settings& all);

  const std::string& name() const;  // of the job
  uint64_t seed() const;
  uint32_t nodes() const;      // when the job starts
  uint32_t workers() const;    // threads on each node
  uint32_t max_nodes() const;  // at any time, including nodes that join later
  bool survives() const;       // the job continues when it loses nodes

  // The following functions describe the scheme. REQUIRES: complete() has been called.
  std::string scheme() const;  // "ssp(3)"
  bool shares_memory() const;  // "shared": one node, whose workers update the same rows
  bool averages() const;       // workers average whole replicas instead of sharing tables
  // The scheme is "merge".
  bool merges() const;
  // The scheme is "outer(H)" or "diloco".
  bool has_outer_optimizer() const;
  bool rotates() const;  // partitions of rows move to the node that works on them
  bool strict() const;   // sync.strict: two runs give the same result bit by bit
  // The memory that each node needs for its replicas of a model; 0 unless averages().
  uint64_t replica_bytes(uint64_t model_bytes) const;

  // The functions below cover the application's settings as well as the engine's.
  // The value of a setting as text, such as "ssp(3)"; empty if the job has no such setting.
  std::string text(std::string_view key) const;
  // Whether the user has written this setting.
  bool has_named(std::string_view key) const;
  // Whether the text of a setting in the metadata of a checkpoint or saved model (`stored`) means
  // the same as its text in this job (`now`). Earlier versions of Hemiola stored "auto" for
  // defaults, and numbers with more digits.
  bool same_value(std::string_view key, const std::string& stored, const std::string& now) const;
  // What the user has written. This object can be rebuilt from that list.
  const std::vector<NamedSetting>& named() const;
  // The key and text of every setting, including defaults.
  const std::vector<std::pair<std::string, std::string>>& values() const;

  // The typed values, for the engine itself.
  const EngineConfig& config() const { return *config_; }
  EngineConfig& config() { return *config_; }

 private:
  std::unique_ptr<EngineConfig> config_;  // never null
};

}  // namespace hemiola
