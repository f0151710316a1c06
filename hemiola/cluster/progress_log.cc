#include "hemiola/cluster/progress_log.h"

#include <span>
#include <utility>

namespace hemiola {
namespace {

void encode_point(Writer& out, const RestartPoint& point) {
  out.put(point.loop).put(point.pass).put_text(point.state).put_text(point.records);
}

// The totals without their restart points.
void encode_sums(Writer& out, const PassTotals& totals) {
  out.put_all(std::span(totals.blocks)).put_all(std::span(totals.reduced)).put(totals.ended);
}

PassTotals decode_sums(Reader& in) {
  PassTotals totals;
  totals.blocks = in.get_all<double>();
  totals.reduced = in.get_all<double>();
  totals.ended = in.get<double>();
  return totals;
}

// Keys must ascend on the wire, so that every log has exactly one encoding.
template <class Value>
void append_decoded(std::map<uint32_t, Value>& map, uint32_t key, Value value, Reader& in) {
  if (!map.empty() && key <= map.rbegin()->first) in.fail();
  map.emplace_hint(map.end(), key, std::move(value));
}

}  // namespace

ProgressLog::ProgressLog(uint32_t pass, double last_pass_ended,
                         std::map<uint32_t, PassTotals> totals,
                         const std::vector<RestartPoint>& restart_points)
    : pass_(pass),
      last_pass_ended_(last_pass_ended),
      ends_at_checkpoint_(true),
      totals_(std::move(totals)) {
  for (const RestartPoint& point : restart_points) restart_points_[point.loop] = point;
}

const PassTotals* ProgressLog::totals(uint32_t pass) const {
  const auto found = totals_.find(pass);
  return found == totals_.end() ? nullptr : &found->second;
}

void ProgressLog::add(uint32_t pass, const BlockDone& done) {
  if (pass == pass_) done_.try_emplace(done.block, done.values);
}

void ProgressLog::add(const RestartPoint& point) {
  const auto [found, is_first] = restart_points_.try_emplace(point.loop, point);
  if (is_first) return;
  RestartPoint& stored = found->second;
  if (stored.pass < point.pass) {
    totals_.erase(totals_.lower_bound(stored.pass), totals_.lower_bound(point.pass));
  }
  auto inner = restart_points_.lower_bound(RestartPoint::kFirstInnerLoop);
  while (point.loop < RestartPoint::kFirstInnerLoop && inner != restart_points_.end()) {
    const bool is_past = stored.pass <= inner->second.pass && inner->second.pass < point.pass;
    inner = is_past ? restart_points_.erase(inner) : std::next(inner);
  }
  stored.pass = point.pass;
  stored.state = point.state;
  stored.records += point.records;
}

void ProgressLog::merge(const ProgressLog& other) {
  history_.merge(other.history_);
  add(other.concluded_);
  if (other.pass_ < pass_) return;
  if (other.pass_ == pass_) return done_.insert(other.done_.begin(), other.done_.end());
  pass_ = other.pass_;
  last_pass_ended_ = other.last_pass_ended_;
  ends_at_checkpoint_ = other.ends_at_checkpoint_;
  totals_ = other.totals_;
  restart_points_ = other.restart_points_;
  done_ = other.done_;
}

PassTotals ProgressLog::close(std::vector<double> reduced, double ended,
                              std::vector<RestartPoint> restart_points) {
  PassTotals totals{{}, std::move(reduced), ended, std::move(restart_points)};
  for (const auto& [block, values] : done_) {
    totals.blocks.resize(std::max(totals.blocks.size(), values.size()));
    for (size_t i = 0; i < values.size(); ++i) totals.blocks[i] += values[i];
  }
  close(pass_, totals);
  return totals;
}

void ProgressLog::close(uint32_t pass, const PassTotals& totals) {
  if (pass != pass_) return;
  for (const RestartPoint& point : totals.restart_points) add(point);
  totals_[pass_++] = {totals.blocks, totals.reduced, totals.ended, {}};
  last_pass_ended_ = totals.ended;
  ends_at_checkpoint_ = false;
  done_.clear();
}

ProgressLog ProgressLog::only_current_pass() const {
  ProgressLog log;
  log.pass_ = pass_;
  log.done_ = done_;
  return log;
}

void ProgressLog::forget_done_blocks() {
  done_.clear();
  history_.resumed_at = {};
}

void ProgressLog::start_over() {
  forget_done_blocks();
  pass_ = 0;
  last_pass_ended_ = 0;
  ends_at_checkpoint_ = false;
  totals_.clear();
  restart_points_.clear();
}

void ProgressLog::encode(Writer& out) const {
  out.put(pass_).put(last_pass_ended_).put(ends_at_checkpoint_).put(concluded_);
  out.put(static_cast<uint32_t>(totals_.size()));
  for (const auto& [pass, totals] : totals_) encode_sums(out.put(pass), totals);
  out.put(static_cast<uint32_t>(restart_points_.size()));
  for (const auto& [loop, point] : restart_points_) encode_point(out, point);
  out.put(static_cast<uint32_t>(done_.size()));
  for (const auto& [block, values] : done_) out.put(block).put_all(std::span(values));
  history_.encode(out);
}

ProgressLog ProgressLog::decode(Reader& in) {
  ProgressLog log;
  log.pass_ = in.get<uint32_t>();
  log.last_pass_ended_ = in.get<double>();
  log.ends_at_checkpoint_ = in.get<bool>();
  log.concluded_ = in.get<Concluded>();
  if (log.concluded_ > Concluded::complete) in.fail();
  const auto count = in.get<uint32_t>();
  for (uint32_t i = 0; i < count && in.ok(); ++i) {
    const auto pass = in.get<uint32_t>();
    if (pass >= log.pass_) in.fail();
    append_decoded(log.totals_, pass, decode_sums(in), in);
  }
  for (RestartPoint& point : decode_restart_points(in)) {
    const uint32_t loop = point.loop;
    append_decoded(log.restart_points_, loop, std::move(point), in);
  }
  for (BlockDone& done : decode_blocks(in)) {
    append_decoded(log.done_, done.block, std::move(done.values), in);
  }
  log.history_ = History::decode(in);
  return log;
}

void encode(Writer& out, const std::vector<BlockDone>& blocks) {
  out.put(static_cast<uint32_t>(blocks.size()));
  for (const BlockDone& b : blocks) out.put(b.block).put_all(std::span(b.values));
}

std::vector<BlockDone> decode_blocks(Reader& in) {
  std::vector<BlockDone> blocks;
  const auto count = in.get<uint32_t>();
  for (uint32_t i = 0; i < count && in.ok(); ++i) {
    const auto block = in.get<uint32_t>();
    blocks.push_back({block, in.get_all<double>()});
  }
  return blocks;
}

void encode(Writer& out, const std::vector<RestartPoint>& points) {
  out.put(static_cast<uint32_t>(points.size()));
  for (const RestartPoint& point : points) encode_point(out, point);
}

std::vector<RestartPoint> decode_restart_points(Reader& in) {
  std::vector<RestartPoint> points;
  const auto count = in.get<uint32_t>();
  for (uint32_t i = 0; i < count && in.ok(); ++i) {
    RestartPoint& point = points.emplace_back();
    point.loop = in.get<uint32_t>();
    point.pass = in.get<uint32_t>();
    point.state = in.get_text();
    point.records = in.get_text();
  }
  return points;
}

void encode(Writer& out, const PassTotals& totals) {
  encode_sums(out, totals);
  encode(out, totals.restart_points);
}

PassTotals decode_totals(Reader& in) {
  PassTotals totals = decode_sums(in);
  totals.restart_points = decode_restart_points(in);
  return totals;
}

}  // namespace hemiola
