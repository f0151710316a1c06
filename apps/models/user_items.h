// Predictions and recommendations from a saved `mf` or `ranking` model. A user or item has a *name*
// in the data file, and an *id* in the model.
//
// An unknown user or item gets a baseline: for ratings the mean plus the bias of whichever is
// known, and for clicks the item's popularity.
#pragma once

#include <limits>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "data/ratings/ratings.h"
#include "models/item_choice.h"
#include "models/known_items.h"
#include "models/predictor.h"
#include "models/scores.h"

namespace hemiola {

struct EarlierPairs;
struct InheritedState;

// The names under which the range of the training ratings is saved with the model.
inline constexpr const char* kLowestRating = "lowest_rating";
inline constexpr const char* kHighestRating = "highest_rating";

// Both throw Error unless the table has rows for all users and at least one item.
uint32_t users_of(const ModelReader& model);
KnownItems known_items_of(const ModelReader& model);

// A row is zero if it was folded in (ranking/fold_in.h) and could not be fitted.
bool is_zero(std::span<const float> row);

// Says for each row whether it was trained in this run or an earlier one, or folded in. If the
// model was saved without `known`, all rows count as learnt.
std::vector<bool> learnt_rows(const ModelReader& model, const Matrix& rows,
                              const KnownItems& known);

// The result is empty if the folder has no saved model.
EarlierPairs read_earlier_pairs(const std::string& model_folder);

// The resumed model's pairs, renumbered with the ids of `ratings`. Recommendations must still leave
// them out, although the new data may lack them.
std::vector<UserItem> known_pairs_of(const EarlierPairs& earlier, const RatingsSplit& ratings);

// Whether known_pairs_of() has a pair for each learnt row that a run inherits. If so, the run must
// not save the facts "kept_users" and "kept_items", because learnt_rows() would take untrained rows
// for learnt. False if the earlier model has these facts itself, or if its run was interrupted
// before it saved a model with these rows.
bool has_pairs_of_all_learnt_rows(const InheritedState& inherited);

// Restricts the items that are recommended. Names that the model does not know are ignored.
struct ItemFilter {
  std::optional<std::vector<std::string>> candidates;  // only these; without a list, all items
  std::vector<std::string> excluded;
};

class UserItems : public Predictor {
 public:
  // rating = mean + unit * (dot product + biases). Recommendations are ordered by both the rating
  // and the probability that the user chooses the item (item_choice.h).
  struct RatingScale {
    double mean = 0, unit = 1;
    bool biases = false;  // whether each row has a bias after its factors
    // Predictions are clipped to this range, but items are ranked by the unclipped ones.
    float lowest = -std::numeric_limits<float>::infinity();
    float highest = std::numeric_limits<float>::infinity();

    float clipped(float rating) const {
      return rating < lowest ? lowest : rating > highest ? highest : rating;
    }
  };

  // Without `rating_scale`, a score is the dot product of the two rows.
  explicit UserItems(const ModelReader& model, std::optional<RatingScale> rating_scale = {});

  const char* score_name() const override { return rating_scale_ ? "rating" : "score"; }
  // For {user, item}, returns their score. For {user}, returns the best items, without the known
  // ones and the user themself (is_same_person()). An unknown name is an error here, because a
  // person who asks a single question has probably mistyped.
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override;

  // Several times faster than one query after another. For an unknown user, items are ranked by
  // popularity and, in a model of ratings, also by their baseline.
  std::vector<std::vector<Answer>> recommend(std::span<const std::string> users, uint32_t top,
                                             const ItemFilter& filter = {});
  float score(const std::string& user, const std::string& item) const;

  // Scores a file and puts its metrics into `scored`. `columns` are those of the training data.
  // Returns its ratings with this model's ids; unknown ones start at users() and items().
  Ratings score(const ColumnNames& columns, const ScoreRequest& wanted, ScoredFile& scored) const;

  const KnownItems& known() const { return known_; }
  const Matrix& rows() const { return rows_; }
  uint32_t users() const { return users_; }
  uint32_t items() const { return rows_.rows - users_; }
  // The share of the users who rated or clicked the item.
  float popularity(uint32_t item) const;

 private:
  // Translates a file's ids to the model's, and counts lines with unknown names in `scored`.
  Ratings read(RatingsSplit file, ScoredFile& scored) const;
  // These two return the id for a name, or Dictionary::kNone if nothing was learnt about it.
  uint32_t user(const std::string& name) const;
  uint32_t item(const std::string& name) const;
  // `kind` is "user " or "item ".
  std::string suggestions_for(const std::string& kind, const std::string& name) const;
  uint32_t known_user(const std::string& name) const;  // like user(), but throws Error if unknown
  void products(std::span<float* const> users, std::span<float> out) const;
  // `scores` has the user's dot product with each item, and is overwritten.
  std::vector<Answer> best(const std::string& name, std::span<float> scores, uint32_t top,
                           std::span<const uint32_t> left_out);
  std::vector<uint32_t> items_left_out(const ItemFilter& filter) const;
  bool is_same_person(const std::string& name);
  // True if by chance more than 5 of the first 10,000 users would choose the item with their own
  // number, and fewer than a tenth as many did.
  bool users_are_items() const;
  size_t factors() const { return rows_.columns - (rating_scale_ && rating_scale_->biases); }
  float score_of(uint32_t user, uint32_t item) const;
  float rating_of(uint32_t user, uint32_t item, float product) const;

  const std::optional<RatingScale> rating_scale_;
  const RowLabels labels_;  // for each row, "user NAME" or "item NAME"
  const Matrix rows_;
  const KnownItems known_;
  const uint32_t users_;
  const std::vector<bool> is_learnt_;    // by row
  std::vector<uint32_t> unknown_items_;  // items about which nothing was learnt
  // These two are computed on first use.
  std::optional<ItemChoice> item_choice_;
  std::optional<bool> users_are_items_;
};

}  // namespace hemiola
