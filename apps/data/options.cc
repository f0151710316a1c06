#include "data/options.h"

#include <optional>

namespace hemiola {
namespace {

using DataKind = DataOptions::Kind;
using Generator = DataOptions::Generator;

// Where data of one DataForm come from by default.
struct FormSource {
  const char* name;
  DataKind file;
  std::optional<Generator> generator;  // empty if such data cannot be generated
};

const FormSource& source_of(DataForm form) {
  static constexpr FormSource kSources[] = {
      {"ratings", DataKind::ratings, Generator::ratings},
      {"sparse examples", DataKind::libsvm, Generator::sparse},
      {"triples", DataKind::triples, {}},
      {"text", DataKind::text, {}},
      {"images", DataKind::images, {}},
      {"numbers", DataKind::synthetic, Generator::numbers},
      {"documents (data.kind = \"bow\")", DataKind::bow, {}}};
  return kSources[static_cast<size_t>(form)];
}

ColumnName column_name(std::string_view text) { return {std::string(text)}; }

}  // namespace

void declare(Settings& s, DataOptions& o) {
  s.add("data.kind", o.kind,
        {{"synthetic", DataKind::synthetic},
         {"ratings", DataKind::ratings},
         {"libsvm", DataKind::libsvm},
         {"table", DataKind::table},
         {"triples", DataKind::triples},
         {"text", DataKind::text},
         {"bow", DataKind::bow},
         {"images", DataKind::images}},
        "the kind of data, by default the one that model.kind trains on");
  s.add("data.train", o.train,
        "file to train on, plain or compressed (.gz, .zst, .bz2); or a comma-separated list of "
        "files, a folder, or a glob pattern")
      .only("data.kind=ratings|libsvm|table|triples|text|bow|images")
      .path(true);
  s.add("data.valid", o.valid, "held-out file for choosing settings")
      .only("data.kind=triples")
      .path(true);
  s.add("data.test", o.test,
        "held-out file to evaluate on; without it, a fraction of the training data is held out")
      .only("data.kind=ratings|libsvm|table|triples|bow|images")
      .path(true);
  s.add("data.source", o.source,
        "where to download the data; shown in the error message if a file is missing")
      .only("data.kind=ratings|libsvm|table|triples|text|bow|images");
  s.add("data.hold_out", o.hold_out,
        "without data.test: share of the training data that is held out to evaluate on, whatever "
        "job.seed is")
      .from(0, 0.9)
      .only("data.kind=ratings|libsvm|table|triples|text|bow|images");
  s.add("data.columns", o.columns, column_name,
        "name or number of the column for each role (user, item, rating; head, relation, tail; "
        "label, ignore); detected by default")
      .unit("{ user = \"user_id\", item = \"isbn\" }")
      .only("data.kind=ratings|triples|table");
  s.add("data.skip_bad", o.skip_bad, "skip and count lines that cannot be read")
      .only("data.kind=ratings|triples|table|libsvm");
  s.add("data.cache", o.cache,
        "folder for cached copies of files over 64 MB (4 MB with several nodes), which later runs "
        "need not parse; empty: none")
      .only("data.kind=ratings|libsvm|table|triples|text|bow|images");
  s.add("data.memory_mb", o.memory_mb,
        "memory limit for cached data on each node, for mf, linear, kge and word2vec; 0: no limit")
      .only("data.kind=ratings|libsvm|table|triples|text");
  s.add("data.generator", o.generator,
        {{"ratings", Generator::ratings},
         {"clicks", Generator::clicks},
         {"sparse", Generator::sparse},
         {"lasso", Generator::lasso},
         {"numbers", Generator::numbers}},
        "which synthetic data to generate")
      .only("data.kind=synthetic");
}

const char* name_of(DataForm form) { return source_of(form).name; }

bool has_form(const DataOptions& o, DataForm form) {
  const FormSource& source = source_of(form);
  if (o.kind == DataKind::table) return form == DataForm::examples;
  if (o.kind != DataKind::synthetic) return o.kind == source.file;
  if (form == DataForm::examples) {
    return o.generator != Generator::ratings && o.generator != Generator::numbers;
  }
  return source.generator == o.generator;
}

bool can_be_generated(DataForm form) { return source_of(form).generator.has_value(); }

void choose_source(DataOptions& o, DataForm form, bool kind_is_named, bool generator_is_named) {
  const FormSource& source = source_of(form);
  const bool generated = o.train.empty() && source.generator;
  if (!kind_is_named) o.kind = generated ? DataKind::synthetic : source.file;
  if (!generator_is_named && source.generator) o.generator = *source.generator;
}

}  // namespace hemiola
