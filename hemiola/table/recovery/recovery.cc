#include "hemiola/table/recovery/recovery.h"

#include <algorithm>

namespace hemiola::table {

Recovery::Recovery(Context& context, std::span<const std::unique_ptr<TableService>> services,
                   RowSource* lost_rows)
    : context_(context),
      services_(services),
      lost_rows_(context, lost_rows),
      inventories_(services.size(), std::vector<Bytes>(context.place.participants())),
      inventories_missing_(context.place.participants()),
      nodes_handing_over_(context.place.participants()) {
  context.identities.assign(context.place.participants(), 0);
}

void Recovery::begin() {
  Writer writer;
  writer.put(InventoryHead{context_.tables.identity(), lost_rows_.newest_source()});
  for (const auto& service : services_) {
    Writer of_table;
    service->write_inventory(of_table);
    writer.put_all(std::move(of_table).take().span());
  }
  const Bytes inventory = std::move(writer).take();
  for (NodeId node{0}; node.value < context_.place.participants(); ++node.value) {
    Writer& section = context_.frames.open(node, Section::inventory, {}, inventory.size());
    std::memcpy(section.skip(inventory.size()), inventory.data(), inventory.size());
  }
}

bool Recovery::handle(ReceivedSection section) {
  if (section.kind == Section::inventory) return handle_inventory(section);
  if (section.kind == Section::handed_over) {
    nodes_handing_over_ -= nodes_handing_over_ > 0 ? 1 : 0;
  } else {
    (section.kind == Section::handover ? handovers_ : early_).push_back(std::move(section));
  }
  return true;
}

bool Recovery::handle_inventory(const ReceivedSection& section) {
  Reader reader(section.body);
  const auto head = reader.get<InventoryHead>();
  if (head.identity == 0 || context_.identities[section.from.value] != 0) return false;
  for (std::vector<Bytes>& of_table : inventories_) {
    const auto size = reader.get<uint32_t>();
    const size_t at = section.body.size() - reader.left();
    reader.skip(size);
    if (!reader.ok()) return false;
    of_table[section.from.value] = section.body.slice(at, size);
  }
  context_.identities[section.from.value] = head.identity;
  newest_source_ = std::max(newest_source_, static_cast<uint32_t>(head.newest_source));
  --inventories_missing_;
  return reader.finished();
}

bool Recovery::make_plans() {
  lost_rows_.choose_source(newest_source_);
  for (size_t table = 0; table < services_.size(); ++table) {
    if (!services_[table]->plan(inventories_[table])) return false;
  }
  inventories_.clear();
  return true;
}

bool Recovery::proceed() {
  if (inventories_missing_ > 0) return false;
  if (!planned_ && !make_plans()) {
    context_.out->log(Level::error,
                      "the tables cannot recover, because an inventory is unreadable");
    // Wait indefinitely. The cluster ends a pause that takes too long.
    inventories_missing_ = 1;
    return false;
  }
  planned_ = true;
  for (; !handovers_.empty(); handovers_.pop_front()) {
    if (services_[handovers_.front().table.value]->handle(handovers_.front())) continue;
    context_.out->log(Level::error, "dropped an unreadable partition");
  }
  while (services_done_ < services_.size()) {
    if (!services_[services_done_]->hand_over(lost_rows_)) return false;
    if (++services_done_ < services_.size()) continue;
    lost_rows_.finish();
    for (NodeId node{0}; node.value < context_.place.participants(); ++node.value) {
      context_.frames.open(node, Section::handed_over);
    }
  }
  if (nodes_handing_over_ > 0) return false;
  for (const auto& service : services_) service->start();
  auto& received = context_.frames.received();
  received.insert(received.begin(), early_.begin(), early_.end());
  return true;
}

}  // namespace hemiola::table
