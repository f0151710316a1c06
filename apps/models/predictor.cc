#include "models/predictor.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string_view>
#include <utility>

#include "hemiola/description.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/list.h"

namespace hemiola {
namespace {

// The number of columns that count for similarity. A bias does not, because it adds the same to all
// scores of its row.
uint32_t direction_columns(const ModelReader& model, const StoredTable& table) {
  const auto factors = model.manifest().facts.find("factors");
  const bool has_bias = model.manifest().model == "mf" && factors != model.manifest().facts.end();
  return has_bias ? std::min(table.columns, static_cast<uint32_t>(factors->second)) : table.columns;
}

// Rows scaled to length 1; a row of zeros stays as it is.
class Directions {
 public:
  Directions(const ModelReader& model, const StoredTable& table)
      : labels_(model, table), columns_(direction_columns(model, table)) {
    if (columns_ < 2) {
      throw Error("rows of table `" + table.name +
                  "` are single numbers, which have no directions to compare; choose another "
                  "table with --table");
    }
    rows_ = model.values(table);
    for (uint32_t r = 0; r < rows_.rows; ++r) make_unit(row(r));
  }

  const RowLabels& labels() const { return labels_; }
  std::span<float> row(uint32_t r) const { return rows_.row(r).first(columns_); }

  static void make_unit(std::span<float> row) {
    double square = 0;
    for (const float v : row) square += static_cast<double>(v) * v;
    const double scale = square > 0 ? 1 / std::sqrt(square) : 0;
    for (float& v : row) v = static_cast<float>(v * scale);
  }

  // The rows of `range` that are nearest to `direction`, except those in `excluded`.
  std::vector<Answer> nearest(std::span<const float> direction, RowLabels::Range range,
                              std::span<const uint32_t> excluded, uint32_t top) const {
    std::vector<float> cosines(range.end - range.begin);
    for (uint32_t r = range.begin; r < range.end; ++r) {
      cosines[r - range.begin] = vec().dot(direction.data(), row(r).data(), columns_);
    }
    for (const uint32_t r : excluded) {
      if (r >= range.begin && r < range.end) cosines[r - range.begin] = kLeftOut;
    }
    return best_rows(cosines, range.begin, top, labels_);
  }

 private:
  RowLabels labels_;
  uint32_t columns_;
  Matrix rows_;
};

class Neighbours : public Predictor {
 public:
  Neighbours(const ModelReader& model, const StoredTable& table) : directions_(model, table) {}

  const char* score_name() const override { return "cosine"; }
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override {
    const uint32_t row = directions_.labels().find(parts[0]);
    const uint32_t itself[] = {row};
    return directions_.nearest(directions_.row(row), directions_.labels().rows_of_same_kind(row),
                               itself, top);
  }

 private:
  Directions directions_;
};

std::vector<std::string> three_names(const std::string& text) {
  const std::string_view separator = text.find('\t') != text.npos ? "\t" : " ";
  std::vector<std::string> names;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(separator, at), text.size());
    if (end > at) names.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  if (names.size() != 3) {
    throw Error(
        fmt::format("an analogy is three names, such as \"man king woman\" (separated by tabs if "
                    "names contain spaces), but there are {} in \"{}\"",
                    names.size(), text));
  }
  return names;
}

// Answers "a b c": what is to c as b is to a? The answers have the largest cosines with b - a + c,
// where all rows have length 1; a, b and c are excluded (Mikolov, Yih, Zweig: "Linguistic
// Regularities in Continuous Space Word Representations", NAACL 2013). Names are separated by tabs,
// or by spaces if there is no tab.
class WordAnalogies : public Predictor {
 public:
  WordAnalogies(const ModelReader& model, const StoredTable& table) : directions_(model, table) {}

  const char* score_name() const override { return "cosine"; }
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override {
    uint32_t row[3];
    const auto names = three_names(parts[0]);
    for (int i = 0; i < 3; ++i) row[i] = directions_.labels().find(names[i]);
    std::vector<float> target;
    for (size_t c = 0; c < directions_.row(0).size(); ++c) {
      target.push_back(directions_.row(row[1])[c] - directions_.row(row[0])[c] +
                       directions_.row(row[2])[c]);
    }
    Directions::make_unit(target);
    return directions_.nearest(target, directions_.labels().rows_of_same_kind(row[2]), row, top);
  }

 private:
  Directions directions_;
};

// Restores the settings that the model was trained with; those that an old manifest lacks keep
// their defaults. The manifest is untrusted, so only the file name of a path is used, and the
// file is looked for in the run's folder.
void restore_settings(Settings settings, const ModelReader& model) {
  for (const auto& [key, text] : model.manifest().settings) {
    const auto [setting, entry] = settings.find(key);
    if (!setting || key.starts_with("train.") || text == "auto") continue;
    const bool is_path = setting->names() != Setting::Path::none && !text.empty();
    const Written value = setting->typed(
        is_path ? model.run_folder() + "/" + text.substr(text.rfind('/') + 1) : text);
    if (!setting->allows(value)) manifest_contradicts(model, key + " is `" + text + "`");
    setting->set(value, entry);
  }
}

// Creates a Model of the saved kind with the saved settings. Those of [data] are stored in `data`.
std::unique_ptr<Model> restore_model(const ModelReader& model, DataOptions& data) {
  auto restored = make_model(model.manifest().model);
  if (!restored && model.manifest().model == Description{}.kind) {
    throw Error(model.folder() +
                " was saved by a program of your own, so only that program knows how to predict "
                "with it; docs/guides/using-a-model.md shows how to read its rows");
  }
  if (!restored) {
    throw Error(model.folder() + " holds a model of kind " + model.manifest().model +
                ", which this version does not know");
  }
  Settings data_settings, model_settings;
  declare(data_settings, data);
  restore_settings(std::move(data_settings), model);
  restored->declare(model_settings, data);
  restore_settings(std::move(model_settings), model);
  return restored;
}

}  // namespace

