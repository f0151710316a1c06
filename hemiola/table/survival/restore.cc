#include "hemiola/table/survival/restore.h"

#include <algorithm>

#include "hemiola/core/check.h"

namespace hemiola {

Restore::Restore(TableSet& tables, TableRestore from, Keeper* keeper, Backups* backups)
    : tables_(tables),
      keeper_(keeper),
      backups_(backups),
      streams_(tables.place().parties(), 0, Kind::restore_acked),
      from_(std::move(from)),
      peers_(tables.place().parties()),
      to_add_(tables.place().nodes) {
  HEMIOLA_CHECK(tables.homes().begun);
  for (auto& generation : from_.handover_state.generations) {
    auto& now = generation->kept_by;
    if (now) now = now->value < from_.now.size() ? from_.now[now->value] : std::nullopt;
  }
  if (!from_.handover_state.backups)
    from_.handover_state.backups = std::make_shared<BackupStore>(tables);
}

bool Restore::on(const Event& event, Outbox& out) {
  const auto* notice = std::get_if<Notice>(&event);
  if (notice && std::holds_alternative<Connected>(*notice)) meet(out);
  const auto* up = std::get_if<PeerUp>(&event);
  if (up && up->again) streams_.resend_unacked(up->peer, out);
  const auto* arrived = std::get_if<MessageArrived>(&event);
  if (!arrived || arrived->envelope.kind < Kind::survivor) return false;
  const Envelope& envelope = arrived->envelope;
  if (envelope.from.value >= peers_.size() || !streams_.accept(envelope)) return true;
  if (!take(envelope.from, envelope.kind, Reader(envelope.body))) {
    out.log(Level::error, "dropped an unreadable message about handing over rows");
  }
  streams_.acknowledge(envelope.from, false, out);
  return true;
}

void Restore::post(NodeId to, Kind kind, Writer writer, Outbox& out) {
  if (to != self()) return void(streams_.send(to, kind, std::move(writer), out));
  HEMIOLA_CHECK(take(to, kind, Reader(std::move(writer).take())));
}

// Keeps the message for go_on(). False: it cannot be read.
bool Restore::take(NodeId from, Kind kind, Reader reader) {
  stirred_ = true;
  Peer& peer = peers_[from.value];
  if (kind == Kind::survivor) return on_survivor(peer, reader);
  if (kind == Kind::stepped) return ++peer.steps, true;
  const TableId table = reader.get<TableHead>().table;
  if (table.value >= tables_.size()) return false;
  const TableSpec& spec = tables_.rows(table).options().spec;
  size_t rows = 0, units = 0;
  if (kind == Kind::seek) {
    Seek seek{from, table, reader.get_all<Key>()};
    if (std::ranges::any_of(seek.keys, [&](Key key) { return key.value >= spec.rows; }))
      return false;
    asked_.push_back(std::move(seek));
  } else if (kind == Kind::add && keeper_) {
    Adds adds{table, reader.get_all<AddRecord>(), reader.get_all<float>(), {}};
    for (const AddRecord& record : adds.records) {
      if (record.key.value >= spec.rows) return false;
      rows += record.origin != AddRecord::kUnsafe;
    }
    if (adds.deltas.size() != rows * spec.row_length) return false;
    adds_.push_back(std::move(adds));
  } else if (kind == Kind::offer && peer.offers.size() < seeks_.size()) {
    const Seek& seek = seeks_[peer.offers.size()];
    Offers offers{reader.get_all<OfferRecord>(), reader.get_all<UnitRecord>(),
                  reader.get_all<float>()};
    for (const OfferRecord& record : offers.records) {
      if (record.index >= seek.keys.size() || table != seek.table) return false;
      rows += record.version != Version::kept, units += record.units;
    }
    if (offers.rows.size() != rows * spec.row_length || offers.units.size() != units) return false;
    peer.offers.push_back(std::move(offers));
  }
  return reader.finished();
}

uint32_t Restore::least_steps(uint32_t nodes) const {
  return std::ranges::min_element(std::span(peers_).first(nodes), {}, &Peer::steps)->steps;
}

void Restore::step(Outbox& out) {
  for (NodeId n{0}; n.value < to_add_.size(); ++n.value) flush(n, out);
  for (NodeId n{0}; n.value < parties(); ++n.value)
    post(n, Kind::stepped, written(StreamHead{}), out);
}

void Restore::go_on(Outbox& out) {
  if (number_ == 0) {
    if (std::ranges::any_of(peers_, [](const Peer& peer) { return !peer.survivor; })) return;
    choose();
    if (old_) send_updates(out);
    step(out);
  }
  const auto has_offered = [](const Peer& peer) { return !peer.offers.empty(); };
  do {
    stirred_ = false;
    for (; !asked_.empty(); asked_.pop_front()) answer(asked_.front(), out);
    for (; std::ranges::all_of(std::span(peers_).first(parties()), has_offered); ++answered_) {
      take_offers(seeks_.front());
      seeks_.pop_front();
    }
    post_seeks(out);
    if (!added_) take_adds(out);
    if (added_ && keeper_ && (begun_ || !behind_) && freed_ < slices_.size()) move_slices(out);
  } while (stirred_);
}

void Restore::move_slices(Outbox& out) {
  for (; opened_ < slices_.size() && opened_ < slices_done() + kSlicesOpen; ++opened_) {
    open(slices_[opened_], out);
  }
  const uint32_t& steps = peers_[self().value].steps;
  for (uint32_t s = steps - kPassedOn; s < opened_ && has(slices_[s].seeks); ++s) {
    Slice& slice = slices_[s];
    if (!slice.sweep) {
      backups_->catch_up(slice.table, Key{slice.begin}, Key{slice.end});
      slice.sweep = backups_->sweep_of_now();
    }
    if (backups_->sweeps() < *slice.sweep) continue;
    // A row may have been given away before its backup went.
    if (!slice.migration) slice.migration = keeper_->last_migration();
    if (s == steps - kPassedOn && keeper_->migrations_safe(*slice.migration)) step(out);
  }
  if (whole()) say_lost(out);
  for (; begun_ && freed_ < std::min(opened_, slices_done()); ++freed_) free(slices_[freed_]);
  if (freed_ == slices_.size()) from_.handover_state.generations.clear();
}

void Restore::open(Slice& slice, Outbox& out) {
  const Rows& rows = tables_.rows(slice.table);
  const bool renews = backups_->on() && (!same_backup_node_ || rows.adapts());
  std::vector<Key> due;
  for (Key key{slice.begin}; key.value < slice.end; ++key.value) {
    if (rows.due(key)) {
      due.push_back(key);
    } else if (renews && rows.was_changed(key) && rows.owns(key)) {
      backups_->changed(slice.table, key, true);
    }
  }
  slice.seeks = seek(slice.table, due, out);
  if (rows.options().sabotage == Sabotage::freed_too_soon) free(slice);
}

// Of the old backups only those stay that were not renewed: of fixed rows of the node before.
void Restore::free(const Slice& slice) {
  const Rows& rows = tables_.rows(slice.table);
  const NodeId backed{(self().value + tables_.place().nodes - 1) % tables_.place().nodes};
  const bool keeps = backups_->on() && !rows.adapts();
  for (Key key{slice.begin}; key.value < slice.end; ++key.value) {
    if (keeps && rows.partition().owner(key) == backed) continue;
    from_.handover_state.backups->gone(slice.table, {key, 0});
  }
  for (const auto& generation : from_.handover_state.generations) {
    Rows& then = *generation->tables[slice.table.value];
    for (Key key{slice.begin}; !then.adapts() && key.value < slice.end; ++key.value) {
      const Key first = key;
      for (; key.value < slice.end && then.if_owned(key) && !rows.owns(key); ++key.value) {
        then.set_due(key, true);
      }
      if (key != first) then.release(first, key.value - first.value);
    }
  }
}

void Restore::begin_work() {
  begun_ = true;
  from_.handover_state.valid = number_;
  from_.handover_state.backups->begin(number_, backups_->take_early());
  backups_->set_backup_store(from_.handover_state.backups);
  undo_ = {};
  if (old_) std::exchange(old_, nullptr)->loose = {};
}

TableHandoverState Restore::give_back(std::unique_ptr<TableGeneration> own) {
  if (own && number_ != 0) {
    own->number = number_;
    own->before = whole() ? 0 : pasts_.front().number;
    own->undo = std::move(undo_);
    own->early_backups = backups_->take_early();
    from_.handover_state.generations.push_back(std::move(own));
  }
  return std::move(from_.handover_state);
}

}  // namespace hemiola
