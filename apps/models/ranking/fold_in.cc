#include "models/ranking/fold_in.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>
#include <utility>

#include "data/ratings/ratings_source.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/kernels/vec.h"
#include "hemiola/unstable/storage/names_file.h"
#include "models/ranking/least_squares.h"
#include "models/user_items.h"

namespace hemiola {
namespace {

class ExtendedModel {
 public:
  ExtendedModel(const ModelReader& model, const RatingsSplit& events)
      : model_(model),
        is_ranking_(model.manifest().model == "ranking"),
        is_bpr_(is_ranking_ && !model.manifest().facts.contains("penalty")),
        l2_(setting("model.l2")),
        negatives_(is_bpr_ ? static_cast<uint32_t>(setting("model.negatives")) : 0),
        old_users_(users_of(model)),
        old_items_(model.table("factors").rows - old_users_) {
    const RowLabels labels(model, model.table("factors"));
    const auto add = [&](uint32_t begin, uint32_t end, std::string kind,
                         const Dictionary& new_names) {
      for (uint32_t row = begin; row < end; ++row) names_.add(labels.label(row));
      std::vector<uint32_t> rows;
      for (uint32_t i = 0; i < new_names.size(); ++i)
        rows.push_back(names_.add(kind + std::string(new_names.name(i))));
      return rows;
    };
    const auto users = add(0, old_users_, "user ", events.user_names);
    users_ = names_.size();
    const auto items = add(old_users_, labels.rows(), "item ", events.item_names);
    load_old_rows();
    const float min_rating = is_ranking_ ? setting("model.min_rating") : kLeftOut;
    std::set<uint32_t> users_to_refit;  // old users with a new click on an old item
    for (size_t i = 0; i < events.train.size(); ++i) {
      const uint32_t user = users[events.train.user[i]], item = items[events.train.item[i]];
      const float value = events.train.value[i];
      if (!is_ranking_) require_valid_rating(value);
      if (value < min_rating) continue;
      lowest_ = std::min<double>(lowest_, value), highest_ = std::max<double>(highest_, value);
      const bool both_old = is_fitted_[user] && is_fitted_[item];
      if (is_ranking_ && both_old && !std::ranges::count(seen_[user], item - users_))
        users_to_refit.insert(user);
      seen_[user].push_back(item - users_);
      if (!is_fitted_[user]) events_[user].push_back({item, value});
      if (!is_fitted_[item]) events_[item].push_back({user, value});
    }
    for (auto& seen : seen_) {
      std::ranges::sort(seen);
      seen.erase(std::unique(seen.begin(), seen.end()), seen.end());
    }
    for (const uint32_t user : users_to_refit) reset_for_refit(user);
  }

  // Fits the users first, and then the items. The second round is for users whose events are all
  // on new items.
  void fit_new_rows() {
    for (int round = 0; round < 2; ++round) {
      for (auto [row, events] : events_) {
        std::erase_if(events, [&](const Event& e) { return !is_fitted_[e.other]; });
        if (is_fitted_[row] || events.empty()) continue;
        is_bpr_       ? fit_bpr(row, events)
        : is_ranking_ ? fit_als(row, events)
                      : fit_ratings(row, events);
        is_fitted_[row] = true;
      }
    }
  }

  void write(const std::string& folder) const {
    Manifest manifest = model_.manifest();
    const uint32_t rows = rows_.rows, items = rows - users_;
    manifest.facts["users"] = users_, manifest.facts["items"] = items;
    manifest.facts["kept_users"] += users_ - old_users_;
    manifest.facts["kept_items"] += items - old_items_;
    if (manifest.facts.contains(kLowestRating)) {
      manifest.facts[kLowestRating] = lowest_, manifest.facts[kHighestRating] = highest_;
    }
    StoredTable& table = manifest.tables[0];
    table.rows = rows, table.state_columns = 0, table.kinds = {{"user", users_}, {"item", items}};
    JobTable named{.names = [&](uint32_t row) { return names_.name(row); }};
    named.spec.name = table.name, named.spec.rows = rows;
    table.names = write_names(folder, named);
    std::vector<uint32_t> keys(rows);
    std::iota(keys.begin(), keys.end(), 0U);
    const std::string name = shard_name(table.name, 0);
    SafetensorsWriter shard(folder + "/" + name, {{"keys", DType::u32, {rows}},
                                                  {"values", DType::f32, {rows, table.columns}}});
    shard.write(keys);
    for (const uint32_t row : keys) shard.write(rows_.row(row));
    shard.commit();
    table.shards = {{{name, shard.bytes(), shard.crc32()}, rows}};
    const auto publish = [&](std::string_view file_name, const std::string& text) {
      publish_file(folder + "/" + std::string(file_name), text);
      return StoredFile{std::string(file_name), text.size(), crc32(std::as_bytes(std::span(text)))};
    };
    std::string known;
    for (uint32_t user = 0; user < users_; ++user) {
      if (is_fitted_[user]) known += KnownItems::line(user, seen_[user]);
    }
    manifest.known = publish(kKnownFile, known);
    publish(kManifestFile, to_json(manifest));
  }

