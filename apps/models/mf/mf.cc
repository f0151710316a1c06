#include "models/mf/mf.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/divergence.h"
#include "models/user_items.h"

namespace hemiola {
namespace {

constexpr TableId kFactors{0};
constexpr TableId kStaying{0}, kMoving{1};  // under the scheme `rotate`
constexpr size_t kTestRatingsInPart = 8192;
// With this many ratings in a block, the cost of assigning it is negligible.
constexpr double kMinBlockRatings = 20'000;
constexpr double kCacheBytes = 512 << 10;

void check_ids(const char* what, std::span<const uint32_t> ids, uint32_t count) {
  for (const uint32_t id : ids) {
    if (id >= count) {
      throw Error(fmt::format("mf: {} {} is out of range: there are {}", what, id, count));
    }
  }
}

void check(const MfOptions& o) {
  if (o.factors == 0 || o.factors > 4096) {
    throw Error(fmt::format("mf: model.dim must be between 1 and 4096, not {}", o.factors));
  }
  if (!(o.rate >= 0)) throw Error("mf: train.learning_rate must not be negative");
  if (!(o.bias_l2 >= 0)) throw Error("mf: MfOptions::bias_l2 must not be negative");
}

// Chooses the number of groups of users and of items as a compromise. With few groups, each block
// has enough work. With many, each worker finds a free block, progress is visible, and the rows of
// two groups fit into a core's cache.
uint32_t max_groups(const MfData& data, const MfOptions& o) {
  if (o.groups > 0) return o.groups;
  const double row_bytes = 4.0 * (o.factors + 2);
  const double rows = static_cast<double>(data.users) + data.items;
  const double wanted = std::max(2.0 * o.workers + 1, std::ceil(rows * row_bytes / kCacheBytes));
  const double upper_limit = std::sqrt(static_cast<double>(data.train.size()) / kMinBlockRatings);
  const double lower_limit = o.workers > 1 ? 2.0 * o.workers + 1 : 1;
  // An odd number spreads the rows of a group over all sets of a cache.
  return static_cast<uint32_t>(
             std::clamp(wanted, lower_limit, std::max(lower_limit, upper_limit))) |
         1U;
}

// The numbers of partitions under the scheme `rotate`, for the side that stays and the side that
// moves. A node passes over all its own rows for each partition that arrives, so few partitions
// should move: enough that a worker can use one while it waits for the next.
std::pair<uint32_t, uint32_t> partitions_for(const MfData& data, const MfOptions& o) {
  const double blocks = static_cast<double>(data.train.size()) / kMinBlockRatings;
  const uint32_t rotating_nodes = o.parallelism.rotating_nodes;
  const double row_bytes = 4.0 * (o.factors + 2);
  // A partition is sent as one message. A node holds about a dozen of them, which should take
  // little memory compared with its own rows.
  const double max_partition_bytes =
      std::clamp((0.0 + data.users + data.items) * row_bytes / rotating_nodes / 128, 2e6, 16e6);
  const auto partition_count = [&](double rows, double lower_limit, double upper_limit) {
    const double to_fit_cache = std::ceil(rows * row_bytes / (kCacheBytes / 2));
    const double needed = std::max(
        {lower_limit, std::min(to_fit_cache, upper_limit), rows * row_bytes / max_partition_bytes});
    return o.groups > 0 ? o.groups : static_cast<uint32_t>(needed);
  };
  const uint32_t moving =
      partition_count(std::min(data.users, data.items), 3 * o.workers + 1, std::sqrt(blocks));
  const uint32_t staying =
      partition_count(std::max(data.users, data.items),
                      std::max(8U, 3 * o.workers - rotating_nodes), blocks / moving);
  return {(staying + rotating_nodes - 1) / rotating_nodes * rotating_nodes, moving};
}

// Removes the next `batch` ratings from `left` and returns them. If `batch` is 0, it takes them
// all.
std::span<const MfRating> next_batch(std::span<const MfRating>& left, size_t batch) {
  const auto part = left.first(batch > 0 ? std::min(batch, left.size()) : left.size());
  left = left.subspan(part.size());
  return part;
}

RowPlaces places(const Parameters::Direct& rows, const MfGroup& group) {
  return {nullptr, rows.base + group.first * rows.stride, group.stride * rows.stride};
}

// Fetches all rows of a table, with one request to each node.
void fetch_all(TableId table, uint32_t rows, Parameters& params) {
  std::vector<Key> keys(rows);
  std::vector<float*> at(rows);
  for (uint32_t k = 0; k < rows; ++k) keys[k] = Key{k};
  params.rows(table, keys, Access::read, at);
}

uint32_t row_length(const MfOptions& o) {
  return o.factors + (o.biases ? 1 : 0) + (o.optimizer == Optimizer::adagrad ? 1 : 0);
}

MfOptions with_defaults(MfOptions o, size_t ratings, std::string& scaling_text) {
  if (o.rate == 0) o.rate = o.default_rate();
  if (!(o.l2 >= 0)) o.l2 = 0.05f;
  if (o.batch == 0 && o.workers > 1 && o.parallelism.rotating_nodes == 1) {
    o.batch = static_cast<uint32_t>(std::max<size_t>(256, ratings / 100 / o.workers));
  }
  scaling_text = apply_step_scaling(
      o, step_scaling_for_rows(o.parallelism, o.batch, o.optimizer == Optimizer::adagrad, ratings));
  return o;
}

MfScale scale_of(const MfBlockGrid& grid) {
  const float deviation = grid.deviation();
  return {grid.mean(), deviation > 0 ? std::exp2(std::round(std::log2(deviation))) : 1};
}

}  // namespace

bool items_stay(const MfData& data, const MfOptions& options) {
  return options.parallelism.rotating_nodes > 1 && data.items > data.users;
}

std::pair<uint32_t, uint32_t> groups_for(const MfData& data, const MfOptions& options) {
  const uint32_t groups = max_groups(data, options);
  auto [users, items] = options.parallelism.rotating_nodes > 1 ? partitions_for(data, options)
                                                               : std::pair(groups, groups);
  // Without rotation too, a group of users stays with its worker, so each should get equally many.
  if (const Parallelism& p = options.parallelism; p.rotating_nodes == 1 && !p.averages && !p.merges)
    users = (users + p.workers - 1) / p.workers * p.workers;
  if (items_stay(data, options)) std::swap(users, items);
  return {std::min(users, data.users), std::min(items, data.items)};
}

void build_train_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid) {
  check(options);
  if (data.train.size() == 0) throw Error("mf: there are no ratings to train on");
  for (const RatingSpans* r : {&data.train, &data.test}) {
    HEMIOLA_CHECK(r->users.size() == r->size() && r->items.size() == r->size());
    check_ids("user", r->users, data.users);
    check_ids("item", r->items, data.items);
  }
  const auto [users, items] = groups_for(data, options);
  grid.build(data.train, users, items, options.seed);
}

