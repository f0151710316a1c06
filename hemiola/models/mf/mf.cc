#include "hemiola/models/mf/mf.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/models/user_items.h"

namespace hemiola {
namespace {

constexpr TableId kFactors{0};
constexpr size_t kTestRatingsInPart = 8192;
constexpr double kBlockRatings = 20'000;  // beside so many, dealing a block costs little

void check_ids(const char* what, std::span<const uint32_t> ids, uint32_t count) {
  for (const uint32_t id : ids) {
    if (id >= count) {
      throw UserError(std::string("mf: ") + what + " " + std::to_string(id) +
                      " is out of range: there are " + std::to_string(count));
    }
  }
}

void check(const MfOptions& o) {
  if (o.factors == 0 || o.factors > 4096) {
    throw UserError("mf: model.factors must be between 1 and 4096, not " +
                    std::to_string(o.factors));
  }
  if (!(o.rate >= 0) || !(o.bias_l2 >= 0)) throw UserError("mf: train.rate must not be negative");
}

// With few groups, a block has enough work. With many, each worker finds a free block, progress is
// visible, and the rows of two groups fit into a core's cache.
uint32_t most_groups(const MfData& data, const MfOptions& o) {
  if (o.groups > 0) return o.groups;
  constexpr double kCacheBytes = 512 << 10;
  const double row_bytes = 4.0 * (o.factors + 2);
  const double rows = static_cast<double>(data.users) + data.items;
  const double wanted = std::max(2.0 * o.workers + 1, std::ceil(rows * row_bytes / kCacheBytes));
  const double most = std::sqrt(static_cast<double>(data.train.size()) / kBlockRatings);
  // Where rows travel, a worker has its next blocks early.
  const double each = o.team.homes > 1 ? 3 : 2;
  const double least = o.workers > 1 ? each * o.workers + 1 : 1;
  // An odd number spreads the rows of a group over all sets of a cache.
  return static_cast<uint32_t>(std::clamp(wanted, least, std::max(least, most))) | 1U;
}

// Takes the next `batch` ratings off `left`; 0: all of them.
std::span<const MfRating> next_batch(std::span<const MfRating>& left, size_t batch) {
  const auto part = left.first(batch > 0 ? std::min(batch, left.size()) : left.size());
  left = left.subspan(part.size());
  return part;
}

RowPlaces places(const Parameters::Direct& rows, const MfGroup& group) {
  return {nullptr, rows.base + group.first * rows.stride, group.apart * rows.stride};
}

MfOptions with_defaults(MfOptions o, size_t ratings, std::string& pace) {
  if (o.rate == 0) o.rate = o.usual_rate();
  if (!(o.l2 >= 0)) o.l2 = 0.05f;
  if (o.batch == 0 && o.workers > 1) {
    o.batch = static_cast<uint32_t>(std::max<size_t>(256, ratings / 100 / o.workers));
  }
  pace = keep_pace(o, pace_of_rows(o.team, o.batch, o.optimizer == Optimizer::adagrad, ratings));
  return o;
}

MfScale scale_of(const MfCut& cut) {
  const float deviation = cut.deviation();
  return {cut.mean(), deviation > 0 ? std::exp2(std::round(std::log2(deviation))) : 1};
}

}  // namespace

bool items_stay(const MfData& data, const MfOptions& options) {
  return options.team.homes > 1 && data.items > data.users;
}

std::pair<uint32_t, uint32_t> groups_for(const MfData& data, const MfOptions& options) {
  const uint32_t groups = most_groups(data, options), homes = options.team.homes;
  uint32_t users = groups, items = groups;
  if (homes > 1) {
    // Each node is at home to as many users. They stay there, so small data need few groups.
    const auto worth =
        static_cast<uint32_t>(static_cast<double>(data.train.size()) / kBlockRatings / groups);
    if (options.groups == 0)
      users = std::min(groups, std::max({worth, 8U, 3 * options.workers - homes}));
    users = (users + homes - 1) / homes * homes;
  }
  if (items_stay(data, options)) std::swap(users, items);
  return {std::min(users, data.users), std::min(items, data.items)};
}

void cut_for(const MfData& data, const MfOptions& options, MfCut& cut) {
  check(options);
  if (data.train.size() == 0) throw UserError("mf: there are no ratings to train on");
  for (const RatingSpans* r : {&data.train, &data.test}) {
    HEMIOLA_CHECK(r->users.size() == r->size() && r->items.size() == r->size());
    check_ids("user", r->users, data.users);
    check_ids("item", r->items, data.items);
  }
  const auto [users, items] = groups_for(data, options);
  cut.cut(data.train, users, items, options.seed);
}

void cut_test_for(const MfData& data, const MfOptions& options, MfCut& cut) {
  const bool other = data.test.users.data() != data.train.users.data();
  auto [users, items] = groups_for(data, options);
  (items_stay(data, options) ? users : items) = 1;
  if (other) cut.cut(data.test, users, items, options.seed);
}

MfTask::MfTask(const MfData& data, const MfOptions& options, MfCut cut, MfCut test)
    : options_(with_defaults(options, data.train.size(), pace_)),
      cut_(std::move(cut)),
      test_cut_(std::move(test)),
      items_stay_(items_stay(data, options)),
      scale_(options.scale ? *options.scale : scale_of(cut_)),
      test_(data.test),
      knows_test_(data.knows_test),
      known_(data.known),
      users_(data.users),
      items_(data.items),
      kernels_(kernels_for<MfKernels>()) {
  check(options_);
  const size_t in_group = test_.size() / staying_groups();
  parts_of_group_ = static_cast<uint32_t>(in_group / kTestRatingsInPart) + 1;
}

MfTask::MfTask(const MfData& data, const MfOptions& options)
    : MfTask(
          data, options,
          [&] {
            MfCut cut;
            cut_for(data, options, cut);
            return cut;
          }(),
          [&] {
            MfCut cut;
            cut_test_for(data, options, cut);
            return cut;
          }()) {}

std::vector<TableSpec> MfTask::tables() const {
  TableSpec spec;
  spec.name = "factors";
  spec.rows = users_ + items_;
  spec.value_columns = options_.factors + (options_.biases ? 1 : 0);
  spec.row_length = spec.value_columns + (options_.optimizer == Optimizer::adagrad ? 1 : 0);
  spec.init.kind = Initialiser::Kind::uniform;
  spec.init.a = -options_.init_scale;
  spec.init.b = options_.init_scale;
  spec.init.seed = options_.seed;
  return {spec};
}

std::map<std::string, double> MfTask::facts() const {
  return {{"users", users_},
          {"items", items_},
          {"factors", options_.factors},
          {"biases", options_.biases ? 1 : 0},
          {"mean", scale_.mean},
          {"unit", scale_.unit}};
}

void MfTask::known(const std::function<void(std::string_view)>& write) const {
  std::vector<UserItem> rated;
  std::vector<std::vector<UserItem>> others(cut_.user_groups());  // by group of users
  const auto add = [&](UserItem pair) { others[pair.user % cut_.user_groups()].push_back(pair); };
  for (size_t i = 0; knows_test_ && i < test_.size(); ++i) add({test_.users[i], test_.items[i]});
  for (const UserItem& pair : known_) add(pair);
  for (uint32_t b = 0; b < cut_.blocks(); ++b) {
    const MfGroup users = user_group(cut_.user_group(b)), items = item_group(cut_.item_group(b));
    for (const MfRating& r : cut_.block(b)) {
      rated.push_back(
          {users.first + r.user * users.apart, items.first + r.item * items.apart - users_});
    }
    // All blocks with these users are one after the other.
    if (cut_.item_group(b) + 1 < cut_.item_groups()) continue;
    const auto& more = others[cut_.user_group(b)];
    rated.insert(rated.end(), more.begin(), more.end());
    sort_pairs(rated);
    rated.erase(std::unique(rated.begin(), rated.end()), rated.end());
    std::vector<uint32_t> of_user;
    for (size_t i = 0; i < rated.size(); ++i) {
      of_user.push_back(rated[i].item);
      if (i + 1 < rated.size() && rated[i + 1].user == rated[i].user) continue;
      write(KnownItems::line(rated[i].user, of_user));
      of_user.clear();
    }
    rated.clear();
  }
}

BlockPlan MfTask::plan(uint32_t) const {
  BlockPlan plan;
  for (uint32_t b = 0; b < cut_.blocks(); ++b) {
    plan.blocks.push_back({static_cast<uint32_t>(cut_.block(b).size()), cut_.user_group(b),
                           cut_.user_groups() + cut_.item_group(b)});
    if (items_stay_) std::swap(plan.blocks.back().row_group, plan.blocks.back().column_group);
  }
  plan.in_order = options_.schedule.rises();
  return plan;
}

MfStep MfTask::step_for(float rate) const {
  MfStep step;
  step.factors = options_.factors;
  step.biases = options_.biases;
  step.adagrad = options_.optimizer == Optimizer::adagrad;
  step.rate = rate;
  step.first = first_squares(options_.team);
  step.l2 = options_.l2;
  step.bias_l2 = options_.bias_l2;
  step.mean = scale_.mean;
  step.per_unit = 1 / scale_.unit;
  return step;
}

MfGroup MfTask::user_group(uint32_t group, uint32_t groups) const {
  return {group, groups, (users_ - group + groups - 1) / groups};
}

MfGroup MfTask::item_group(uint32_t group, uint32_t groups) const {
  return {users_ + group, groups, (items_ - group + groups - 1) / groups};
}

std::vector<RowPiece> MfTask::pieces() const {
  std::vector<RowPiece> pieces;
  const auto add = [&](const MfGroup& g, bool everywhere) {
    pieces.push_back({kFactors, g.first, g.apart, g.rows, everywhere});
  };
  for (uint32_t g = 0; g < cut_.user_groups(); ++g) add(user_group(g), items_stay_);
  for (uint32_t g = 0; g < cut_.item_groups(); ++g) add(item_group(g), !items_stay_);
  return pieces;
}

LossSum MfTask::train(const Work& work, Parameters& params) const {
  const auto [block, epoch, next, last_known] = work;
  HEMIOLA_CHECK(block < cut_.blocks());
  const auto pieces = [&](uint32_t b) {
    return std::array{cut_.user_group(b), cut_.user_groups() + cut_.item_group(b)};
  };
  params.borrow(pieces(block), pieces(last_known.value_or(block)));
  const MfStep step =
      step_for(options_.rate * options_.schedule.at(epoch, (block + 1.0) / cut_.blocks()));
  const auto direct = params.direct(kFactors);
  const double sum =
      direct ? train_direct(block, step, *direct, params) : train_fetched(block, step, params);
  if (!std::isfinite(sum)) {
    throw UserError("mf: the loss is not a finite number in epoch " + std::to_string(epoch + 1) +
                    ": training diverged; lower train.rate (it is " +
                    std::to_string(options_.rate) + ")");
  }
  return {squared_units(sum), static_cast<double>(cut_.block(block).size())};
}

double MfTask::train_part(std::span<const MfRating> part, const RowPlaces& users,
                          const RowPlaces& items, const MfStep& step, Latches& latches) const {
  if (!latches.needed()) return kernels_.train(part.data(), part.size(), users, items, step);
  constexpr size_t kAhead = 4;
  double sum = 0;
  for (size_t i = 0; i < part.size(); ++i) {
    const MfRating& later = part[std::min(i + kAhead, part.size() - 1)];
    __builtin_prefetch(users[later.user], 1);
    __builtin_prefetch(items[later.item], 1);
    LatchGuard guard(latches, users[part[i].user], items[part[i].item]);
    sum += kernels_.train(&part[i], 1, users, items, step);
  }
  return sum;
}

double MfTask::train_direct(uint32_t block, const MfStep& step, Parameters::Direct rows,
                            Parameters& params) const {
  const RowPlaces users = places(rows, user_group(cut_.user_group(block))),
                  items = places(rows, item_group(cut_.item_group(block)));
  double sum = 0;
  for (auto left = cut_.block(block); !left.empty();) {
    const auto part = next_batch(left, options_.batch);
    sum += train_part(part, users, items, step, params.latches(kFactors));
    params.step(part.size());
  }
  return sum;
}

double MfTask::train_fetched(uint32_t block, const MfStep& step, Parameters& params) const {
  MfFetch fetch(kFactors, user_group(cut_.user_group(block)), item_group(cut_.item_group(block)));
  auto left = cut_.block(block);
  auto part = next_batch(left, options_.batch);
  fetch.find(part);
  double sum = 0;
  while (!part.empty()) {
    fetch.fetch(params);
    const auto later = next_batch(left, options_.batch);
    if (!later.empty()) {
      fetch.find(later);
      params.intend(kFactors, fetch.keys(), 1, 2);
    }
    sum += train_part(part, fetch.users(), fetch.items(), step, params.latches(kFactors));
    params.step(part.size());
    part = later;
  }
  return sum;
}

double MfTask::guessing() const {
  double sum = 0, ratings = 0;
  for (uint32_t b = 0; b < cut_.blocks(); ++b) {
    for (const MfRating& r : cut_.block(b)) sum += std::pow(r.value - scale_.mean, 2);
    ratings += static_cast<double>(cut_.block(b).size());
  }
  return sum / ratings;
}

void MfTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const MfCut& cut = test_cut_.blocks() > 0 ? test_cut_ : cut_;
  const uint32_t group = part / parts_of_group_, at = part % parts_of_group_;
  for (uint32_t other = 0; other < cut.blocks() / staying_groups() && test_.size() > 0; ++other) {
    const uint32_t u = items_stay_ ? other : group, i = items_stay_ ? group : other;
    const auto all = cut.block(u * cut.item_groups() + i);
    const size_t begin = all.size() * at / parts_of_group_;
    const auto ratings = all.subspan(begin, all.size() * (at + 1) / parts_of_group_ - begin);
    const MfGroup items = item_group(i, cut.item_groups());
    sums[0] +=
        squared_units(squared_error(ratings, user_group(u, cut.user_groups()), items, params));
    sums[1] += static_cast<double>(ratings.size());
  }
}

double MfTask::squared_error(std::span<const MfRating> ratings, const MfGroup& users,
                             const MfGroup& items, Parameters& params) const {
  const size_t n = ratings.size();
  if (const auto direct = params.direct(kFactors)) {
    return kernels_.squared_error(ratings.data(), n, places(*direct, users), places(*direct, items),
                                  step_for(0));
  }
  std::vector<Key> keys(2 * n);
  std::vector<float*> rows(2 * n);
  std::vector<MfRating> numbered(n);
  for (uint32_t i = 0; i < n; ++i) {
    keys[i] = users.key(ratings[i].user);
    keys[n + i] = items.key(ratings[i].item);
    numbered[i] = {i, i, ratings[i].value};
  }
  params.rows(kFactors, keys, Access::read, rows);
  return kernels_.squared_error(numbered.data(), n, {rows.data()}, {rows.data() + n}, step_for(0));
}

std::vector<Metric> MfTask::metrics(std::span<const double> sums) const {
  if (sums[1] == 0) return {};
  return {{"rmse", std::sqrt(sums[0] / sums[1])}};
}

}  // namespace hemiola