std::vector<Answer> best_rows(std::span<const float> scores, uint32_t first, uint32_t top,
                              const RowLabels& labels, std::span<const float> shown) {
  std::vector<std::pair<float, uint32_t>> best;  // a heap of (-score, index in `scores`)
  float threshold = kLeftOut;
  for (auto at = scores.begin(); top > 0; ++at) {
    at = std::find_if(at, scores.end(), [threshold](float score) { return score > threshold; });
    if (at == scores.end()) break;
    if (best.size() == top) std::ranges::pop_heap(best), best.pop_back();
    best.emplace_back(-*at, at - scores.begin()), std::ranges::push_heap(best);
    if (best.size() == top) threshold = -best.front().first;
  }
  std::ranges::sort_heap(best);
  std::vector<Answer> answers;
  for (const auto& [_, i] : best) {
    answers.push_back({labels.label(first + i), (shown.empty() ? scores : shown)[i]});
    if (!shown.empty()) answers.back().rank_score = scores[i];
  }
  return answers;
}

void manifest_contradicts(const ModelReader& model, const std::string& what) {
  throw Error(model.folder() + "/" + std::string(kManifestFile) + " is inconsistent: " + what);
}

double fact_or(const ModelReader& model, const std::string& name, double otherwise) {
  const auto found = model.manifest().facts.find(name);
  return found == model.manifest().facts.end() ? otherwise : found->second;
}

double fact(const ModelReader& model, const std::string& name) {
  const auto found = model.manifest().facts.find(name);
  if (found == model.manifest().facts.end()) {
    manifest_contradicts(model, "`" + name + "` is missing from `facts`");
  }
  return found->second;
}

void check(const PredictOptions& o) {
  const bool about_links = o.head || o.relation || o.tail, about_ratings = o.user || o.item;
  const int questions = (o.near ? 1 : 0) + (o.analogy ? 1 : 0) + about_links + about_ratings +
                        (o.topic ? 1 : 0) + (o.input.empty() ? 0 : 1);
  if (questions == 0) {
    throw Error(
        "specify what to predict: --near NAME, --analogy \"A B C\", --relation with --head or "
        "--tail, --user with or without --item, --topic NUMBER, or --input FILE");
  }
  if (questions > 1) {
    throw Error(
        "give only one kind of query: --near, --analogy, --head/--relation/--tail, --user/--item, "
        "--topic or --input");
  }
  if (!o.table.empty() && !o.near && !o.analogy) {
    throw Error("--table can only be used with --near or --analogy");
  }
  if (o.only_new && !about_links) {
    throw Error("--new can only be used with --head, --relation and --tail");
  }
  if (o.item && !o.user) throw Error("--item needs --user too");
  if (!o.facts.empty() && !o.only_new && o.input.empty()) {
    throw Error("--facts needs --new or --input too");
  }
}

std::unique_ptr<Predictor> predictor_for(const PredictOptions& o, const ModelReader& model) {
  DataOptions data;
  return restore_model(model, data)->predictor(data, o, model);
}

ScoredFile score_file(const ModelReader& model, const ScoreRequest& wanted) {
  DataOptions data;
  const auto restored = restore_model(model, data);
  if (!wanted.known_facts.empty() && restored->form() != DataForm::triples) {
    throw Error("--facts needs a model of kind kge, but " + model.folder() + " holds one of kind " +
                model.manifest().model);
  }
  return restored->score(data, model, wanted);
}

ScoredFile Model::score(const DataOptions&, const ModelReader& model, const ScoreRequest&) const {
  throw Error("--input needs a model that scores examples, but " + model.folder() +
              " holds one of kind " + model.manifest().model);
}

std::unique_ptr<Predictor> Model::predictor(const DataOptions&, const PredictOptions& o,
                                            const ModelReader& model) const {
  const auto reject_if = [&](bool asked, const char* what, const char* options) {
    if (!asked) return;
    throw Error(std::string(options) + " need a model of " + what + ", but " + model.folder() +
                " holds one of kind " + model.manifest().model);
  };
  reject_if(o.head || o.relation || o.tail, "kind kge", "--head, --relation and --tail");
  reject_if(o.topic.has_value(), "kind lda", "queries with --topic");
  reject_if(o.user || o.item, "users and items", "--user and --item");
  const StoredTable& table = o.table.empty() ? model.manifest().tables[0] : model.table(o.table);
  if (o.near) return std::make_unique<Neighbours>(model, table);
  return std::make_unique<WordAnalogies>(model, table);
}

}  // namespace hemiola