 private:
  void require_valid_rating(float rating) const {
    if (!std::isfinite(rating)) {
      throw Error("this model was trained on ratings, so new events need a rating too");
    }
    // An item that is fitted to a huge rating would become the first recommendation for most users.
    const double magnitude = std::max(std::abs(old_lowest_), std::abs(old_highest_));
    if (magnitude == 0 || std::abs(rating) <= kMaxTimesTypicalRating * magnitude) return;
    throw Error(fmt::format(
        "a new event has the rating {}, but the model's ratings range from {:g} to {:g}; "
        "correct or remove it",
        number_text(rating), old_lowest_, old_highest_));
  }

  struct Event {
    uint32_t other;  // the row of the item for a user, and of the user for an item
    float value;
  };

  float setting(const std::string& key) const {
    const auto& all = model_.manifest().settings;
    if (!all.contains(key)) manifest_contradicts(model_, "`" + key + "` is missing");
    float value = 0;
    if (!parse_all(all.at(key), value)) {
      manifest_contradicts(model_, "`" + key + "` is not a number");
    }
    return value;
  }

  void load_old_rows() {
    const Matrix old = model_.values(model_.table("factors"));
    rows_ = Matrix(names_.size(), old.columns);
    std::fill_n(rows_.data.data(), size_t{rows_.rows} * rows_.columns, 0.0F);
    is_fitted_.resize(rows_.rows), seen_.resize(users_);
    const KnownItems known = known_items_of(model_);
    const std::vector<bool> is_learnt = learnt_rows(model_, old, known);
    for (uint32_t r = 0; r < old.rows; ++r) {
      if (!is_learnt[r] || is_zero(old.row(r))) continue;
      const uint32_t row = r < old_users_ ? r : r - old_users_ + users_;
      std::ranges::copy(old.row(r), rows_.row(row).begin());
      is_fitted_[row] = true;
    }
    for (uint32_t user = 0; user < old_users_; ++user) {
      seen_[user] = known.of(user);
      if (is_bpr_) click_users_.insert(click_users_.end(), seen_[user].size(), user);
    }
  }

  // Resets a user's row. The model has all of the user's clicks, so the row can be fitted again.
  void reset_for_refit(uint32_t user) {
    is_fitted_[user] = false;
    std::ranges::fill(rows_.row(user), 0.0F);
    for (const uint32_t item : seen_[user]) events_[user].push_back({users_ + item, 1});
  }

  // Solves a ridge regression by coordinate descent.
  void fit_ratings(uint32_t row, std::span<const Event> events) {
    constexpr float kPrior = 5;  // a row with few ratings stays near 0, as it does in training
    constexpr int kSweeps = 20;
    const auto factors = static_cast<uint32_t>(fact(model_, "factors"));
    const double mean = fact(model_, "mean"), unit = fact_or(model_, "unit", 1);
    std::vector<double> error;
    for (const auto [other, value] : events) {
      error.push_back((value - mean) / unit - (factors < rows_.columns ? at(other)[factors] : 0));
    }
    for (uint32_t iteration = 0; iteration < kSweeps * rows_.columns; ++iteration) {
      const uint32_t c = (factors + iteration) % rows_.columns;
      const auto x = [&](size_t i) { return c < factors ? at(events[i].other)[c] : 1; };
      double curvature = kPrior + (c < factors ? l2_ * static_cast<double>(events.size()) : 0);
      double minus_gradient = -curvature * at(row)[c];
      for (size_t i = 0; i < events.size(); ++i)
        minus_gradient += error[i] * x(i), curvature += x(i) * x(i);
      at(row)[c] += static_cast<float>(minus_gradient / curvature);
      for (size_t i = 0; i < events.size(); ++i) error[i] -= minus_gradient / curvature * x(i);
    }
  }

