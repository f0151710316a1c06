// What finished models of users and items answer. Their table "factors" has a row for each user,
// then one for each item, and a score follows from two rows.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/data/ratings.h"
#include "hemiola/models/answers.h"
#include "hemiola/models/known_items.h"
#include "hemiola/models/scores.h"
#include "hemiola/models/takers.h"

namespace hemiola {

// What users knew in the training of an earlier model, as these ratings number them; nothing if the
// folder has no such model. New ratings may lack all of it.
std::vector<UserItem> known_to(const std::string& model, const RatingsSplit& ratings);

class UserItems : public Answerer {
 public:
  using Score = std::function<float(std::span<const float> user, std::span<const float> item)>;

  // `measure`: what a score is. `unit`: if scores are ratings, their usual deviation. A rating does
  // not say whether people take an item at all, so the order of the best items depends on both.
  UserItems(const ModelReader& model, const char* measure, Score score, double unit = 0);

  const char* measure() const override { return measure_; }
  // A user: the best items, without those that the user is known to have rated or clicked, and
  // without the user: items may be users too, such as friends. A user and an item: their score.
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override;

  // Writes the score of each line of a file. The quality is that of the scores as guesses of the
  // ratings. `columns`: those of the training data. Returns the users and items as they are
  // numbered here; Dictionary::kNone: there is none such.
  Ratings score(const ColumnNames& columns, const ScoreRequest& wanted, ScoredFile& scored) const;

  const KnownItems& known() const { return known_; }
  const Matrix& rows() const { return rows_; }
  uint32_t users() const { return users_; }

 private:
  // Whether anything was learnt about it: in this training, or in one that was resumed.
  bool knows_user(uint32_t user) const {
    return !known_.there() || known_.has_user(user) || user >= kept_users_;
  }
  bool knows_item(uint32_t item) const {
    return !known_.there() || known_.has_item(item) || item >= kept_items_;
  }
  Ratings read(RatingsSplit file, ScoredFile& scored) const;
  uint32_t user(const std::string& name) const;
  uint32_t item(const std::string& name) const;
  std::string near(const std::string& kind, const std::string& name) const;
  std::vector<Answer> recommend(uint32_t user, const std::string& name, uint32_t top);
  bool is_same(const std::string& name);
  bool users_are_items() const;
  float score_of(uint32_t user, uint32_t item) const {
    return score_(rows_.row(user), rows_.row(users_ + item));
  }

  const char* const measure_;
  const Score score_;
  const double unit_;
  const RowLabels labels_;
  const Matrix rows_;
  const KnownItems known_;
  const uint32_t users_;
  uint32_t kept_users_, kept_items_;  // the first that only earlier data had
  std::optional<Takers> takers_;      // made when they are first needed, as is the next
  std::optional<bool> users_are_items_;
};

}  // namespace hemiola
