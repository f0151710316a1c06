#include "models/user_items.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "data/files/number.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/memory/arena.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/model.h"
#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

constexpr size_t kPairsInPart = 1 << 16;
constexpr size_t kMaxScores = 1 << 23;  // for all users whose items are ranked together

// The weight of the predicted rating in the ranking: a rating that is better by one standard
// deviation counts as much as this increase in the log probability that the item is chosen.
constexpr double kRatingWeight = 0.5;

std::string unknown_name_text(const char* kind, const std::string& name) {
  return std::string("no ") + kind + " " + name + " in the training data";
}

}  // namespace

bool is_zero(std::span<const float> row) {
  return std::ranges::all_of(row, [](float value) { return value == 0; });
}

uint32_t users_of(const ModelReader& model) {
  const double users = fact(model, "users");
  if (!(users >= 1 && users < model.table("factors").rows)) {
    manifest_contradicts(model, "the size of its table does not match the values under `facts`");
  }
  return static_cast<uint32_t>(users);
}

KnownItems known_items_of(const ModelReader& model) {
  const uint32_t users = users_of(model);
  return KnownItems(model.known(), users, model.table("factors").rows - users);
}

std::vector<bool> learnt_rows(const ModelReader& model, const Matrix& rows,
                              const KnownItems& known) {
  // The last users and items are *kept*: they occur only in the data of an earlier run, or were
  // added after training. Their pairs may not be listed, so a kept row counts as learnt unless it
  // is all zeros.
  const uint32_t users = users_of(model);
  const uint32_t first_kept_user = users - static_cast<uint32_t>(fact_or(model, "kept_users", 0));
  const uint32_t first_kept_item =
      rows.rows - static_cast<uint32_t>(fact_or(model, "kept_items", 0));
  std::vector<bool> is_learnt(rows.rows);
  for (uint32_t row = 0; row < rows.rows; ++row) {
    const bool has_pairs = row < users ? known.has_user(row) : known.has_item(row - users);
    const bool is_kept = row >= (row < users ? first_kept_user : first_kept_item);
    is_learnt[row] = !known.available() || has_pairs || (is_kept && !is_zero(rows.row(row)));
  }
  return is_learnt;
}

EarlierPairs read_earlier_pairs(const std::string& model_folder) {
  if (!has_manifest(model_folder)) return {};
  const ModelReader model(model_folder);
  return {.names = model.names(model.table("factors")),
          .users = users_of(model),
          .known = model.known(),
          .has_kept_rows = model.manifest().facts.contains("kept_users")};
}

std::vector<UserItem> known_pairs_of(const EarlierPairs& earlier, const RatingsSplit& ratings) {
  std::vector<UserItem> pairs;
  if (earlier.names.size() == 0) return pairs;  // rows without names cannot be matched
  const uint32_t users = earlier.users;
  const KnownItems known(earlier.known, users, earlier.names.size() - users);
  const auto number = [&](uint32_t row, const Dictionary& names) {
    const std::string_view label = earlier.names.name(row);  // "user NAME" or "item NAME"
    return names.find(label.substr(label.find(' ') + 1));
  };
  for (uint32_t user = 0; user < users; ++user) {
    if (!known.has_user(user)) continue;
    const uint32_t new_id = number(user, ratings.user_names);
    for (const uint32_t item : known.of(user)) {
      const UserItem pair{new_id, number(users + item, ratings.item_names)};
      if (new_id != Dictionary::kNone && pair.item != Dictionary::kNone) pairs.push_back(pair);
    }
  }
  std::sort(pairs.begin(), pairs.end());
  return pairs;
}

bool has_pairs_of_all_learnt_rows(const InheritedState& inherited) {
  const EarlierPairs& earlier = inherited.pairs;
  return !earlier.known.empty() && !earlier.has_kept_rows &&
         earlier.names.size() == inherited.rows(0).size();
}

