// Predictions and recommendations from a saved model of the kind `mf` (matrix factorisation of
// ratings) or `ranking` (which learns only which items users choose). The model's matrix "factors"
// has a row for each user, then one for each item, and a score is computed from a user's and an
// item's row. A *name* is how a data file identifies a user or item, and an *id* is its number in
// the model.
//
// A user or an item that the training data did not have gets the baseline prediction. For ratings
// that is the mean rating plus the bias of whichever of the two is known. For clicks (implicit
// feedback) it is the item's popularity, the share of the users who clicked it, which is 0 for an
// unknown item.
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

struct EarlierPairs;  // model.h
struct InheritedState;

// The names under which the range of the training ratings is saved with the model.
inline constexpr const char* kLowestRating = "lowest_rating";
inline constexpr const char* kHighestRating = "highest_rating";

// The model's number of users, and the items that each user rated or clicked in the training data.
// Both functions throw Error unless the matrix has rows for that many users and at least one item.
uint32_t users_of(const ModelReader& model);
KnownItems known_items_of(const ModelReader& model);

// Whether all values are 0, as in the row of a user or item that was added after training
// (ranking/fold_in.h) and could not be fitted.
bool is_zero(std::span<const float> row);

// Returns for each of the model's `rows` whether anything was learnt about its user or item: in the
// training run that saved the model, in an earlier run from whose model it started, or afterwards
// (ranking/fold_in.h). If the model was saved without `known`, the items that each user rated or
// clicked, all rows count as learnt.
std::vector<bool> learnt_rows(const ModelReader& model, const Matrix& rows,
                              const KnownItems& known);

// Reads the (user, item) pairs of a saved model's training data. The result is empty if the folder
// has no saved model.
EarlierPairs read_earlier_pairs(const std::string& model_folder);

// For training that continues from an earlier model on the new data `ratings`. Returns that model's
// pairs, renumbered with the ids of `ratings`. Recommendations must still leave these pairs out,
// although the new data may no longer contain them.
std::vector<UserItem> known_pairs_of(const EarlierPairs& earlier, const RatingsSplit& ratings);

// Whether known_pairs_of() has a pair for each learnt row that a run inherits. A run can save with
// its model how many users and items it has inherited that its new data lack ("kept_users" and
// "kept_items" in LoadedRatings::facts). learnt_rows() then takes all of these for learnt, even if
// they were never trained. So the run must not save these numbers if the pairs suffice. The result
// is false if the earlier model has these numbers itself, or if its run was interrupted before it
// saved a model with these rows.
bool has_pairs_of_all_learnt_rows(const InheritedState& inherited);

// Restricts the items that are recommended. Names that the model does not know are ignored.
struct ItemFilter {
  std::optional<std::vector<std::string>> candidates;  // only these; without a list, all items
  std::vector<std::string> excluded;
};

class UserItems : public Predictor {
 public:
  // How a model predicts a rating, such as a number of stars: rating = mean + unit * (the dot
  // product of the user's and the item's factors + their biases), where `unit` is roughly the
  // standard deviation of the ratings. A rating does not say whether a user would choose the item
  // at all, so recommendations are ordered by both the rating and the estimated probability of that
  // choice (item_choice.h).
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

  // What the score is called in the output.
  const char* score_name() const override { return rating_scale_ ? "rating" : "score"; }
  // `parts` is a user's name, optionally followed by an item's name. For a user, returns the `top`
  // best items. It leaves out those that the user has already rated or clicked, and also the item
  // with the user's own name if is_same_person() takes the two for one person, as when recommending
  // friends. For a user and an item, returns their score. An unknown name is an error here, because
  // a person who asks a single question has probably mistyped.
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override;

  // Returns the best items of each user, several times faster than one query after another. For an
  // unknown user, items are ranked by their popularity and, in a model of ratings, also by their
  // baseline prediction.
  std::vector<std::vector<Answer>> recommend(std::span<const std::string> users, uint32_t top,
                                             const ItemFilter& filter = {});
  float score(const std::string& user, const std::string& item) const;

  // Writes the score of each line of a file; `wanted` has the file's path and the function that
  // writes the output. Evaluates the scores as predictions of the file's ratings, and puts the
  // metrics into `scored`. `columns` says which columns held the user, the item and the rating in
  // the training data. Returns the file's ratings with this model's ids; the ids of unknown users
  // start at users(), and those of unknown items at items().
  Ratings score(const ColumnNames& columns, const ScoreRequest& wanted, ScoredFile& scored) const;

  const KnownItems& known() const { return known_; }  // what each user rated or clicked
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
  // Suggests a similar name, for the error message about an unknown one. `kind` is the prefix that
  // the name has in labels_, either "user " or "item ".
  std::string suggestions_for(const std::string& kind, const std::string& name) const;
  uint32_t known_user(const std::string& name) const;  // like user(), but throws Error if unknown
  // Computes the dot products of each user's row with the rows of all items.
  void products(std::span<float* const> users, std::span<float> out) const;
  // The `top` best items for the user `name`, without the items in `left_out`. `scores` has the dot
  // product of the user's row with each item's, and is overwritten.
  std::vector<Answer> best(const std::string& name, std::span<float> scores, uint32_t top,
                           std::span<const uint32_t> left_out);
  std::vector<uint32_t> items_left_out(const ItemFilter& filter) const;
  // Whether the user and the item with this name are taken to be the same person. That is assumed
  // for every name that is not a number.
  bool is_same_person(const std::string& name);
  // Guesses whether a numeric name, such as "7", means the same person as a user and as an item. It
  // assumes so if chance would have more than 5 of the first 10,000 users choose the item with
  // their own number, and fewer than a tenth as many did.
  bool users_are_items() const;
  // The length of a row without its bias.
  size_t factors() const { return rows_.columns - (rating_scale_ && rating_scale_->biases); }
  float score_of(uint32_t user, uint32_t item) const;
  // The predicted rating, given the dot product of the user's and the item's factors.
  float rating_of(uint32_t user, uint32_t item, float product) const;

  const std::optional<RatingScale> rating_scale_;
  const RowLabels labels_;  // for each row, "user NAME" or "item NAME"
  const Matrix rows_;
  const KnownItems known_;
  const uint32_t users_;
  const std::vector<bool> is_learnt_;    // by row
  std::vector<uint32_t> unknown_items_;  // items about which nothing was learnt
  // These two are computed on first use. item_choice_ estimates which items a user would choose.
  std::optional<ItemChoice> item_choice_;
  std::optional<bool> users_are_items_;
};

}  // namespace hemiola
