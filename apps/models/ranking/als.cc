#include "models/ranking/als.h"

#include <cmath>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr size_t kConjugateSteps = 3;

double sqrt_of_mean_clicks(const Clicks& clicks) {
  double active_rows = 0;
  for (uint32_t user = 0; user < clicks.users(); ++user) active_rows += !clicks.of(user).empty();
  return std::sqrt(static_cast<double>(clicks.size()) / active_rows);
}

}  // namespace

AlsTask::AlsTask(Clicks clicks, std::optional<Clicks> tested, const RankingOptions& options)
    : RankingTask(std::move(clicks), std::move(tested), options), by_item_(clicks_.transposed()) {
  Ratings old{.users = users_, .items = items_};
  for (const auto [user, item] : options.known) {
    if (clicks_.has(user, item) || test().has(user, item)) continue;
    old.user.push_back(user), old.item.push_back(item), old.value.push_back(0);
  }
  if (old.size() > 0) earlier_ = Clicks(old, 0), earlier_by_item_ = earlier_.transposed();
  penalty_ = options.l2 *
             static_cast<float>(sqrt_of_mean_clicks(clicks_) + sqrt_of_mean_clicks(by_item_)) / 2;
}

std::map<std::string, double> AlsTask::facts() const {
  return {{"users", users_}, {"items", items_}, {"penalty", penalty_}};
}

BlockPlan AlsTask::plan(uint32_t) const {
  BlockPlan plan;
  for (uint32_t b = 0; b < blocks_; ++b) {
    plan.blocks.push_back({static_cast<uint32_t>(begin_of(b + 1) - begin_of(b))});
  }
  return plan;
}

// Returns the solver for this epoch. Its Gram matrix covers all fixed rows that have clicks.
LeastSquares& AlsTask::solver_for(uint32_t epoch, Parameters& params) const {
  struct EpochSolver : LeastSquares {
    using LeastSquares::LeastSquares;
    uint32_t epoch = 0;
  };
  const auto cached = static_cast<EpochSolver*>(params.scratch.get());
  if (cached && cached->epoch == epoch) return *cached;
  const auto solver = std::make_shared<EpochSolver>(options_.factors, options_.unclicked, penalty_);
  const bool fits_users = epoch % 2 == 0;
  const Clicks& fixed = fits_users ? by_item_ : clicks_;
  const Clicks& earlier = fits_users ? earlier_by_item_ : earlier_;
  std::vector<Key> keys;
  std::vector<float*> rows;
  for (uint32_t r = 0; r < fixed.users(); keys.clear()) {
    for (; r < fixed.users() && keys.size() < 4096; ++r) {
      if (fixed.of(r).empty() && earlier.of(r).empty()) continue;
      keys.push_back(fits_users ? item_key(r) : Key{r});
    }
    find_rows(keys, Access::read, params, rows);
    solver->add_fixed_rows(rows);
    params.release_rows();
  }
  solver->epoch = epoch;
  params.scratch = solver;
  return *solver;
}

LossSum AlsTask::train(const Work& work, Parameters& params) const {
  const bool fits_users = work.epoch % 2 == 0;
  const Clicks& clicks = fits_users ? clicks_ : by_item_;
  const Clicks& earlier = fits_users ? earlier_ : earlier_by_item_;
  const uint32_t first_own = fits_users ? 0 : users_, first_other = users_ - first_own;
  const size_t begin = begin_of(work.block), end = begin_of(work.block + 1);
  LossSum loss{0, static_cast<double>(end - begin)};
  std::vector<Key> own, others;
  std::vector<float*> rows, clicked;
  LeastSquares& solver = solver_for(work.epoch, params);
  for (size_t at = begin; at < end; at += options_.batch) {
    const size_t batch = std::min<size_t>(options_.batch, end - at);
    own.clear(), others.clear();
    for (uint32_t r = clicks.user_from(at), last = clicks.user_from(at + batch); r < last; ++r) {
      if (clicks.of(r).empty()) continue;
      own.push_back(Key{first_own + r});
      for (const auto of_row : {clicks.of(r), earlier.of(r)}) {
        others.resize(others.size() + of_row.size());
        std::ranges::transform(of_row, others.end() - std::ssize(of_row),
                               [=](uint32_t other) { return Key{first_other + other}; });
      }
    }
    find_rows(others, Access::read, params, clicked);
    find_rows(own, Access::write, params, rows);
    for (size_t i = 0, used = 0; i < own.size(); ++i) {
      const uint32_t r = own[i].value - first_own;
      const size_t n = clicks.of(r).size() + earlier.of(r).size();
      const auto solution =
          solver.solve(rows[i], {&clicked[used], n}, kConjugateSteps, clicks.weights_of(r));
      used += n;
      // The sum is divided by the number of new clicks, so the earlier ones must not add to it.
      const double share = static_cast<double>(clicks.of(r).size()) / static_cast<double>(n);
      loss.sum += share * solution.loss;
      LatchGuard guard(params.latches(kFactors), rows[i]);
      vec().axpy(rows[i], options_.rate, solution.change.data(), options_.factors);
    }
    params.step(batch);
  }
  return require_finite(loss, work);
}

}  // namespace hemiola
