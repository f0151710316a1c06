#include "data/ratings/ratings.h"

#include <fmt/format.h>

#include <algorithm>

#include "data/hold_out.h"
#include "data/ratings/ratings_part.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr ColumnRole kRatingRoles[] = {
    {"user",
     "user u reviewer customer member visitor reader listener player account person session"},
    {"item",
     "item i movie book isbn product sku asin article track song artist game business film title"},
    {"rating", "rating score stars overall value weight *rating *score *stars", true, false}};

class RatingsReader {
 public:
  RatingsReader(const RatingsOptions& options, const Runner& run, RatingsSplit& into)
      : options_(options), run_(run), all_(into) {}

  void read(const std::string& list, bool test) {
    const std::vector<std::string> paths = listed_files(list);
    const size_t before = ratings_read();
    for (const std::string& path : paths) {
      Chunks file(path);
      if (columns_.count == 0) {
        detect_columns(head_of_files(file, std::span(paths).subspan(1)), file, nullptr);
      } else {
        detect_columns(file.head(), file, &columns_);
      }
      read_file(file, test);
    }
    if (ratings_read() == before) throw Error(list + " holds no ratings");
  }

  void finish(const std::string& path) {
    if (options_.fold_column > 0) require_train_and_test(path);
    all_.train.users = all_.test.users = users_.finish();
    all_.train.items = all_.test.items = items_.finish();
  }

 private:
  size_t ratings_read() const { return all_.train.size() + all_.test.size(); }

  void read_file(Chunks& file, bool test) {
    if (options_.to_score) all_.skipped.gaps.emplace();
    // The header that is added to JSON Lines is not a line of the file.
    all_.has_header = columns_.header_line > file.added_lines();
    check_rating_column(file.path());
    check_fold_column();
    file.cut_at_records(columns_.form);
    const RatingsForm form{columns_, options_, test};
    const uint64_t before = ratings_read(), skipped_before = all_.skipped.count;
    const uint64_t lines = parse_lines<RatingsPart>(
        file, run_,
        [&](std::string_view text, bool first, RatingsPart& part) {
          parse_ratings(text, first, form, part);
        },
        [&](RatingsPart& part) { append(part); }, &all_.skipped);
    if (lines == 0) throw Error(file.path() + " is empty");
    if (ratings_read() == before && all_.skipped.count > skipped_before) {
      throw Error(file.path() + " holds no ratings: " + all_.skipped.first);
    }
  }

  // A file to score may lack the column of ratings, even if the options name one.
  void detect_columns(std::string_view head, const Chunks& file, const Columns* earlier) {
    const std::string& path = file.path();
    const bool has_header = file.added_lines() > 0;
    try {
      columns_ = find_columns(head, kRatingRoles, options_.columns, path, earlier, has_header);
    } catch (const Error&) {
      ColumnNames others = options_.columns;
      if (!options_.to_score || others.erase("rating") == 0) throw;
      columns_ =
          find_columns(head, std::span(kRatingRoles).first(2), others, path, nullptr, has_header);
      columns_.positions.push_back(Columns::kNone);
      columns_.names.emplace_back();
    }
  }

  void append(RatingsPart& part) {
    users_.append(users_of(part.split));
    items_.append(items_of(part.split));
    all_.train.value.append(part.split.train.value);
    all_.test.value.append(part.split.test.value);
    for (const int32_t fold : part.folds) add_fold(folds_, fold);
  }

  // Handles a file in which no column of ratings was found, which is valid only for clicks.
  void check_rating_column(const std::string& path) {
    if (columns_.positions[2] != Columns::kNone) return;
    if (columns_.count > 2 && !options_.clicks) {
      throw Error("no column of " + path + " looks like ratings; name it with data.columns.rating");
    }
    if (columns_.count <= 2) columns_.positions[2] = 2;
    if (options_.clicks) columns_.names[2].clear();
  }

  void check_fold_column() const {
    for (size_t r = 0; r < columns_.positions.size() && options_.fold_column > 0; ++r) {
      if (columns_.positions[r] + 1 != options_.fold_column) continue;
      throw Error(fmt::format(
          "data.fold_column = {} is the column of the {}s; folds need a column of their own",
          options_.fold_column, kRatingRoles[r].name));
    }
  }

  void require_train_and_test(const std::string& path) {
    if (all_.train.size() > 0 && all_.test.size() > 0) return;
    std::sort(folds_.begin(), folds_.end());
    std::string list;
    for (const int32_t fold : folds_) list += (list.empty() ? "" : ", ") + std::to_string(fold);
    if (folds_.size() == kMaxListedFolds) list += ", ...";
    const std::string fold =
        fmt::format("fold {} in column {}", options_.test_fold, options_.fold_column);
    if (all_.test.size() == 0) {
      throw Error("no line of " + path + " has " + fold + ", so there is nothing to test on; " +
                  "set data.test_fold to one of " + list);
    }
    throw Error("all lines of " + path + " have " + fold + ", so there is nothing to train on");
  }

  const RatingsOptions& options_;
  const Runner& run_;
  Columns columns_;  // of the last file
  RatingsSplit& all_;
  IdColumn users_ = users_of(all_), items_ = items_of(all_);
  std::vector<int32_t> folds_;
};

}  // namespace

std::span<const ColumnRole> rating_roles() { return kRatingRoles; }

void read_ratings(const std::string& train, const std::string& test, const RatingsOptions& options,
                  const Runner& run, RatingsSplit& into) {
  if (options.fold_column != 0 && !test.empty()) {
    throw Error(
        fmt::format("a test file and fold_column = {} cannot be used together; remove one of them",
                    options.fold_column));
  }
  RatingsReader reader(options, run, into);
  reader.read(train, false);
  if (!test.empty()) reader.read(test, true);
  reader.finish(train);
}

void hold_out(RatingsSplit& ratings, double share) {
  if (share == 0) return;
  Ratings &train = ratings.train, &test = ratings.test;
  const auto users = hashes_of(ratings.user_names), items = hashes_of(ratings.item_names);
  size_t kept = 0;
  for (size_t i = 0; i < train.size(); ++i) {
    const uint32_t user = train.user[i], item = train.item[i];
    const float value = train.value[i];
    if (is_held_out(i, mix(users[user], items[item]), share)) {
      test.user.push_back(user), test.item.push_back(item), test.value.push_back(value);
    } else {
      train.user[kept] = user, train.item[kept] = item, train.value[kept] = value;
      ++kept;
    }
  }
  train.user.resize(kept), train.item.resize(kept), train.value.resize(kept);
}

}  // namespace hemiola