  void fit_als(uint32_t row, std::span<const Event> events) {
    const bool is_user = row < users_;
    std::vector<float*> others;
    if (!solver_ || fits_users_ != is_user) {
      fits_users_ = is_user;
      solver_.emplace(rows_.columns, setting("model.unclicked"), fact(model_, "penalty"));
      for (uint32_t r = 0; r < rows_.rows; ++r) {
        if ((r < users_) != is_user && is_fitted_[r]) others.push_back(at(r));
      }
      solver_->add_fixed_rows(std::exchange(others, {}));
    }
    for (const Event& event : events) others.push_back(at(event.other));
    std::ranges::sort(others);
    others.erase(std::unique(others.begin(), others.end()), others.end());
    std::ranges::copy(solver_->solve(at(row), others, rows_.columns).change, at(row));
  }

  // The updates of bpr.h, applied only to this row. A new item is also used as a negative for
  // clicks on other items, as often as in training, or it would rank first for everybody.
  void fit_bpr(uint32_t row, std::span<const Event> events) {
    constexpr size_t kEpochs = 20;
    const bool is_user = row < users_;
    const size_t steps_per_epoch =
        events.size() + (is_user ? 0 : click_users_.size() * negatives_ / old_items_);
    const size_t steps = kEpochs * steps_per_epoch;
    for (size_t step = 0; step < steps; ++step) {
      const size_t drawn = draw(steps_per_epoch);
      uint32_t user = row, clicked = row;
      if (drawn < events.size()) {
        (is_user ? clicked : user) = events[drawn].other;
      } else {
        user = click_users_[draw(click_users_.size())];
        clicked = users_ + seen_[user][draw(seen_[user].size())];
      }
      const uint32_t negative =
          hardest_negative(user, drawn < events.size() ? users_ + draw(old_items_) : row);
      if (negative == Dictionary::kNone || (drawn >= events.size() && negative != row)) continue;
      const float pull = 1 / (1 + std::exp(score(user, clicked) - score(user, negative)));
      const float rate = 0.1F * static_cast<float>(steps - step) / static_cast<float>(steps);
      for (uint32_t c = 0; c < rows_.columns; ++c) {
        const float direction = is_user           ? at(clicked)[c] - at(negative)[c]
                                : negative == row ? -at(user)[c]
                                                  : at(user)[c];
        at(row)[c] += rate * (pull * direction - l2_ * at(row)[c]);
      }
    }
  }

  // Among this item and some sampled ones, returns the one with the highest score that the user
  // has not seen, or Dictionary::kNone.
  uint32_t hardest_negative(uint32_t user, uint32_t item) {
    uint32_t negative = Dictionary::kNone;
    float best_score = kLeftOut;
    for (uint32_t n = 0; n < negatives_; ++n, item = users_ + draw(old_items_)) {
      const float item_score = score(user, item);
      if (item_score <= best_score || std::ranges::binary_search(seen_[user], item - users_))
        continue;
      best_score = item_score, negative = item;
    }
    return negative;
  }

  uint32_t draw(size_t below) { return static_cast<uint32_t>(random_.below(below)); }
  float* at(uint32_t row) const { return rows_.row(row).data(); }
  float score(uint32_t a, uint32_t b) const { return vec().dot(at(a), at(b), rows_.columns); }

  const ModelReader& model_;
  const bool is_ranking_, is_bpr_;
  const float l2_;
  const uint32_t negatives_, old_users_, old_items_;
  // The range of the model's ratings. Both are 0 if an earlier version has saved it without one.
  const double old_lowest_ = fact_or(model_, kLowestRating, 0);
  const double old_highest_ = fact_or(model_, kHighestRating, 0);
  double lowest_ = old_lowest_, highest_ = old_highest_;  // of old and new ratings
  uint32_t users_ = 0;
  Dictionary names_;  // of rows: old users, new users, old items, new items
  Matrix rows_;
  std::vector<bool> is_fitted_;                    // by row
  std::vector<std::vector<uint32_t>> seen_;        // by user: its items, in ascending order
  std::map<uint32_t, std::vector<Event>> events_;  // by row that has to be fitted
  std::optional<LeastSquares> solver_;
  bool fits_users_ = false;            // whether solver_ was built to fit users or items
  std::vector<uint32_t> click_users_;  // for bpr: the user of each old click
  Random random_{1};
};

}  // namespace

void fold_in(const ModelReader& model, const RatingsSplit& events, const std::string& folder) {
  ExtendedModel extended(model, events);
  extended.fit_new_rows();
  extended.write(folder);
}

}  // namespace hemiola
