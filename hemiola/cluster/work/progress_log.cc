#include "hemiola/cluster/work/progress_log.h"

#include <span>
#include <utility>

namespace hemiola {

void ProgressLog::add(uint32_t pass, const BlockDone& done) {
  if (pass == pass_) done_.try_emplace(done.block, done.values);
}

void ProgressLog::merge(const ProgressLog& other) {
  history_.merge(other.history_);
  add(other.concluded_);
  if (other.pass_ < pass_) return;
  if (other.pass_ > pass_) {
    pass_ = other.pass_;
    last_ = other.last_;
    done_.clear();
  }
  done_.insert(other.done_.begin(), other.done_.end());
}

PassTotals ProgressLog::close(std::vector<double> reduced, double ended) {
  PassTotals totals{{}, std::move(reduced), ended};
  for (const auto& [block, values] : done_) {
    totals.blocks.resize(std::max(totals.blocks.size(), values.size()));
    for (size_t i = 0; i < values.size(); ++i) totals.blocks[i] += values[i];
  }
  close(pass_, totals);
  return totals;
}

void ProgressLog::close(uint32_t pass, const PassTotals& totals) {
  if (pass != pass_) return;
  ++pass_;
  last_ = totals;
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
  last_ = {};
}

void ProgressLog::encode(Writer& out) const {
  out.put(pass_).put(concluded_);
  put_fields(out, last_);
  out.put(static_cast<uint32_t>(done_.size()));
  for (const auto& [block, values] : done_) out.put(block).put_all(std::span(values));
  history_.encode(out);
}

ProgressLog ProgressLog::decode(Reader& in) {
  ProgressLog log;
  log.pass_ = in.get<uint32_t>();
  log.concluded_ = in.get<Concluded>();
  if (log.concluded_ > Concluded::complete) in.fail();
  get_fields(in, log.last_);
  std::vector<BlockDone> blocks;
  get_fields(in, blocks);
  for (BlockDone& done : blocks) {
    // Blocks must ascend on the wire, so that every log has exactly one encoding.
    if (!log.done_.empty() && done.block <= log.done_.rbegin()->first) in.fail();
    log.done_.emplace_hint(log.done_.end(), done.block, std::move(done.values));
  }
  log.history_ = History::decode(in);
  return log;
}

}  // namespace hemiola
