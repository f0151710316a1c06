#include "hemiola/runtime/position/position.h"

#include <span>
#include <utility>

#include "hemiola/core/wire.h"
#include "hemiola/error.h"

namespace hemiola::runtime {
namespace {

void put_variables(Writer& out, const SavedVariables& variables) {
  out.put(static_cast<uint32_t>(variables.size()));
  for (const auto& [name, bytes] : variables) out.put_text(name).put_text(*bytes);
}

SavedVariables get_variables(Reader& in) {
  SavedVariables variables;
  for (auto left = in.get<uint32_t>(); left > 0 && in.ok(); --left) {
    auto& bytes = variables[in.get_text()];
    bytes = std::make_shared<const std::string>(in.get_text());
  }
  return variables;
}

void put_results(Writer& out, const KeptResults& results) {
  for (const auto& [name, all] : results) {
    for (const auto& values : all) out.put(true).put_text(name).put_all(std::span(*values));
  }
  out.put(false);
}

KeptResults get_results(Reader& in) {
  KeptResults results;
  while (in.get<bool>() && in.ok()) {
    auto& all = results[in.get_text()];
    all.push_back(std::make_shared<const std::vector<double>>(in.get_all<double>()));
  }
  return results;
}

void put_record(Writer& out, const EpochRecord& record) {
  out.put(record.epoch).put(record.seconds).put(record.elapsed).put(record.loss);
  out.put(record.samples).put(record.spread.has_value()).put(record.spread.value_or(0));
  out.put(static_cast<uint32_t>(record.metrics.size()));
  for (const Metric& metric : record.metrics) out.put_text(metric.name).put(metric.value);
}

EpochRecord get_record(Reader& in) {
  EpochRecord record;
  record.epoch = in.get<uint32_t>();
  record.seconds = in.get<double>();
  record.elapsed = in.get<double>();
  record.loss = in.get<double>();
  record.samples = in.get<uint64_t>();
  const bool has_spread = in.get<bool>();
  if (const auto spread = in.get<double>(); has_spread) record.spread = spread;
  for (auto left = in.get<uint32_t>(); left > 0 && in.ok(); --left) {
    record.metrics.push_back({in.get_text(), in.get<double>()});
  }
  return record;
}

}  // namespace

Bytes encode_position(const Position& position) {
  Writer out;
  out.put(position.epoch.has_value());
  if (const auto& epoch = position.epoch) {
    put_variables(out.put(epoch->index).put(epoch->count).put(epoch->has_ended), epoch->variables);
  }
  out.put(position.loop.has_value());
  if (const auto& loop = position.loop) {
    out.put_text(loop->name).put_text(loop->arguments).put(loop->step).put(loop->count);
    out.put(loop->examples).put(loop->evaluates).put_all(std::span(loop->result));
    put_variables(out, loop->variables);
  }
  put_results(out, position.before_epochs);
  put_results(out, position.in_epoch);
  for (const EpochRecord& record : position.records) put_record(out, record);
  if (position.pending) put_record(out, *position.pending);  // its number is 0
  return std::move(out).take();
}

Position decode_position(const Bytes& bytes) {
  Reader in(bytes);
  Position position;
  if (in.get<bool>()) {
    position.epoch = {in.get<uint32_t>(), in.get<uint32_t>(), in.get<bool>(), get_variables(in)};
  }
  if (in.get<bool>()) {
    position.loop = {in.get_text(),      in.get_text(),  in.get<uint32_t>(),   in.get<uint32_t>(),
                     in.get<uint64_t>(), in.get<bool>(), in.get_all<double>(), get_variables(in)};
  }
  position.before_epochs = get_results(in);
  position.in_epoch = get_results(in);
  while (in.ok() && in.left() > 0) position.records.push_back(get_record(in));
  if (!position.records.empty() && position.records.back().epoch == 0) {
    position.pending = std::move(position.records.back());
    position.records.pop_back();
  }
  const bool lacks_record = position.is_in_epoch() && position.records.empty();
  if (in.finished() && (position.epoch || position.loop) && !lacks_record) return position;
  throw Error("the program's state in the checkpoint is damaged; resume from an older checkpoint");
}

}  // namespace hemiola::runtime