UserItems::UserItems(const ModelReader& model, std::optional<RatingScale> rating_scale)
    : rating_scale_(rating_scale),
      labels_(model, model.table("factors")),
      rows_(model.values(model.table("factors"))),
      known_(known_items_of(model)),
      users_(users_of(model)),
      is_learnt_(learnt_rows(model, rows_, known_)) {
  for (uint32_t i = 0; i < items(); ++i) {
    if (!is_learnt_[users_ + i]) unknown_items_.push_back(i);
  }
}

float UserItems::popularity(uint32_t item) const {
  return static_cast<float>(known_.user_count(item)) / static_cast<float>(std::max(1U, users_));
}

float UserItems::score_of(uint32_t user_id, uint32_t item_id) const {
  if (user_id >= users_ || item_id >= items()) {
    return rating_scale_ ? rating_scale_->clipped(rating_of(user_id, item_id, 0))
                         : popularity(item_id);
  }
  const float product =
      vec().dot(rows_.row(user_id).data(), rows_.row(users_ + item_id).data(), factors());
  return rating_scale_ ? rating_scale_->clipped(rating_of(user_id, item_id, product)) : product;
}

float UserItems::rating_of(uint32_t user_id, uint32_t item_id, float product) const {
  double bias_sum = 0;
  if (rating_scale_->biases && user_id < users_) bias_sum += rows_.row(user_id).back();
  if (rating_scale_->biases && item_id < items()) bias_sum += rows_.row(users_ + item_id).back();
  return static_cast<float>(rating_scale_->mean + rating_scale_->unit * (bias_sum + product));
}

uint32_t UserItems::user(const std::string& name) const {
  const uint32_t row = labels_.row_of("user " + name);
  return row < users_ && is_learnt_[row] ? row : Dictionary::kNone;
}

uint32_t UserItems::item(const std::string& name) const {
  const uint32_t row = labels_.row_of("item " + name), item = row - users_;
  if (row == Dictionary::kNone || row < users_) return Dictionary::kNone;
  return is_learnt_[row] ? item : Dictionary::kNone;
}

// Suggests a similar name for an unknown one, but no similar number, which would not help. An
// unknown name may still have a row, if it occurs only in the test set.
std::string UserItems::suggestions_for(const std::string& kind, const std::string& name) const {
  const bool has_row = labels_.row_of(kind + name) != Dictionary::kNone;
  return has_row || is_number(name) ? "" : labels_.suggestions_for(kind + name);
}

uint32_t UserItems::known_user(const std::string& name) const {
  const uint32_t user_id = user(name);
  if (user_id == Dictionary::kNone)
    throw Error(unknown_name_text("user", name) + suggestions_for("user ", name));
  return user_id;
}

std::vector<Answer> UserItems::answer(std::span<const std::string> parts, uint32_t top) {
  const uint32_t user_id = known_user(parts[0]);
  if (parts.size() == 1) return recommend(parts, top)[0];
  const uint32_t item_id = item(parts[1]);
  if (item_id == Dictionary::kNone)
    throw Error(unknown_name_text("item", parts[1]) + suggestions_for("item ", parts[1]));
  return {{labels_.label(users_ + item_id), score_of(user_id, item_id)}};
}

float UserItems::score(const std::string& user_name, const std::string& item_name) const {
  return score_of(user(user_name), item(item_name));
}

std::vector<uint32_t> UserItems::items_left_out(const ItemFilter& filter) const {
  std::vector<uint32_t> left_out = unknown_items_;
  for (const std::string& name : filter.excluded) {
    if (const uint32_t i = item(name); i != Dictionary::kNone) left_out.push_back(i);
  }
  if (!filter.candidates) return left_out;
  std::vector<bool> is_candidate(items());
  for (const std::string& name : *filter.candidates) {
    if (const uint32_t i = item(name); i != Dictionary::kNone) is_candidate[i] = true;
  }
  for (uint32_t i = 0; i < items(); ++i) {
    if (!is_candidate[i]) left_out.push_back(i);
  }
  return left_out;
}

