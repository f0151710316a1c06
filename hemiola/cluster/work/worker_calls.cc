#include "hemiola/cluster/work/worker_calls.h"

#include <algorithm>
#include <utility>

#include "hemiola/cluster/work/block_scheduler.h"
#include "hemiola/core/backup_ranks.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {

void WorkerCalls::resume_from(ProgressLog log) {
  resumed_log_ = std::move(log);
  if (!membership_.begun) log_ = resumed_log_;
}

void WorkerCalls::on_membership_changed() {
  // If the first leader failed before the job counted as begun, any work so far is discarded.
  if (!membership_.begun) {
    log_ = resumed_log_;
    unfinished_blocks_.clear();
  }
  backup_ranks_ = backup_ranks(membership_.members);
  pending_.clear();
  fixed_shares_.clear();
  paused_pass_.reset();
  block_reports_ = 0;
}

std::optional<uint32_t> WorkerCalls::awaited_sum() const {
  std::optional<uint32_t> round;
  uint32_t waiting = 0;
  for (ClusterCall* pending : pending_) {
    if (pending->op != ClusterOp::reduce) continue;
    round = static_cast<const Reduce*>(pending)->round;
    ++waiting;
  }
  return waiting == options_.workers ? round : std::nullopt;
}

void WorkerCalls::start_work(const ProgressLog& log) {
  unfinished_blocks_.clear();
  log_at_start_ = log;
  // The log is merged, not replaced, because nodes that started earlier may already have reported
  // finished blocks.
  log_.merge(log);
}

void WorkerCalls::discard_log() {
  unfinished_blocks_.clear();
  log_ = {};
}

void WorkerCalls::on_job_over(bool ok, Outbox& out) {
  for (ClusterCall* pending : pending_) {
    if (ok && pending->op == ClusterOp::finish) out.complete(*pending);
  }
  pending_.clear();
}

// The leader's backup node is informed too, so that no block is repeated if the leader fails, even
// with its whole machine.
void WorkerCalls::report_done(uint32_t pass, std::vector<BlockDone>& done, bool to_backup,
                              Outbox& out) {
  if (done.empty()) return;
  const BlocksDone message{pass, std::exchange(done, {})};
  const Bytes body = encode(message);
  ++block_reports_;
  std::set<uint32_t> ranks{0, backup_ranks_[0]};
  if (to_backup) ranks.insert(backup_ranks_[membership_.rank_of(options_.self).value()]);
  for (const uint32_t rank : ranks)
    out.send(membership_.members[rank].node, Kind::blocks_done, body);
  for (const BlockDone& block : message.blocks) {
    log_.add(pass, block);
    unfinished_blocks_.erase(block.block);
  }
}

void WorkerCalls::request_blocks(NextBlock& call, Outbox& out) {
  HEMIOLA_CHECK(call.plan);
  call.blocks.clear();
  call.blocks_withheld = false;
  report_done(call.pass, call.done, call.reports_to_backup, out);
  if (plan_ != call.plan) {
    plan_ = call.plan;
    plan_hash_ = hash_of(*plan_);
  }
  pending_.push_back(&call);
  const auto blocks = static_cast<uint32_t>(plan_->blocks.size());
  const WantBlock want{call.worker, call.pass,       call.seed,       blocks,
                       plan_hash_,  call.unfinished, call.max_blocks, call.may_stop};
  out.send(leader(), Kind::want_block, encode(want));
}

void WorkerCalls::take_fixed_block(NextBlock& call, bool job_is_stopping, Outbox& out) {
  HEMIOLA_CHECK(call.plan);
  call.blocks.clear();
  call.blocks_withheld = false;
  report_done(call.pass, call.done, call.reports_to_backup, out);
  const auto blocks = static_cast<uint32_t>(call.plan->blocks.size());
  const auto [found, is_first] = fixed_shares_.try_emplace(call.worker);
  FixedShare& share = found->second;
  if (is_first || share.pass != call.pass) {
    share = {call.pass, 0,
             fixed_share(blocks, call.seed, call.pass, call.worker, membership_.workers(),
                         call.plan->in_order, log_at_start_)};
  }
  if (share.next < share.blocks.size()) {
    call.blocks_withheld = (job_is_stopping && call.may_stop) || paused_pass_ == call.pass;
    if (!call.blocks_withheld) call.blocks = {share.blocks[share.next++]};
    unfinished_blocks_.insert(call.blocks.begin(), call.blocks.end());
  }
  out.complete(call);
}

void WorkerCalls::pause_fixed_blocks(uint32_t pass, Outbox& out) {
  if (std::exchange(paused_pass_, pass) == pass) return;
  const Bytes body = encode(GiveBlock{kNoWorker, pass, {}, true});
  for (const Member& member : membership_.members) {
    if (member.node != options_.self) out.send(member.node, Kind::give_block, body);
  }
}

ReducePart WorkerCalls::reduce(Reduce& call, Outbox& out) {
  if (call.closes) report_done(*call.closes, call.done, false, out);
  pending_.push_back(&call);
  ReducePart part{call.worker, call.round, call.closes, call.values, call.blocks_withheld};
  part.block_reports = std::exchange(block_reports_, 0);
  return part;
}

void WorkerCalls::finish(ClusterCall& call, Outbox& out) {
  pending_.push_back(&call);
  out.send(leader(), Kind::finished, encode(Finished{call.worker}));
}

void WorkerCalls::on_blocks_done(const BlocksDone& done) {
  for (const BlockDone& block : done.blocks) log_.add(done.pass, block);
}

void WorkerCalls::on_give_block(const GiveBlock& give, Outbox& out) {
  if (give.worker == kNoWorker) paused_pass_ = give.pass;
  const auto request = std::ranges::find_if(pending_, [&](ClusterCall* pending) {
    return pending->op == ClusterOp::next_block && pending->worker == give.worker;
  });
  if (request == pending_.end()) return;
  auto& call = static_cast<NextBlock&>(**request);
  call.blocks = give.blocks;
  call.blocks_withheld = give.blocks_withheld;
  unfinished_blocks_.insert(give.blocks.begin(), give.blocks.end());
  pending_.erase(request);
  out.complete(call);
}

void WorkerCalls::on_reduce_sum(const ReduceSum& sum, Outbox& out) {
  if (sum.closes) log_.close(*sum.closes, sum.totals);
  std::erase_if(pending_, [&](ClusterCall* pending) {
    if (pending->op != ClusterOp::reduce) return false;
    auto& call = static_cast<Reduce&>(*pending);
    if (call.round != sum.round) return false;
    call.values = sum.totals.reduced;
    call.totals = sum.totals;
    if (call.closes) paused_pass_.reset();
    call.closes = sum.closes;
    call.shutting_down = sum.shutting_down;
    out.complete(call);
    return true;
  });
}

}  // namespace hemiola