void build_test_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid) {
  const bool has_test_set = data.test.users.data() != data.train.users.data();
  auto [users, items] = groups_for(data, options);
  if (options.parallelism.rotating_nodes == 1) items = 1;
  if (has_test_set) grid.build(data.test, users, items, options.seed);
}

MfTask::MfTask(const MfData& data, const MfOptions& options, MfBlockGrid grid, MfBlockGrid test)
    : options_(with_defaults(options, data.train.size(), step_scaling_note_)),
      grid_(std::move(grid)),
      test_grid_(std::move(test)),
      items_stay_(items_stay(data, options)),
      scale_(options.scale ? *options.scale : scale_of(grid_)),
      test_(data.test),
      knows_test_(data.knows_test),
      known_(data.known),
      users_(data.users),
      items_(data.items),
      kernels_(kernels_for<MfKernels>()) {
  check(options_);
  const size_t in_group = test_.size() / staying_groups();
  if (!rotates()) parts_of_group_ = static_cast<uint32_t>(in_group / kTestRatingsInPart) + 1;
}

MfTask::MfTask(const MfData& data, const MfOptions& options)
    : MfTask(
          data, options,
          [&] {
            MfBlockGrid grid;
            build_train_grid(data, options, grid);
            return grid;
          }(),
          [&] {
            MfBlockGrid grid;
            build_test_grid(data, options, grid);
            return grid;
          }()) {}

