#include "hemiola/table/rows/table_set.h"

#include <algorithm>
#include <utility>

#include "hemiola/core/check.h"

namespace hemiola {

TableSet::TableSet(std::vector<TableOptions> tables, Place place, Sampling sampling,
                   uint32_t copies, Homes homes, std::span<const std::unique_ptr<Rows>> before)
    : place_(place),
      homes_(std::move(homes)),
      sampling_(std::move(sampling)),
      copies_(std::min(copies, place.nodes)),
      rounds_(place.nodes) {
  if (copies != 1 && copies != 2) {
    throw Error("tables can be kept in 1 copy or in 2, not in " + std::to_string(copies));
  }
  unreported.resize(place.workers_per_node);
  gate_.bound = StalenessRule::kUnbounded;
  for (TableOptions& options : tables) {
    const StalenessRule rule = options.staleness;
    const bool lax = options.sabotage == Sabotage::bound_off_by_one;
    if (rule.bounded()) gate_.bound = std::min(gate_.bound, rule.bound + (lax ? 1 : 0));
    ticks_unheard_ &= !rule.bounded() && options.placement.rotates();
    const TableOptions* const previous = tables_.empty() ? nullptr : &tables_.back()->options();
    const bool continues = options.rotated && previous && previous->rotated &&
                           previous->model().name == options.model().name;
    if (!continues) model_starts_.push_back(size());
    rotated_ |= options.rotated.has_value();
    const Rows* const then = before.empty() ? nullptr : before[tables_.size()].get();
    tables_.push_back(std::make_unique<Rows>(std::move(options), place_, homes_, then));
    moves_.push_back(std::make_unique<Moves>());
    ticks_alone_ &= tables_.back()->direct();
  }
  model_starts_.push_back(size());
  ticks_alone_ &= place_.workers() == 1 || !gate_.bounded();
  for (const Sampling::Source& source : sampling_.sources) check(source);
}

void TableSet::check(const Sampling::Source& source) const {
  if (source.table.value >= size()) {
    throw Error("sampler `" + source.name + "` draws from table number " +
                std::to_string(source.table.value) + ", but there are " + std::to_string(size()) +
                " tables");
  }
  const TableOptions& options = rows(source.table).options();
  if (options.rotated) {
    throw Error("sampler `" + source.name + "` draws from table `" + options.model().name +
                "`, which is rotated; choose another placement");
  }
  const TableSpec& spec = options.spec;
  const uint64_t end = uint64_t{source.distribution->first().value} + source.distribution->count();
  if (end > spec.rows) {
    throw Error("sampler `" + source.name + "` draws keys up to " + std::to_string(end - 1) +
                " from table `" + spec.name + "`, which has " + std::to_string(spec.rows) +
                " rows");
  }
  using By = SamplingRule::Kind;
  const By kind = sampling_.rule.kind;
  const bool by_what_came = kind == By::postponed || kind == By::local;
  if (by_what_came && rows(source.table).options().staleness.strict &&
      !rows(source.table).direct()) {
    throw Error("table `" + spec.name +
                "` is strict: its results are the same each time. Sampling `" +
                sampling_.rule.name() +
                "` goes by which rows have come, which is not; use independent or pool");
  }
}

TableId TableSet::model_table_of(TableId table) const {
  const auto next = std::ranges::upper_bound(model_starts_, table.value);
  return TableId{static_cast<uint32_t>(next - model_starts_.begin()) - 1};
}

TableId TableSet::find(std::string_view name) const {
  for (uint32_t t = 0; t < size(); ++t) {
    if (tables_[t]->options().spec.name == name) return TableId{t};
  }
  throw Error("there is no table `" + std::string(name) + "` in this job");
}

}  // namespace hemiola
