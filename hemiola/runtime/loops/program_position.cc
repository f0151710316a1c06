#include "hemiola/runtime/loops/program_position.h"

#include <utility>

#include "hemiola/core/wire.h"
#include "hemiola/error.h"

namespace hemiola::runtime {
namespace {

std::string as_string(Writer out) {
  const Bytes bytes = std::move(out).take();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

void require_intact(const Reader& in) {
  if (in.finished()) return;
  throw Error("the program's state in the checkpoint is damaged; resume from an older checkpoint");
}

}  // namespace

ProgressLog ProgramPosition::log_for_checkpoint(const ProgressLog& now) const {
  ProgressLog log(now.pass(), now.last_pass_ended(), now.totals(), {});
  for (const auto& [loop, restart] : now.restart_points()) log.add(restart);
  for (const RestartPoint& restart : unsent_restart_points) log.add(restart);
  return log;
}

uint64_t ProgramPosition::unsent_state_bytes() const {
  uint64_t bytes = 0;
  for (const RestartPoint& point : unsent_restart_points) bytes += point.state.size();
  return bytes;
}

void ProgramPosition::record_steps(uint64_t examples, uint64_t with_loss, double loss) {
  EpochRecord& record = records.back();
  const bool had_loss = record.samples > samples_without_loss;
  record.samples += examples;
  samples_without_loss += examples - with_loss;
  if (with_loss == 0) {
    if (!had_loss && loss != 0) record.loss = loss;
    return;
  }
  // The running mean must not start from a loss that is not finite.
  if (!had_loss) record.loss = loss;
  const auto all_with_loss = static_cast<double>(record.samples - samples_without_loss);
  record.loss += static_cast<double>(with_loss) / all_with_loss * (loss - record.loss);
}

std::string encode_loop_state(const LoopState& state) {
  Writer out;
  out.put(state.iteration).put(state.count).put(state.left).put(state.counters);
  out.put(static_cast<uint32_t>(state.variables.size()));
  for (const auto& [name, bytes] : state.variables) out.put_text(name).put_text(bytes);
  out.put_text(state.records_of_outer_loop).put(state.samples_without_loss);
  return as_string(std::move(out));
}

LoopState decode_loop_state(const std::string& bytes) {
  Reader in(std::as_bytes(std::span(bytes)));
  LoopState state{in.get<uint32_t>(), in.get<uint32_t>(), in.get<bool>(),
                  in.get<ProgramCounters>()};
  for (auto left = in.get<uint32_t>(); left > 0 && in.ok(); --left) {
    const std::string name = in.get_text();
    state.variables[name] = in.get_text();
  }
  state.records_of_outer_loop = in.get_text();
  if (in.left() > 0) state.samples_without_loss = in.get<uint64_t>();  // older checkpoints lack it
  require_intact(in);
  return state;
}

std::string encode_records(std::span<const EpochRecord> records) {
  if (records.empty()) return {};
  Writer out;
  for (const EpochRecord& record : records) {
    out.put(record.epoch).put(record.seconds).put(record.elapsed).put(record.loss);
    out.put(record.samples).put(record.spread.has_value()).put(record.spread.value_or(0));
    out.put(static_cast<uint32_t>(record.metrics.size()));
    for (const Metric& metric : record.metrics) out.put_text(metric.name).put(metric.value);
  }
  return as_string(std::move(out));
}

std::vector<EpochRecord> decode_records(const std::string& bytes) {
  Reader in(std::as_bytes(std::span(bytes)));
  std::vector<EpochRecord> records;
  while (in.left() > 0) {
    EpochRecord& record = records.emplace_back();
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
  }
  require_intact(in);
  return records;
}

std::vector<EpochRecord> records_in(const ProgressLog& log) {
  std::string all;
  for (const auto& [loop, point] : log.restart_points()) all += point.records;
  return decode_records(all);
}

}  // namespace hemiola::runtime
