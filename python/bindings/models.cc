// Gives Python access to saved models, and to the predictions that `hemiola predict` offers.
#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/unique_ptr.h>

#include "data/detection/format_detection.h"
#include "data/files/thread_runner.h"
#include "data/graphs/triples.h"
#include "hemiola/unstable/storage/run_folder.h"
#include "job/file_job.h"
#include "models/exported.h"
#include "models/predictor.h"
#include "models/ranking/fold_in.h"
#include "models/user_items.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

nb::ndarray<nb::numpy, float> array_of(Matrix values) {
  const nb::object owner = nb::cast(std::make_unique<Matrix>(std::move(values)));
  const Matrix& rows = nb::cast<Matrix&>(owner);
  return {rows.data.data(), {rows.rows, rows.columns}, owner};
}

auto values(const ModelReader& model, const std::string& table) {
  return array_of(model.values(model.table(table)));
}

auto exported(const ModelReader& model, const std::string& table) {
  return array_of(exported_values(model, model.table(table)));
}

nb::list labels(const ModelReader& model, const std::string& table) {
  const RowLabels row_labels(model, model.table(table));
  nb::list all;
  for (uint32_t row = 0; row < row_labels.rows(); ++row)
    all.append(python_text(row_labels.label(row)));
  return all;
}

std::unique_ptr<Predictor> predictor(const ModelReader& model, const std::string& given,
                                     bool only_new) {
  PredictOptions o{.only_new = only_new};
  (given == "user" ? o.user : given == "head" ? o.head : given == "tail" ? o.tail : o.near) = "-";
  if (o.head || o.tail) o.relation = "-";
  return predictor_for(o, model);
}

std::vector<std::string> texts_of(const std::vector<nb::bytes>& names) {
  std::vector<std::string> texts;
  for (const nb::bytes& name : names) texts.emplace_back(name.c_str(), name.size());
  return texts;
}

nb::list pairs_of(const std::vector<Answer>& answers) {
  nb::list all;
  for (const Answer& a : answers) all.append(nb::make_tuple(python_text(a.name), a.score));
  return all;
}

// answer() and recommend() keep the GIL, because only one thread at a time may use a Predictor.
nb::list answer(Predictor& model_predictor, const std::vector<nb::bytes>& names, uint32_t top) {
  return pairs_of(model_predictor.answer(texts_of(names), top));
}

nb::list recommend(Predictor& model_predictor, const std::vector<nb::bytes>& users, uint32_t top,
                   const std::optional<std::vector<nb::bytes>>& candidates,
                   const std::vector<nb::bytes>& excluded) {
  ItemFilter filter{.excluded = texts_of(excluded)};
  if (candidates) filter.candidates = texts_of(*candidates);
  nb::list all;
  for (const auto& best :
       dynamic_cast<UserItems&>(model_predictor).recommend(texts_of(users), top, filter))
    all.append(pairs_of(best));
  return all;
}

auto score(const ModelReader& model, const std::string& path, uint32_t threads,
           const std::vector<std::string>& known_facts) {
  std::string text;
  std::map<std::string, double> quality;
  const auto write = [&](std::string_view lines) { text += lines; };
  const ScoredFile scored =
      score_file(model, {path, false, thread_runner(threads), write, known_facts});
  for (const Metric& metric : scored.quality) quality[metric.name] = metric.value;
  quality["unknown"] = static_cast<double>(scored.unscored);
  return std::tuple(std::move(text), std::move(quality), scored.note);
}

// Recognises the columns by the rules for the header line of a file.
auto columns_by_role(const std::vector<std::string>& names, bool triples) {
  std::vector<std::optional<size_t>> places;
  for (const ColumnRole& role : triples ? triple_roles() : rating_roles()) {
    const size_t place = position_by_usual_name(names, role.usual_names);
    places.push_back(place == Columns::kNone ? std::nullopt : std::optional(place));
  }
  return places;
}

// Returns how `hemiola train` interprets the data ("ratings", "clicks", or "" for anything else),
// and the name of a numeric column that it does not accept as ratings, if there is one.
nb::tuple detected_interactions(const DetectedFormat& detected) {
  using Content = DetectedFormat::Content;
  const char* kind = detected.content == Content::ratings  ? "ratings"
                     : detected.content == Content::clicks ? "clicks"
                                                           : "";
  return nb::make_tuple(
      kind, python_text(detected.why_not_ratings.empty() ? "" : detected.columns.selector_of(2)));
}

void fold_file_in(const ModelReader& model, const std::string& path, const std::string& folder,
                  const std::map<std::string, std::string>& columns) {
  RatingsOptions options{.clicks = true, .to_score = true};
  for (const auto& [role, name] : columns) options.columns[role] = {name};
  fold_in(model, read_ratings(path, options), folder);
}

}  // namespace

void bind_models(nb::module_& m) {
  const nb::call_guard<nb::gil_scoped_release> unlocked;
  nb::class_<Matrix>(m, "_Matrix");
  nb::class_<Predictor>(m, "Predictor")
      .def("answer", answer)
      .def("recommend", recommend, nb::arg(), nb::arg(), nb::arg().none(), nb::arg());
  nb::class_<ModelReader>(m, "Model")
      .def(nb::init<std::string>())
      .def("folder", &ModelReader::folder)
      .def("known", &ModelReader::known)
      .def("values", values)
      .def("exported", exported)
      .def("labels", labels)
      .def("predictor", predictor, nb::keep_alive<0, 1>())
      .def("score", score, nb::arg("path"), nb::arg("threads"),
           nb::arg("known_facts") = std::vector<std::string>(), unlocked)
      .def("fold_in", fold_file_in, unlocked);
  m.def("columns_by_role", columns_by_role).def("is_time_or_count_name", is_time_or_count_name);
  m.def("detect_interactions_in_file", [](const std::string& path) {
    return detected_interactions(is_job_file(path) ? DetectedFormat() : detect_file_format(path));
  });
  m.def("detect_interactions_in_text",
        [](const std::string& text) { return detected_interactions(detect_text_format(text)); });
  m.def("runs_in", runs_in);
  m.def("resolve_run",
        [](const std::string& run_name) { return resolve_run(run_name, has_trained_model); });
}

}  // namespace hemiola
