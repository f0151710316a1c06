#include "data/graphs/triples.h"

#include <algorithm>
#include <optional>

#include "data/hold_out.h"
#include "data/order.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr ColumnRole kTripleRoles[] = {
    {"head", "head h subject subj s source src from"},
    {"relation", "relation rel r predicate pred p property edge type label"},
    {"tail", "tail t object obj o target dst to"}};

struct TriplesForm {
  Columns columns;
  bool exact = false;  // extra columns are an error
  bool skip_bad = false;
};

// The triples of one chunk. Their ids refer to the part's own dictionaries.
struct TriplesPart : PartLines {
  Triples triples;
  Dictionary entities, relations;

  void clear() {
    triples.head.clear(), triples.relation.clear(), triples.tail.clear();
    entities.clear();
    relations.clear();
    static_cast<PartLines&>(*this) = {};
  }

  // Returns false if the record is not a triple.
  bool add(std::span<const std::string_view> record, const TriplesForm& form) {
    std::string_view names[3];
    for (int i = 0; i < 3; ++i) {
      const size_t position = form.columns.positions[i];
      if (position >= record.size()) return false;
      names[i] = record[position];
      // Names are saved one per line, so they must not contain a line break.
      if (names[i].empty() || names[i].find('\n') != names[i].npos) return false;
    }
    if (form.exact && record.size() != 3) return false;
    const uint32_t head = entities.add(names[0]), relation = relations.add(names[1]);
    triples.add(head, relation, entities.add(names[2]));
    return true;
  }
};

void parse_triples(std::string_view text, bool file_begin, const TriplesForm& form,
                   TriplesPart& part) {
  part.clear();
  if (file_begin) text = skip_header(text, form.columns, part.lines);
  RecordReader reader(text, form.columns.form, part.lines);
  while (reader.next()) {
    if (part.add(reader.columns(), form)) continue;
    const std::string message =
        "expected `" + form.columns.expected() + "`, found " + shown(reader.text());
    if (!part.skip({reader.line(), message}, form.skip_bad)) return;
  }
  part.lines = reader.lines();
}

class TriplesReader {
 public:
  TriplesReader(TripleData& all, const TripleOptions& options, const Runner& run)
      : all_(all), options_(options), run_(run) {}

  void read(const std::string& list, Triples& into) {
    if (list.empty()) return;
    const std::vector<std::string> paths = listed_files(list);
    Columns& columns = form_.columns;
    for (const std::string& path : paths) {
      Chunks file(path);
      const bool has_header = file.added_lines() > 0;
      if (columns.count == 0) {
        const std::string head = head_of_files(file, std::span(paths).subspan(1));
        columns = find_columns(head, kTripleRoles, options_.columns, path, nullptr, has_header);
      } else {
        columns =
            find_columns(file.head(), kTripleRoles, options_.columns, path, &columns, has_header);
      }
      read_file(file, into);
    }
    if (into.size() == 0) throw Error(list + " holds no triples");
  }

 private:
  void read_file(Chunks& file, Triples& into) {
    form_.skip_bad = options_.skip_bad;
    // The header that is added to JSON Lines is not a line of the file.
    all_.has_header = form_.columns.header_line > file.added_lines();
    has_header_ = has_header_ || form_.columns.header_line > 0;
    form_.exact = !has_header_ && options_.columns.empty();
    file.cut_at_records(form_.columns.form);
    const uint64_t size_before = into.size(), skipped_before = all_.skipped.count;
    const uint64_t lines = parse_lines<TriplesPart>(
        file, run_,
        [&](std::string_view text, bool first, TriplesPart& part) {
          parse_triples(text, first, form_, part);
        },
        [&](const TriplesPart& part) { append(part, into); }, &all_.skipped);
    if (lines == 0) throw Error(file.path() + " is empty");
    if (into.size() == size_before && all_.skipped.count > skipped_before) {
      throw Error(file.path() + " holds no triples: " + all_.skipped.first);
    }
  }

  void append(const TriplesPart& part, Triples& into) {
    all_.entities.add_all(part.entities, entity_of_);
    all_.relations.add_all(part.relations, relation_of_);
    for (size_t i = 0; i < part.triples.size(); ++i) {
      into.add(entity_of_[part.triples.head[i]], relation_of_[part.triples.relation[i]],
               entity_of_[part.triples.tail[i]]);
    }
  }

  TripleData& all_;
  const TripleOptions& options_;
  const Runner& run_;
  TriplesForm form_;  // of the last file
  bool has_header_ = false;
  std::vector<uint32_t> entity_of_, relation_of_;  // map the part's ids to global ids
};

}  // namespace

std::span<const ColumnRole> triple_roles() { return kTripleRoles; }

void read_triples(const std::string& train, const std::string& valid, const std::string& test,
                  const Runner& run, const TripleOptions& options, TripleData& all) {
  TriplesReader reader(all, options, run);
  reader.read(train, all.train);
  reader.read(valid, all.valid);
  reader.read(test, all.test);
  all.trained_entities =
      renumber_by_frequency(all.entities, {&all.train.head, &all.train.tail},
                            {&all.valid.head, &all.valid.tail, &all.test.head, &all.test.tail});
  all.trained_relations = renumber_by_frequency(all.relations, {&all.train.relation},
                                                {&all.valid.relation, &all.test.relation});
}

void hold_out(TripleData& data, double share) {
  // Evaluation ranks each test triple against all entities, so their number is limited. As a graph
  // grows, the held-out fraction shrinks, and old triples in it were also held out before.
  constexpr double kMaxTestTriples = 5000;
  Triples& all = data.train;
  share = std::min(share, kMaxTestTriples / static_cast<double>(std::max<size_t>(1, all.size())));
  const auto entities = hashes_of(data.entities), relations = hashes_of(data.relations);
  std::vector<uint32_t> entity_uses(data.entities.size()), relation_uses(data.relations.size());
  for (size_t i = 0; i < all.size(); ++i) {
    ++entity_uses[all.head[i]], ++entity_uses[all.tail[i]], ++relation_uses[all.relation[i]];
  }
  size_t kept = 0;
  for (size_t i = 0; i < all.size(); ++i) {
    const uint32_t h = all.head[i], r = all.relation[i], t = all.tail[i];
    const uint32_t own_uses = h == t ? 2 : 1;
    const bool can_hold_out =
        entity_uses[h] > own_uses && entity_uses[t] > own_uses && relation_uses[r] > 1;
    if (can_hold_out && is_held_out(i, mix(entities[h], relations[r], entities[t]), share)) {
      --entity_uses[h], --entity_uses[t], --relation_uses[r];
      data.test.add(h, r, t);
    } else {
      all.head[kept] = h, all.relation[kept] = r, all.tail[kept] = t;
      ++kept;
    }
  }
  all.head.resize(kept), all.relation.resize(kept), all.tail.resize(kept);
}

}  // namespace hemiola