std::vector<std::vector<Answer>> UserItems::recommend(std::span<const std::string> names,
                                                      uint32_t top, const ItemFilter& filter) {
  const std::vector<uint32_t> left_out = items_left_out(filter);
  std::vector<float> no_factors(factors());  // the row of an unknown user
  const size_t items = rows_.rows - users_;
  const size_t at_once = std::min(names.size(), std::clamp<size_t>(kMaxScores / items, 1, 24));
  std::vector<float> scores(at_once * items);
  std::vector<std::vector<Answer>> all;
  while (all.size() < names.size()) {
    const auto batch = names.subspan(all.size(), std::min(at_once, names.size() - all.size()));
    std::vector<float*> users;
    for (const std::string& name : batch) {
      const uint32_t user_id = user(name);
      users.push_back(user_id == Dictionary::kNone ? no_factors.data() : rows_.row(user_id).data());
    }
    products(users, scores);
    for (size_t u = 0; u < batch.size(); ++u) {
      all.push_back(best(batch[u], std::span(scores).subspan(u * items, items), top, left_out));
    }
  }
  return all;
}

// Computes the dot products of each user with all items, one user after another.
void UserItems::products(std::span<float* const> users, std::span<float> out) const {
  const size_t items = rows_.rows - users_;
  const Arena<float> buffer(kRankedAtOnce * factors()), part(kRankedAtOnce * users.size());
  float* at[kRankedAtOnce];
  for (uint32_t first = 0; first < items; first += kRankedAtOnce) {
    const size_t n = std::min(kRankedAtOnce, items - first);
    for (uint32_t i = 0; i < n; ++i) at[i] = rows_.row(users_ + first + i).data();
    kernels_for<RankingKernels>().score_all(users.data(), users.size(), at, n, factors(),
                                            buffer.data(), part.data());
    for (size_t u = 0; u < users.size(); ++u) {
      std::copy_n(&part[u * kRankedAtOnce], n, &out[u * items + first]);
    }
  }
}

std::vector<Answer> UserItems::best(const std::string& name, std::span<float> scores, uint32_t top,
                                    std::span<const uint32_t> left_out) {
  const uint32_t user_id = user(name);
  if (!rating_scale_ && user_id == Dictionary::kNone) {
    for (uint32_t i = 0; i < scores.size(); ++i) scores[i] = popularity(i);
  }
  for (uint32_t i = 0; rating_scale_ && i < scores.size(); ++i)
    scores[i] = rating_of(user_id, i, scores[i]);
  for (const uint32_t i : left_out) scores[i] = kLeftOut;
  const std::vector<uint32_t> seen_items = known_.of(user_id);
  for (const uint32_t i : seen_items) {
    if (i < scores.size()) scores[i] = kLeftOut;
  }
  const uint32_t same = item(name);
  if (same != Dictionary::kNone && is_same_person(name)) scores[same] = kLeftOut;
  if (!rating_scale_) return best_rows(scores, users_, top, labels_);
  const auto clipped = [&](std::vector<Answer> answers) {
    for (Answer& a : answers) a.score = rating_scale_->clipped(static_cast<float>(a.score));
    return answers;
  };
  if (!known_.available()) return clipped(best_rows(scores, users_, top, labels_));
  if (!item_choice_) item_choice_.emplace(known_, static_cast<uint32_t>(scores.size()));
  std::vector<float> rank_scores = item_choice_->log_probabilities(user_id, seen_items);
  const auto rating_weight = static_cast<float>(kRatingWeight / rating_scale_->unit);
  for (size_t i = 0; i < rank_scores.size(); ++i) rank_scores[i] += rating_weight * scores[i];
  return clipped(best_rows(rank_scores, users_, top, labels_, scores));
}

