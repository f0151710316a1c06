#include "hemiola/table/rotation/rotation.h"

#include <algorithm>

#include "hemiola/table/recovery/lost_rows.h"

namespace hemiola::table {

Rotation::Rotation(Context& context, NodeTable& table)
    : context_(context),
      table_(table),
      intents_(context.place),
      backups_(context, table),
      held_(context.place.workers_per_node) {
  for (const NodeId home : table.homes) locations_.push_back({.owner = home});
}

void Rotation::write_inventory(Writer& writer) const {
  for (const RotatedPartition& copy : table_.rotated->all) {
    writer.put(RotatedRecord{copy.retains, copy.version, copy.safe_version, copy.sent_to});
  }
}

bool Rotation::plan(std::span<const Bytes> inventories) {
  const size_t count = locations_.size();
  const auto has_all_records = [&](const Bytes& bytes) {
    return bytes.size() == count * sizeof(RotatedRecord);
  };
  if (!std::ranges::all_of(inventories, has_all_records)) return false;
  records_.resize(count);
  for (uint32_t number = 0; number < count; ++number) {
    for (const Bytes& inventory : inventories) {
      std::memcpy(&records_[number].emplace_back(),
                  inventory.data() + number * sizeof(RotatedRecord), sizeof(RotatedRecord));
    }
  }
  return true;
}

bool Rotation::hand_over(LostRows& lost_rows) {
  const bool any_partition_lost = std::ranges::any_of(records_, [](const auto& by_node) {
    return std::ranges::none_of(by_node, &RotatedRecord::has_copy);
  });
  if (any_partition_lost && !lost_rows.prepare()) return false;
  const std::lock_guard guard(table_.rotated->mutex);
  for (uint32_t number = 0; number < records_.size(); ++number) {
    recover(number, records_[number], any_partition_lost, lost_rows);
  }
  records_.clear();
  return true;
}

void Rotation::recover(uint32_t number, std::span<const RotatedRecord> by_node,
                       bool any_partition_lost, LostRows& lost_rows) {
  const auto preference = [&](const RotatedRecord& record) {
    const bool prefers_stale = table_.options.sabotage == Sabotage::stale_copy_wins;
    return std::pair(record.has_copy, prefers_stale ? ~record.version : record.version);
  };
  const auto newest = std::ranges::max_element(by_node, {}, preference);
  const NodeId holder{static_cast<uint32_t>(newest - by_node.begin())};
  const NodeId owner = newest->has_copy ? holder : table_.homes[number];
  uint64_t safe_version = 0, last_version = 0;
  for (const RotatedRecord& record : by_node) {
    safe_version = std::max(safe_version, record.safe_version);
    last_version = std::max({last_version, record.version, record.safe_version});
  }
  locations_[number] = {owner, last_version + 1};
  const NodeId self = context_.place.self;
  if (owner.value >= context_.place.nodes && table_.homes[number] == self)
    in_transit_.insert(number);
  if (owner != self) return;

  RotatedPartition& copy = partition(number);
  const uint64_t rows = table_.options.rows_in(Key{number});
  const bool receiver_has_failed =
      newest->sent_to != 0 && std::ranges::count(context_.identities, newest->sent_to) == 0;
  // If partitions are lost, a node and its backup node have both failed. They may have had a newer
  // version of this partition, of which no surviving node knows.
  const bool may_be_outdated = any_partition_lost && !copy.was_owned;
  if (!newest->has_copy) {
    reload(number, lost_rows);
  } else if (newest->version < safe_version || receiver_has_failed || may_be_outdated) {
    lost_rows.count(table_.id, {.maybe_stale = rows});
  } else if (!copy.was_owned) {
    lost_rows.count(table_.id, {.from_backups = rows});
  }
  PartitionBuffer values =
      copy.retained ? std::move(copy.retained) : initial_buffer(table_.options, number);
  if (!copy.working && values.use_count() == 1) copy.working = values;
  become_owner(number, last_version + 1, values->data());
}

void Rotation::reload(uint32_t number, LostRows& lost_rows) {
  RotatedPartition& copy = partition(number);
  copy.retained = initial_buffer(table_.options, number);
  RowSource* const source = lost_rows.source();
  const TableId model_table = context_.tables.model_table_of(table_.id);
  RowsRecovered rows;
  table_.options.each_in(Key{number}, copy.retained->data(), [&](Key key, std::span<float> row) {
    ++(source && source->fill(model_table, key, row) ? rows.from_checkpoint : rows.initial);
  });
  lost_rows.count(table_.id, rows);
}

void Rotation::start() {
  started_ = true;
  if (!context_.tables.recovers()) return;
  const std::lock_guard guard(table_.rotated->mutex);
  for (uint32_t number = 0; number < locations_.size(); ++number) {
    RotatedPartition& copy = partition(number);
    if (context_.tables.copies() == 1) {
      copy.retains = false;
      copy.retained.reset();
    }
    request_if_residue(number);
  }
}

bool Rotation::is_ready_for_workers() const {
  if (!started_ || !residues_.empty() || !in_transit_.empty()) return false;
  const size_t bytes = locations_.size() * table_.format.float_form().bytes();
  return bytes > table_.options.large_bytes || is_replicated();
}

bool Rotation::is_replicated() const {
  return !context_.tables.recovers() || (first_round_ > 0 && backups_.is_complete(first_round_));
}

// An owner's copy has changes since its last snapshot, so it counts as one version later.
void Rotation::end_generation() {
  const std::lock_guard guard(table_.rotated->mutex);
  for (RotatedPartition& copy : table_.rotated->all) {
    if (started_) copy.was_owned = copy.owned;
    if (!std::exchange(copy.owned, false)) continue;
    copy.was_owned = copy.retains = true;
    copy.retained = std::move(copy.working);
    ++copy.version;
  }
}

bool Rotation::handle(const ReceivedSection& section) {
  const std::lock_guard guard(table_.rotated->mutex);
  Reader reader(section.body);
  if (section.kind == Section::partition_request ||
      section.kind == Section::partition_reservation) {
    const auto request = reader.get<PartitionRequest>();
    if (!reader.finished() || request.partition >= locations_.size() ||
        request.origin.value >= context_.place.participants())
      return false;
    section.kind == Section::partition_request ? on_request(request) : on_reservation(request);
    return true;
  }
  const auto head = reader.get<PartitionHead>();
  const bool has_values =
      section.kind == Section::partition || section.kind == Section::partition_copy ||
      section.kind == Section::partition_backup || section.kind == Section::partition_quiet_backup;
  const auto* values = reinterpret_cast<const float*>(
      reader.skip(has_values ? table_.format.float_form().bytes() : 0));
  if (!reader.finished() || head.partition >= locations_.size()) return false;
  switch (section.kind) {
    case Section::partition:
      return on_partition(section.from, head, values);
    case Section::partition_copy:
      on_copy(head, values);
      return true;
    case Section::partition_arrived:
      on_arrived(section.from, head);
      return true;
    case Section::partition_backup:
    case Section::partition_quiet_backup:
      backups_.on_backup(section, head, values);
      return true;
    case Section::partition_safe:
      backups_.on_safe(head);
      return true;
    default:
      return false;
  }
}

bool Rotation::on_partition(NodeId from, const PartitionHead& head, const float* values) {
  const uint32_t number = head.partition;
  const bool is_grant = head.worker != kNoWorker;
  if (partition(number).owned) return false;
  if (is_grant && !reservations_.grant(head.worker, number)) return false;
  ++table_.relocations;
  for (const NodeId node : std::set{from, table_.homes[number]}) {
    // With backups the sender keeps its copy anyway, so it needs the notice only if it is leaving.
    const bool needs_notice = node == table_.homes[number] || context_.tables.copies() == 1 ||
                              node.value >= context_.place.nodes;
    if (needs_notice) context_.frames.open(node, Section::partition_arrived, table_.id).put(head);
  }
  if (!is_grant) overtaken_requests_.erase(number);
  if (is_grant && locations_[number].requested) overtaken_requests_.insert(number);
  become_owner(number, head.version, values);
  backups_.note_arrival(number);
  if (is_grant) serve_reserve_call(head.worker, from);
  return true;
}

void Rotation::request(uint32_t number, WorkerId reader) {
  if (reader == kNoWorker && std::exchange(locations_[number].requested, true)) return;
  if (reader == kNoWorker && !timed_request_) timed_request_ = {number, context_.now};
  context_.frames.open(table_.homes[number], Section::partition_request, table_.id)
      .put(PartitionRequest{number, context_.place.self, reader});
}

// Each node forwards to a node that became the owner after it, so a request eventually reaches the
// present owner.
void Rotation::forward(Section kind, const PartitionRequest& request) {
  const NodeId next = locations_[request.partition].owner;
  if (next != context_.place.self) context_.frames.open(next, kind, table_.id).put(request);
}

void Rotation::on_request(const PartitionRequest& request) {
  const RotatedPartition& copy = partition(request.partition);
  if (!copy.owned) {
    forward(Section::partition_request, request);
  } else if (request.worker != kNoWorker) {
    send_partition(context_, table_, request.origin, Section::partition_copy,
                   {copy.version, request.partition, request.worker}, copy.working->data());
  } else if (request.origin != context_.place.self) {
    transfer_partition(request.partition, request.origin);
  } else {
    // This node's own request has come back, because the partition has arrived in another way.
    overtaken_requests_.erase(request.partition);
    locations_[request.partition].requested = false;
  }
}

void Rotation::reserve(ReserveCall& call) {
  const std::lock_guard guard(table_.rotated->mutex);
  for (const PartitionRequest& next : reservations_.end_use(call.worker)) on_reservation(next);
  if (call.wanted.empty()) return;
  for (const uint32_t number : reservations_.choose(call.worker, call.wanted)) {
    const NodeId self = context_.place.self;
    const NodeId to = partition(number).owned ? self : table_.homes[number];
    context_.frames.open(to, Section::partition_reservation, table_.id)
        .put(PartitionRequest{number, self, call.worker});
  }
  reserve_calls_[call.worker] = &call;
  serve_reserve_call(call.worker, context_.place.self);
}

void Rotation::on_reservation(const PartitionRequest& reservation) {
  const uint32_t number = reservation.partition;
  if (reservations_.enqueue_if_held(reservation)) return;
  if (!partition(number).owned) {
    forward(Section::partition_reservation, reservation);
  } else if (reservation.origin != context_.place.self) {
    transfer_partition(number, reservation.origin, reservation.worker);
  } else if (reservations_.grant(reservation.worker, number)) {
    serve_reserve_call(reservation.worker, context_.place.self);
  }
}

void Rotation::serve_reserve_call(WorkerId worker, NodeId last_holder) {
  if (!reserve_calls_.contains(worker)) return;
  const auto number = reservations_.begin_use(worker);
  if (!number) return;
  ReserveCall& call = *reserve_calls_.extract(worker).mapped();
  call.granted = Key{*number};
  call.waited_for = last_holder;
}

void Rotation::transfer_partition(uint32_t number, NodeId to, WorkerId granted_to) {
  RotatedPartition& copy = partition(number);
  const float* const sent =
      send_partition(context_, table_, to, Section::partition, {++copy.version, number, granted_to},
                     copy.working->data());
  if (locations_[number].writers > 0) {
    copy.retained = copy.base = make_buffer(sent);
  } else {
    copy.retained = std::move(copy.working);
  }
  copy.owned = false;
  copy.retains = true;
  copy.sent_to = context_.tables.copies() == 1 ? context_.identities[to.value] : 0;
  locations_[number].owner = to;
  locations_[number].owner_version = copy.version;
  if (context_.place.leaves()) in_transit_.insert(number);
}

void Rotation::become_owner(uint32_t number, uint64_t version, const float* values) {
  RotatedPartition& copy = partition(number);
  const uint32_t length = table_.format.length();
  if (copy.retained.use_count() == 1) spare_ = std::move(copy.retained);
  copy.retained.reset();
  if (copy.base) {
    // Others may share the base, and refresh() overwrites it.
    const PartitionBuffer base =
        copy.base.use_count() == 1 ? copy.base : make_buffer(copy.base->data());
    if (table_.options.sabotage == Sabotage::write_back_lost)
      vec().copy(base->data(), copy.working->data(), length);
    const LatchGuard guard(*table_.latches, copy.working->data());
    vec().refresh(copy.working->data(), base->data(), values, length);
    copy.base.reset();
  } else if (!copy.working) {
    copy.working = make_buffer(values);
  }
  copy.owned = true;
  copy.retains = false;
  copy.version = version;
  copy.sent_to = 0;
  backups_.note_change(number);
  Location& location = locations_[number];
  location = {context_.place.self, version, overtaken_requests_.contains(number), location.writers};
  residues_.erase(number);
  if (!context_.place.leaves()) in_transit_.erase(number);
  if (timed_request_ && timed_request_->first == number) {
    intents_.record_round_trip(context_.now - std::exchange(timed_request_, std::nullopt)->second);
  }
  std::erase_if(waiting_[number], [&](const Waiting& waiting) {
    if (waiting.wants_copy) return false;
    hand_to_worker(*waiting.call, waiting.index);
    --waiting.call->missing;
    return true;
  });
}

void Rotation::on_copy(const PartitionHead& head, const float* values) {
  std::erase_if(waiting_[head.partition], [&](const Waiting& waiting) {
    if (!waiting.wants_copy || waiting.call->worker != head.worker) return false;
    Held& held = held_by(head.worker)[head.partition];
    held.buffers.push_back(make_buffer(values));
    held.has_private_copy = true;
    waiting.call->rows[waiting.index] = held.buffers.back()->data();
    --waiting.call->missing;
    return true;
  });
}

void Rotation::on_arrived(NodeId owner, const PartitionHead& head) {
  Location& location = locations_[head.partition];
  RotatedPartition& copy = partition(head.partition);
  if (head.version > location.owner_version) {
    location.owner = owner;
    location.owner_version = head.version;
  }
  // A leaving node may give a partition to a member with a residue instead of to its home.
  if (!context_.place.leaves() && owner.value < context_.place.nodes) {
    in_transit_.erase(head.partition);
  }
  if (copy.owned || copy.version > head.version) return;
  if (context_.place.leaves()) in_transit_.erase(head.partition);
  if (context_.tables.copies() > 1) return;
  copy.retains = false;
  if (copy.retained.use_count() == 1) spare_ = std::move(copy.retained);
  copy.retained.reset();
}

void Rotation::fetch(FetchCall& call) {
  const std::lock_guard guard(table_.rotated->mutex);
  call.rows.resize(call.keys.size());
  for (size_t i = 0; i < call.keys.size(); ++i) {
    const auto number = static_cast<uint32_t>(call.keys[i].value);
    const RotatedPartition& copy = partition(number);
    if (copy.owned) {
      hand_to_worker(call, i);
      continue;
    }
    // If this node may have a residue, it needs the partition itself, because a read-only copy
    // would lack those changes.
    const bool wants_copy =
        call.access == Access::read && !copy.base && !locations_[number].requested;
    const Held& held = held_by(call.worker)[number];
    if (wants_copy && held.has_private_copy) {
      call.rows[i] = held.buffers.back()->data();
      continue;
    }
    waiting_[number].push_back({&call, i, wants_copy});
    ++call.missing;
    call.waited_for = locations_[number].owner;
    request(number, wants_copy ? call.worker : kNoWorker);
  }
  call.fetched = call.missing;
}

void Rotation::hand_to_worker(FetchCall& call, size_t index) {
  const auto number = static_cast<uint32_t>(call.keys[index].value);
  const PartitionBuffer& buffer = partition(number).working;
  Held& held = held_by(call.worker)[number];
  if (held.buffers.empty() || held.buffers.back() != buffer) held.buffers.push_back(buffer);
  held.has_private_copy = false;
  call.rows[index] = buffer->data();
  if (call.access == Access::read) return;
  if (!std::exchange(held.writes, true)) ++locations_[number].writers;
  backups_.note_change(number);
}

void Rotation::intend(const TableCall& call, std::span<Intent> intents) {
  for (Intent& intent : intents) intents_.add(call.worker, std::move(intent));
  for (const Intent& intent : intents_.activate(call.worker, call.clock, context_.now)) {
    for (const Key key : intent.keys) {
      const auto number = static_cast<uint32_t>(key.value);
      if (!partition(number).owned) request(number, kNoWorker);
    }
  }
}

void Rotation::flush(const FlushCall& call, RowUses&) {
  const std::lock_guard guard(table_.rotated->mutex);
  for (const auto& [number, held] : std::exchange(held_by(call.worker), {})) {
    if (!held.writes) continue;
    --locations_[number].writers;
    partition(number).owned ? backups_.note_change(number) : request_if_residue(number);
  }
}

void Rotation::request_if_residue(uint32_t number) {
  RotatedPartition& copy = partition(number);
  if (!copy.base) return;
  if (!vec().equal(copy.working->data(), copy.base->data(), table_.format.length())) {
    if (!residues_.contains(number)) residues_[number] = ++last_residue_;
    request(number, kNoWorker);
  } else if (locations_[number].writers == 0) {
    copy.working.reset();
    copy.base.reset();
  }
}

bool Rotation::is_delivered(uint64_t flushed) const {
  return overtaken_requests_.empty() && std::ranges::none_of(residues_, [&](const auto& residue) {
           return residue.second <= flushed;
         });
}

TableService::Commit Rotation::begin_commit(bool) {
  return commits_.emplace_back(Commit{flushed(), backups_.reserve_round()});
}

void Rotation::poll() {
  const std::lock_guard guard(table_.rotated->mutex);
  // A leaving node fetches partitions only to add its residues, and then sends every partition that
  // it owns to its home.
  for (uint32_t number = 0; context_.place.leaves() && number < locations_.size(); ++number) {
    if (partition(number).owned) transfer_partition(number, table_.homes[number]);
  }
  if (first_round_ == 0 && in_transit_.empty() && context_.tables.recovers())
    first_round_ = begin_commit(true).round;
  for (; !commits_.empty() && is_delivered(commits_.front().flushed); commits_.pop_front()) {
    backups_.begin_round(commits_.front().round);
  }
  backups_.poll();
}

PartitionBuffer Rotation::make_buffer(const float* values) {
  PartitionBuffer buffer = spare_ && spare_->data() != values
                               ? std::exchange(spare_, nullptr)
                               : std::make_shared<Arena<float>>(table_.format.length());
  vec().copy(buffer->data(), values, table_.format.length());
  return buffer;
}

void Rotation::add_bookkeeping(TableStateMachine::Bookkeeping& sum) const {
  sum.retained_partitions +=
      static_cast<size_t>(std::ranges::count_if(table_.rotated->all, &RotatedPartition::retains));
}

}  // namespace hemiola::table
