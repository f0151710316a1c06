#include "models/kge/scores.h"

#include <algorithm>
#include <limits>

#include "hemiola/unstable/core/local_parameters.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/kge/known_triples.h"
#include "models/kge/rank.h"
#include "models/kge/saved.h"

namespace hemiola {
namespace {

constexpr size_t kTriplesInPart = 256;

bool is_scorable(const Triples& t, size_t i) {
  return std::max({t.head[i], t.relation[i], t.tail[i]}) != Dictionary::kNone;
}

void add_scorable(Triples& to, const Triples& from) {
  for (size_t i = 0; i < from.size(); ++i) {
    if (is_scorable(from, i)) to.add(from.head[i], from.relation[i], from.tail[i]);
  }
}

void count_unscored(const TripleData& file, const Triples& rows, ScoredFile& scored) {
  for (size_t i = 0; i < rows.size(); ++i) {
    if (is_scorable(rows, i) || scored.unscored++ > 0) continue;
    const Triples& t = file.train;
    const auto name = rows.head[i] == Dictionary::kNone       ? file.entities.name(t.head[i])
                      : rows.relation[i] == Dictionary::kNone ? file.relations.name(t.relation[i])
                                                              : file.entities.name(t.tail[i]);
    scored.first_unscored_reason = "no `" + std::string(name) + "` in the training data";
  }
}

TripleSpans triple_spans(const Triples& t) { return {t.head, t.relation, t.tail}; }

TableSpec spec_of(const char* name, const Matrix& rows) {
  TableSpec spec;
  spec.name = name;
  spec.rows = rows.rows;
  spec.row_length = rows.columns;
  return spec;
}

}  // namespace

ScoredFile link_scores(const KgeOptions& options, const DataOptions& data, const ModelReader& model,
                       const ScoreRequest& request) {
  const SavedGraph graph(options, model);
  Gaps gaps;
  const ScoreRequest wanted = with_gaps(request, gaps);
  const ScoreLines lines({"score", "tail_rank", "head_rank"}, wanted.json);
  ScoredFile scored{.examples = "triples"};
  Triples triples, scorable, known;
  {
    TripleData file;
    file.skipped.gaps.emplace().comments = false;
    read_triples(wanted.path, "", "", wanted.run, {.columns = data.columns}, file);
    gaps = std::move(*file.skipped.gaps);
    if (file.has_header) wanted.write(lines.header());
    triples = graph.to_row_numbers(file);
    count_unscored(file, triples, scored);
  }
  add_scorable(scorable, triples);
  {
    const KnownTriples saved = known_triples(model, data, graph);
    add_scorable(known, saved.training);
    add_scorable(known, saved.evaluation);
    const std::string& missing =
        saved.missing_training.empty() ? saved.missing_evaluation : saved.missing_training;
    if (!missing.empty()) {
      scored.note = missing + " was not found, so its triples are not filtered out of the ranking";
    }
  }
  for (const std::string& path : wanted.known_facts) {
    const auto file = read_triples(path, "", "", wanted.run, {.columns = data.columns});
    add_scorable(known, graph.to_row_numbers(file));
  }
  const KgeData facts{
      triple_spans(known), {}, triple_spans(scorable), graph.shape.entities, graph.shape.relations};
  const KgeFilter filter(facts, std::span(&facts.test, 1));
  const TableSpec specs[] = {spec_of("entities", graph.entities),
                             spec_of("relations", graph.relations)};
  const Parameters::Direct rows[] = {{graph.entities.data.data(), graph.entities.columns},
                                     {graph.relations.data.data(), graph.relations.columns}};
  LocalTables tables(specs, std::span(rows));
  const auto score = [&](size_t begin, size_t end, std::string& text, std::span<double> sums) {
    std::vector<KgeTriple> part;
    for (size_t i = begin; i < end; ++i) {
      if (is_scorable(triples, i)) {
        part.push_back({triples.head[i], triples.relation[i], triples.tail[i]});
      }
    }
    LocalParameters params(tables);
    KgeRanking ranking(graph.shape, kernels_for<KgeKernels>(), filter);
    const auto ranks = ranking.ranks(part, params);
    for (const double rank : ranks) KgeQuality::add(sums, rank);
    for (size_t i = begin, n = 0; i < end; ++i) {
      if (is_scorable(triples, i)) {
        lines.add(text, {ranking.score(n), static_cast<float>(ranks[n]),
                         static_cast<float>(ranks[part.size() + n])});
        ++n;
      } else {
        constexpr float kNone = std::numeric_limits<float>::quiet_NaN();
        lines.add(text, {kNone, kNone, kNone});
      }
    }
  };
  const auto sums = write_scores(triples.size(), kTriplesInPart, KgeQuality::kSums, wanted, score);
  scored.quality = KgeQuality::metrics(sums);
  scored.evaluated = scorable.size();
  return scored;
}

}  // namespace hemiola