std::vector<TableSpec> MfTask::tables() const {
  TableSpec spec;
  spec.name = "factors";
  spec.rows = users_ + items_;
  spec.value_columns = options_.factors + (options_.biases ? 1 : 0);
  spec.row_length = row_length(options_);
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
  std::vector<std::vector<UserItem>> extra_pairs(grid_.user_groups());  // by group of users
  const auto add = [&](UserItem pair) {
    extra_pairs[pair.user % grid_.user_groups()].push_back(pair);
  };
  const auto for_each_pair = [&](uint32_t block, const auto& use) {
    const MfGroup users = user_group(grid_.user_group(block));
    const MfGroup items = item_group(grid_.item_group(block));
    for (const MfRating& r : grid_.block(block)) {
      use({users.first + r.user * users.stride, items.first + r.item * items.stride - users_});
    }
  };
  for (const UserItem& pair : known_) add(pair);
  if (knows_test_) {
    TrainedIds trained(users_, items_);
    for (const UserItem& pair : known_) trained.add(pair);
    for (uint32_t b = 0; b < grid_.blocks(); ++b) {
      for_each_pair(b, [&](UserItem pair) { trained.add(pair); });
    }
    for (size_t i = 0; i < test_.size(); ++i) {
      const UserItem pair{test_.users[i], test_.items[i]};
      if (trained.has_both(pair)) add(pair);
    }
  }
  for (uint32_t b = 0; b < grid_.blocks(); ++b) {
    for_each_pair(b, [&](UserItem pair) { rated.push_back(pair); });
    // The blocks of one group of users are consecutive, so wait for the last of them.
    if (grid_.item_group(b) + 1 < grid_.item_groups()) continue;
    const auto& more = extra_pairs[grid_.user_group(b)];
    rated.insert(rated.end(), more.begin(), more.end());
    sort_pairs(rated);
    rated.erase(std::unique(rated.begin(), rated.end()), rated.end());
    std::vector<uint32_t> user_items;
    for (size_t i = 0; i < rated.size(); ++i) {
      user_items.push_back(rated[i].item);
      if (i + 1 < rated.size() && rated[i + 1].user == rated[i].user) continue;
      write(KnownItems::line(rated[i].user, user_items));
      user_items.clear();
    }
    rated.clear();
  }
}

BlockPlan MfTask::plan(uint32_t) const {
  BlockPlan plan;
  for (uint32_t b = 0; b < grid_.blocks(); ++b) {
    plan.blocks.push_back({static_cast<uint32_t>(grid_.block(b).size()), grid_.user_group(b),
                           grid_.user_groups() + grid_.item_group(b)});
    if (items_stay_) std::swap(plan.blocks.back().row_group, plan.blocks.back().column_group);
  }
  if (rotates()) plan.min_examples_to_move = 4 * partitions()[0].rows_in(0);
  plan.in_order = options_.schedule.has_warmup();
  return plan;
}

MergePlan MfTask::merge_plan() const {
  if (options_.optimizer != Optimizer::adagrad) return {};
  std::vector<float> ratings(size_t{users_} + items_);
  for (uint32_t b = 0; b < grid_.blocks(); ++b) {
    const MfGroup users = user_group(grid_.user_group(b)), items = item_group(grid_.item_group(b));
    for (const MfRating& r : grid_.block(b))
      ++ratings[users.key(r.user).value], ++ratings[items.key(r.item).value];
  }
  return {.rule = MergePlan::Rule::adagrad,
          .rate = 2 * options_.rate,
          .first_squares = 1,
          .curvature = std::move(ratings)};
}

