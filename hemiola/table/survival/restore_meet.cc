// Restore: the nodes tell each other what they have, and all draw the same conclusions.
#include <algorithm>
#include <bit>

#include "hemiola/table/survival/restore.h"

namespace hemiola {

void Restore::meet(Outbox& out) {
  if (peers_[self().value].survivor) return;
  const SurvivorHead head{
      {}, from_.handover_state.valid, from_.lost_rows ? from_.lost_rows->newest() : 0};
  for (NodeId n{0}; n.value < parties(); ++n.value) {
    Writer writer = written(head);
    for (const auto& g : from_.handover_state.generations) {
      writer.put(AccountHead{g->number, g->before, g->place.nodes, g->place.self.value,
                             g->homes.first, g->kept_by.has_value(), g->vouches});
      writer.put_all<uint32_t>(g->homes.nodes).put_all<uint32_t>(g->loose.received);
    }
    post(n, Kind::survivor, std::move(writer), out);
  }
}

bool Restore::on_survivor(Peer& peer, Reader& reader) {
  peer.survivor = reader.get<SurvivorHead>();
  while (reader.left() > 0) {
    Account a{reader.get<AccountHead>(), reader.get_all<uint32_t>(), reader.get_all<uint32_t>()};
    if (a.head.rank >= a.head.nodes || a.head.before >= a.head.number) return false;
    if (a.head.nodes > UINT16_MAX || a.homes.size() > a.head.nodes) return false;
    peer.accounts.push_back(std::move(a));
  }
  return reader.ok();
}

// All resume from the last generation in which workers ran. Rows move behind the training if the
// nodes have all of them. But workers wait for small tables while some rows lack a second copy,
// and those of a single node index their tables directly.
void Restore::choose() {
  uint32_t valid = 0;
  number_ = 1;
  for (const Peer& peer : peers_) {
    valid = std::max(valid, peer.survivor->valid);
    for (const Account& a : peer.accounts) number_ = std::max(number_, a.head.number + 1);
  }
  resume_from(valid);
  Cover least = Cover::itself_safely;
  for (uint32_t number = valid; number != 0 || pasts_.empty();) {
    number = add_past(number);
    least = std::min(least, std::ranges::min(pasts_.back().covers));
  }
  for (const auto& generation : from_.handover_state.generations) {
    same_backup_node_ &= backups_ && generation->kept_by == backups_->kept_by();
    const auto past = std::ranges::find(pasts_, generation->number, &Past::number);
    inherits_ |= past != pasts_.end() && past->covers[generation->backed().value] < Cover::itself;
  }
  bool large = false;
  for (TableId table{0}; table.value < tables_.size(); ++table.value) {
    const TableOptions& options = tables_.rows(table).options();
    large |= sizeof(float) * options.spec.rows * options.spec.row_length > options.large_bytes;
    plan(table);
  }
  behind_ = tables_.place().nodes > 1 && least >= (large ? Cover::backup : Cover::itself_safely);
  if (behind_ && old_ && pasts_.front().covers[old_->backed().value] == Cover::backup) {
    for (TableId table{0}; table.value < tables_.size(); ++table.value) {
      recovered_.from_backups +=
          from_.handover_state.backups->held(table) * tables_.rows(table).options().rows_in(Key{0});
    }
  }
}

// A node that was not in that generation is new, unless it is still leaving.
void Restore::resume_from(uint32_t valid) {
  TableHandoverState& handover_state = from_.handover_state;
  auto& all = handover_state.generations;
  if (!all.empty() && all.back()->number > valid) {
    all.back()->undo.apply(all.back()->tables);
    all.pop_back();
  }
  if (!all.empty() && all.back()->number == valid) {
    old_ = all.back().get();
    if (handover_state.valid != valid) handover_state.backups->begin(valid, old_->early_backups);
  } else if (!all.empty() && keeper_) {
    for (const auto& rows : all.back()->tables) {
      if (rows->adapts()) rows->for_each_owned([&](Key key, auto) { rows->row_slots().drop(key); });
    }
    handover_state = {{}, std::make_shared<BackupStore>(tables_)};
  }
  handover_state.valid = valid;
}

// Returns the generation from which rows were still coming when this one ended; 0: none.
uint32_t Restore::add_past(uint32_t number) {
  Past& past = pasts_.emplace_back(Past{number, {Cover::nobody}, {}});
  Homes homes;
  uint32_t before = number;
  for (const Peer& peer : peers_) {
    for (const auto& [head, nodes, received] : peer.accounts) {
      if (head.number != number) continue;
      before = std::min(before, head.before);
      homes = {nodes, head.first};
      past.covers.resize(std::max<size_t>(past.covers.size(), head.nodes));
      const auto cover = [&](uint32_t rank, Cover by) {
        past.covers[rank] = std::max(past.covers[rank], by);
      };
      cover(head.rank,
            head.kept != 0 || tables_.copies() == 1 ? Cover::itself_safely : Cover::itself);
      if (head.vouches != 0) cover((head.rank + head.nodes - 1) % head.nodes, Cover::backup);
    }
  }
  for (TableId t{0}; t.value < tables_.size(); ++t.value) {
    if (std::ranges::min(past.covers) != Cover::nobody) break;
    const Rows& rows = tables_.rows(t);
    past.partitions.emplace_back(rows.partition().rows(), past.covers.size(), rows.stride(), homes);
  }
  return before == number ? 0 : before;
}

// Finds the due rows, and cuts the keys into slices. A power of two ends where a page does.
void Restore::plan(TableId table) {
  Rows& rows = tables_.rows(table);
  const Rows* then = old_ ? old_->tables[table.value].get() : nullptr;
  const bool shared = then && then->shares_memory_with(rows);
  rows.partition().each_of(self(), [&](Key key) {
    if (!shared || !then->owns(key) || then->due(key)) rows.set_due(key, true);
  });
  const uint64_t keys = rows.partition().rows();
  sought_.emplace_back(keys);
  const uint64_t bytes = rows.options().large_bytes / 16 * tables_.place().nodes;
  const uint64_t each = std::bit_floor(bytes / sizeof(float) / rows.row_length() + 1);
  for (uint64_t k = 0; k < keys; k += each) {
    slices_.push_back(
        {table, static_cast<uint32_t>(k), static_cast<uint32_t>(std::min(keys, k + each))});
  }
}

}  // namespace hemiola
