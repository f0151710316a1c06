#include "models/kge/known_triples.h"

#include <algorithm>
#include <charconv>

#include "hemiola/unstable/io/untrusted.h"
#include "models/predictor.h"

namespace hemiola {
namespace {

void write_lines(const TripleSpans& triples, const std::function<void(std::string_view)>& write) {
  for (size_t i = 0; i < triples.size(); ++i) {
    write(std::to_string(triples.head[i]) + " " + std::to_string(triples.relation[i]) + " " +
          std::to_string(triples.tail[i]) + "\n");
  }
}

KnownTriples parse(const ModelReader& model, const KgeShape& shape) {
  const std::string text = model.known();
  const char *at = text.data(), *const end = at + text.size();
  const auto parse_row = [&](uint32_t rows) {
    uint32_t number = 0;
    const auto [after_number, error] = std::from_chars(at, end, number);
    if (error != std::errc() || after_number == end || number >= rows) {
      manifest_contradicts(model,
                           "known.txt has a malformed triple or a row number that is out of range");
    }
    at = after_number + 1;
    return number;
  };
  KnownTriples known;
  for (Triples* into = &known.training; at != end;) {
    if (*at == '\n') {
      into = &known.evaluation;
      ++at;
      continue;
    }
    const uint32_t head = parse_row(shape.entities);
    const uint32_t relation = parse_row(shape.relations);
    into->add(head, relation, parse_row(shape.entities));
  }
  return known;
}

}  // namespace

void write_known_triples(const KgeData& data, const std::function<void(std::string_view)>& write) {
  write_lines(data.train, write);
  if (data.test_is_from_train) write_lines(data.test, write);
  write("\n");
  write_lines(data.valid, write);
  if (!data.test_is_from_train) write_lines(data.test, write);
}

KnownTriples known_triples(const ModelReader& model, const DataOptions& data,
                           const SavedGraph& graph) {
  if (!model.manifest().known.name.empty()) return parse(model, graph.shape);
  KnownTriples known;
  const auto read = [&](const std::string& path, Triples& into, std::string& missing) {
    if (path.empty()) return;
    if (!is_regular_file(path)) {
      missing = path;
      return;
    }
    const Triples rows = graph.to_row_numbers(read_triples(
        path, "", "", run_sequentially, {.columns = data.columns, .skip_bad = data.skip_bad}));
    for (size_t i = 0; i < rows.size(); ++i) {
      if (std::max({rows.head[i], rows.relation[i], rows.tail[i]}) == Dictionary::kNone) continue;
      into.add(rows.head[i], rows.relation[i], rows.tail[i]);
    }
  };
  read(data.train, known.training, known.missing_training);
  read(data.valid, known.evaluation, known.missing_evaluation);
  read(data.test, known.evaluation, known.missing_evaluation);
  return known;
}

}  // namespace hemiola