MfStep MfTask::step_for(float rate) const {
  MfStep step;
  step.factors = options_.factors;
  step.biases = options_.biases;
  step.adagrad = options_.optimizer == Optimizer::adagrad;
  step.rate = rate;
  step.initial_adagrad_sum = adagrad_initial_sum_factor(options_.parallelism);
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

std::vector<RowPartitions> MfTask::partitions() const {
  if (!rotates()) return {};
  std::vector<RowPartitions> both = {{"users", 0, users_, grid_.user_groups()},
                                     {"items", users_, items_, grid_.item_groups()}};
  if (items_stay_) std::swap(both[0], both[1]);
  return both;
}

std::array<Key, 2> MfTask::partitions_of(uint32_t block) const {
  const Key users{grid_.user_group(block)}, items{grid_.item_group(block)};
  return items_stay_ ? std::array{items, users} : std::array{users, items};
}

// Returns the rows in the two partitions of a block. They are valid until the next step.
std::pair<RowPlaces, RowPlaces> MfTask::partition_rows(uint32_t block, Access access,
                                                       Parameters& params) const {
  const auto keys = partitions_of(block);
  float* at[2];
  for (const uint32_t t : {0, 1}) params.rows(TableId{t}, {&keys[t], 1}, access, {&at[t], 1});
  const size_t length = row_length(options_);
  return {{nullptr, at[items_stay_], length}, {nullptr, at[!items_stay_], length}};
}

double MfTask::train_rotating(const Work& work, const MfStep& step, Parameters& params) const {
  // The latches are released after this many ratings, so that other workers can take them.
  constexpr size_t kRatingsPerLatch = 1024;
  const auto now = partitions_of(work.block),
             later = partitions_of(work.last_known.value_or(work.block));
  for (const uint32_t t : {0, 1}) params.prefetch(TableId{t}, std::array{now[t], later[t]}, 0, 1);
  double sum = 0;
  for (auto left = grid_.block(work.block); !left.empty();) {
    const auto batch = next_batch(left, options_.batch);
    const auto [users, items] = partition_rows(work.block, Access::write, params);
    for (auto rest = batch; !rest.empty();) {
      const auto part = next_batch(rest, kRatingsPerLatch);
      const LatchGuard stays(params.latches(kStaying), (items_stay_ ? items : users).base);
      const LatchGuard moves(params.latches(kMoving), (items_stay_ ? users : items).base);
      sum += kernels_.train(part.data(), part.size(), users, items, step);
    }
    params.step(batch.size());
  }
  return sum;
}

LossSum MfTask::train(const Work& work, Parameters& params) const {
  const uint32_t block = work.block, epoch = work.epoch;
  HEMIOLA_CHECK(block < grid_.blocks());
  const MfStep step =
      step_for(options_.rate * options_.schedule.at(epoch, (block + 1.0) / grid_.blocks()));
  const auto direct = params.direct(kFactors);
  const double sum = rotates() ? train_rotating(work, step, params)
                     : direct  ? train_direct(block, step, *direct, params)
                               : train_fetched(block, step, params);
  require_finite_loss(sum, "mf", epoch, options_.rate, options_.parallelism);
  return {squared_units(sum), static_cast<double>(grid_.block(block).size())};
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
  const RowPlaces users = places(rows, user_group(grid_.user_group(block))),
                  items = places(rows, item_group(grid_.item_group(block)));
  double sum = 0;
  for (auto left = grid_.block(block); !left.empty();) {
    const auto part = next_batch(left, options_.batch);
    sum += train_part(part, users, items, step, params.latches(kFactors));
    params.step(part.size());
  }
  return sum;
}

double MfTask::train_fetched(uint32_t block, const MfStep& step, Parameters& params) const {
  MfFetch fetch(kFactors, user_group(grid_.user_group(block)), item_group(grid_.item_group(block)));
  auto left = grid_.block(block);
  auto part = next_batch(left, options_.batch);
  fetch.find(part);
  double sum = 0;
  while (!part.empty()) {
    fetch.fetch(params);
    const auto later = next_batch(left, options_.batch);
    if (!later.empty()) {
      fetch.find(later);
      params.prefetch(kFactors, fetch.keys(), 1, 2);
    }
    sum += train_part(part, fetch.users(), fetch.items(), step, params.latches(kFactors));
    params.step(part.size());
    part = later;
  }
  return sum;
}

double MfTask::baseline_loss() const {
  double sum = 0, ratings = 0;
  for (uint32_t b = 0; b < grid_.blocks(); ++b) {
    for (const MfRating& r : grid_.block(b)) sum += std::pow(r.value - scale_.mean, 2);
    ratings += static_cast<double>(grid_.block(b).size());
  }
  return sum / ratings;
}

void MfTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const MfBlockGrid& grid = test_grid_.blocks() > 0 ? test_grid_ : grid_;
  const uint32_t group = part / parts_of_group_, slice = part % parts_of_group_;
  const uint32_t other_groups = grid.blocks() / staying_groups();
  if (rotates()) fetch_all(kMoving, other_groups, params);
  for (uint32_t other = 0; other < other_groups && test_.size() > 0; ++other) {
    const uint32_t u = items_stay_ ? other : group, i = items_stay_ ? group : other;
    const auto all = grid.block(u * grid.item_groups() + i);
    const size_t begin = all.size() * slice / parts_of_group_;
    const auto ratings = all.subspan(begin, all.size() * (slice + 1) / parts_of_group_ - begin);
    if (rotates()) {
      const auto [users, items] = partition_rows(u * grid.item_groups() + i, Access::read, params);
      sums[0] += squared_units(
          kernels_.squared_error(ratings.data(), ratings.size(), users, items, step_for(0)));
    } else {
      sums[0] += squared_units(squared_error(ratings, user_group(u, grid.user_groups()),
                                             item_group(i, grid.item_groups()), params));
    }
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