// Whether the item that has this user's name is the same person. That is assumed for a name that
// is not a number, whereas equal numbers may be a coincidence.
bool UserItems::is_same_person(const std::string& name) {
  if (!is_number(name)) return true;
  if (!users_are_items_) users_are_items_ = users_are_items();
  return *users_are_items_;
}

// Guesses whether users and items share their numeric ids. If film 7 has nothing to do with user 7,
// then some users will have chosen the item with their own number.
bool UserItems::users_are_items() const {
  constexpr uint32_t kSampledUsers = 10'000;
  double chose_own_number = 0, by_chance = 0;
  for (uint32_t user = 0; user < std::min({kSampledUsers, users_, known_.users()}); ++user) {
    const uint32_t same = item(labels_.label(user).substr(std::string_view("user ").size()));
    if (same == Dictionary::kNone) continue;
    const std::vector<uint32_t> items = known_.of(user);
    chose_own_number += std::ranges::contains(items, same) ? 1 : 0;
    by_chance += static_cast<double>(items.size()) * known_.user_count(same) /
                 static_cast<double>(std::max<uint64_t>(1, known_.pairs()));
  }
  return by_chance > 5 && chose_own_number < by_chance / 10;
}

Ratings UserItems::read(RatingsSplit file, ScoredFile& scored) const {
  const auto name = [](const Dictionary& names, uint32_t id) {
    return std::string(names.name(id));
  };
  Ratings pairs = std::move(file.train);
  std::vector<uint32_t> user_numbers(pairs.users), item_numbers(pairs.items);
  pairs.users = users(), pairs.items = items();
  for (uint32_t u = 0; u < user_numbers.size(); ++u) {
    const uint32_t number = user(name(file.user_names, u));
    user_numbers[u] = number == Dictionary::kNone ? pairs.users++ : number;
  }
  for (uint32_t i = 0; i < item_numbers.size(); ++i) {
    const uint32_t number = item(name(file.item_names, i));
    item_numbers[i] = number == Dictionary::kNone ? pairs.items++ : number;
  }
  for (size_t i = 0; i < pairs.size(); ++i) {
    uint32_t &user_id = pairs.user[i], &item_id = pairs.item[i];
    const bool no_user = user_numbers[user_id] >= users();
    if ((no_user || item_numbers[item_id] >= items()) && scored.unscored++ == 0) {
      scored.first_unscored_reason =
          no_user ? unknown_name_text("user", name(file.user_names, user_id))
                  : unknown_name_text("item", name(file.item_names, item_id));
    }
    user_id = user_numbers[user_id], item_id = item_numbers[item_id];
  }
  return pairs;
}

Ratings UserItems::score(const ColumnNames& columns, const ScoreRequest& request,
                         ScoredFile& scored) const {
  RatingsSplit file = read_ratings(
      request.path, {.columns = columns, .clicks = true, .to_score = true}, request.run);
  const Gaps gaps = std::move(*file.skipped.gaps);
  const ScoreRequest wanted = with_gaps(request, gaps);
  const ScoreLines lines({score_name()}, wanted.json);
  if (file.has_header) wanted.write(lines.header());
  Ratings pairs = read(std::move(file), scored);
  const auto sums =
      write_scores(pairs.size(), kPairsInPart, 2, wanted,
                   [&](size_t i, size_t end, std::string& text, std::span<double> part_sums) {
                     for (; i < end; ++i) {
                       const uint32_t user_id = pairs.user[i], item_id = pairs.item[i];
                       const float score = score_of(user_id, item_id);
                       lines.add(text, {score});
                       if (!std::isfinite(pairs.value[i])) continue;
                       const double error = static_cast<double>(score) - pairs.value[i];
                       part_sums[0] += error * error;
                       part_sums[1] += 1;
                     }
                   });
  scored.examples = "ratings";
  scored.evaluated = static_cast<uint64_t>(sums[1]);
  if (sums[1] > 0) scored.quality = {{"rmse", std::sqrt(sums[0] / sums[1])}};
  return pairs;
}

}  // namespace hemiola
