#include "hemiola/train/worker.h"

#include <algorithm>
#include <deque>
#include <exception>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/core/check.h"
#include "hemiola/core/random.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/report/early_stopping.h"
#include "hemiola/train/epochs.h"
#include "hemiola/train/worker_files.h"

namespace hemiola {
namespace {

// While it trains such a block, a worker asks for the next one.
constexpr Duration kShortBlock = milliseconds(20);
// A request costs the nodes 50 us, so a worker asks for so much work at once.
constexpr Duration kAtOnce = milliseconds(5);
// A run that is asked to end measures its model for at most so long.
constexpr Duration kLastMeasure = seconds(3);

class Worker {
 public:
  Worker(WorkerPort& port, NodeShare& share)
      : port_(port),
        share_(share),
        state_(make_state([this](size_t n) { after_step(n); })),
        files_(
            port, share, *state_, [this](auto v) { return sum(std::move(v)); }, totals_,
            begin_.history.rows, reduce_.winds_up) {
    next_.fixed = share.settings.fixed_blocks;
  }

  // The machine writes into an open call, so that must live until it is done.
  ~Worker() {
    try {
      if (asks_) port_.wait(next_);
    } catch (const std::exception&) {
    }
  }

  // Pass 2 e of the job trains epoch e, pass 2 e + 1 evaluates it.
  void run() {
    begun_ = port_.now();
    totals_ = std::move(ask(begin_).totals);
    first_pass_ = static_cast<uint32_t>(totals_.size());
    refuse_other_start();
    if (is_first() && share_.listener) {
      share_.listener->done_before(records());
    }
    examples_before_ = examples_in(begin_.blocks);
    if (share_.first_pass || !files_.was_concluded()) {
      learn();
      conclude();
    }
    Finish finish;
    port_.call(finish);
  }

  void learn() {
    state_->begin();
    // A barrier: nobody may take a step while others still count as at rest.
    if (share_.replicas) sum({});
    trained_from_ = port_.now();
    const size_t passes = 2 * size_t{share_.settings.epochs};
    while (totals_.size() < passes && !reduce_.winds_up) {
      epoch_ = static_cast<uint32_t>(totals_.size() / 2);
      if (totals_.size() % 2 == 1) {
        evaluate();
        continue;
      }
      if (has_learnt()) break;
      if (fresh_ && is_best()) files_.save_best();
      const bool begins = share_.first_pass == totals_.size() && begin_.blocks.empty();
      if (share_.settings.fixed_blocks && (fresh_ || begins)) files_.hold();
      fresh_ = false;
      epoch_loss_ = {};
      state_->begin_pass(epoch_);
      while (!train() && !reduce_.winds_up) checkpoint(false, true);
    }
  }

  void conclude() {
    files_.gather_finite_model();
    const bool early = totals_.size() / 2 < share_.settings.epochs && !has_learnt();
    // A death may have cost the checkpoint of the last epoch.
    if (early || (!fresh_ && !share_.first_pass)) files_.checkpoint_to_end();
    const uint32_t best = share_.settings.open ? early_stopping_of(records()).best : 0;
    const bool saves = !files_.has_model_of(best);
    // Rows may have been lost since the last measure.
    const bool stale = !fresh_ && begin_.history.rows.lost() > 0;
    report_totals(early, early || stale ? beyond(saves && share_.saver) : Beyond{});
    if (!saves && is_first() && share_.listener) share_.listener->kept(best);
    files_.conclude(saves, early ? Concluded::early : Concluded::whole);
  }

  // This worker's totals under the present membership. Waits for rows are in own.tables; moved rows
  // are counted per node.
  WorkerTotals spent() {
    WorkerTotals own;
    own.tables.tables = state_->stats();
    own.time.compute = std::max(0.0, since(begun_) - (idle_ + evaluating_ + blocked()).seconds());
    own.time.evaluate = evaluating_.seconds();
    own.time.average = state_->averaged().seconds();
    own.time.idle = (idle_ + state_->stalled() + at_rest()).seconds();
    own.delays = state_->delays();
    own.gaps = state_->gaps();
    own.rounds = state_->rounds();
    return own;
  }

  // Before the membership changes.
  void keep_spent() {
    WorkerTotals own = spent();
    own.add_earlier(earlier());
    earlier() = std::move(own);
  }

 private:
  bool is_first() const { return port_.worker().value == 0; }
  // The first worker of each node speaks for it.
  bool speaks() const { return port_.worker() == share_.tables.place().first_worker(); }
  WorkerTotals& earlier() {
    return share_.earlier[port_.worker().value - share_.tables.place().first_worker().value];
  }
  uint32_t workers() const { return share_.tables.place().workers(); }
  bool rotates() const { return share_.tables.rotated() && share_.tables.place().nodes > 1; }
  double since(Instant start) { return (port_.now() - start).seconds(); }

  // A call to the cluster machine; its time counts as idle.
  template <class C>
  C& ask(C& call) {
    const Instant start = port_.now();
    static_cast<Call&>(call).done.store(0, std::memory_order_relaxed);
    port_.call(call);
    idle_ = idle_ + (port_.now() - start);
    return call;
  }

  // Adds up the values of all workers.
  std::vector<double> sum(std::vector<double> values) {
    reduce_.values = std::move(values);
    ask(reduce_);
    ++reduce_.round;
    return std::move(reduce_.values);
  }

  void ask_for(uint32_t pass, const std::shared_ptr<const BlockPlan>& plan) {
    next_.pass = pass;
    next_.plan = plan;
    next_.seed = mix(share_.settings.seed, epoch_);
  }

  // `holds`: blocks that this worker was given and has not done. The answer is next_blocks().
  void ask_for_block(size_t holds, uint32_t most = 1) {
    next_.most = most;
    next_.holds = static_cast<uint32_t>(holds);
    next_.pauses = next_pauses_;
    next_.done = take_secured();
    static_cast<Call&>(next_).done.store(0, std::memory_order_relaxed);
    port_.post(next_);
    asks_ = true;
  }

  std::vector<uint32_t> next_blocks() {
    if (!asks_) ask_for_block(0);
    const Instant start = port_.now();
    port_.wait(next_);
    asks_ = false;
    idle_ = idle_ + (port_.now() - start);
    reduce_.cut = reduce_.cut || next_.cut;
    return std::move(next_.blocks);
  }

  // Blocks that are done and would survive the death of this node, so nobody has to repeat them.
  std::vector<BlockDone> take_secured() {
    std::vector<BlockDone> blocks;
    for (const uint64_t secured = state_->secured();
         !done_.empty() && done_.front().point <= secured; done_.pop_front()) {
      blocks.push_back(std::move(done_.front().block));
    }
    return blocks;
  }

  // Ends the pass and adds up the `values` of all workers. Returns false if the job ends early or
  // pauses, and the pass stays open.
  bool close(std::vector<double> values) {
    if (!done_.empty()) state_->secure(true);
    reduce_.closes = next_.pass;
    reduce_.done = take_secured();
    HEMIOLA_CHECK(done_.empty());
    sum(std::move(values));
    reduce_.cut = false;
    if (!std::exchange(reduce_.closes, std::nullopt)) return false;
    totals_.push_back(std::move(reduce_.totals));
    return true;
  }

  // False as for close().
  bool train() {
    const Instant start = port_.now();
    ask_for(2 * epoch_, share_.plan);
    const size_t ahead = rotates() ? 2 : share_.task.looks_ahead() ? 1 : 0;
    std::deque<uint32_t> hand;
    for (size_t got = 1;; hand.pop_front()) {
      while (got > 0 && hand.size() < 1 + ahead) {
        if (!asks_) ask_for_block(hand.size(), at_once_);
        const auto blocks = next_blocks();
        hand.insert(hand.end(), blocks.begin(), blocks.end());
        got = blocks.size();
      }
      if (hand.empty()) break;
      const bool runs_out = got > 0 && !asks_ && hand.size() <= 1 + ahead + got / 2;
      if (runs_out && (rotates() || hurried_)) ask_for_block(hand.size(), at_once_);
      train(
          {hand[0], epoch_, hand.size() > 1 ? std::optional(hand[1]) : std::nullopt, hand.back()});
      next_pauses_ = is_first() && share_.checkpoints &&
                     share_.checkpoints->is_overdue(begin_.elapsed.seconds() + since(trained_from_),
                                                    since(start));
    }
    next_pauses_ = false;
    state_->end_pass();
    // So the model that is measured last is the one that is saved, whoever dies between.
    if (share_.settings.is_last(epoch_)) state_->gather();
    refuse_unlike_replicas();
    const auto [distance2, mean2] = state_->spread();
    if (!close({distance2, mean2, 1})) return false;
    refuse_divergence(share_, totals_, is_first());
    return true;
  }

  void train(const Work& work) {
    const Instant start = port_.now();
    const Duration waited = blocked();
    const LossSum loss = share_.task.train(work, state_->training());
    const auto point = state_->secure(false);
    done_.push_back({{work.block, {loss.sum, static_cast<double>(loss.examples)}}, point});
    epoch_loss_.sum += loss.sum;
    epoch_loss_.examples += loss.examples;
    if (share_.was_read) share_.was_read(static_cast<uint64_t>(loss.examples));
    const Duration took = port_.now() - start, busy = took - (blocked() - waited);
    hurried_ = busy < kShortBlock && share_.tables.place().nodes > 1;
    const int64_t fit = hurried_ && loss.examples > 0 ? kAtOnce.ns / (took.ns + 1) : 1;
    at_once_ = static_cast<uint32_t>(std::clamp<int64_t>(fit, 1, 32));
    // Nodes that merge take their share of a short pass whole. The dealer gives an eighth.
    const bool short_pass = share_.plan->blocks.size() <= at_once_ / 2 * workers();
    if (short_pass && share_.replicas && share_.replicas->shared()) {
      at_once_ *= 8;
      hurried_ = false;  // it would take the blocks of nodes that have not asked yet
    }
    if (loss.examples > 0) block_costs_.push_back(static_cast<double>(busy.ns) / loss.examples);
  }

  void evaluate(uint32_t part) {
    std::vector<double> sums(share_.task.metric_sums());
    share_.task.evaluate(part, state_->evaluation(), sums);
    done_.push_back({{part, std::move(sums)}, 0});
  }

  std::vector<uint32_t> parts_here() {
    return parts_of(port_.worker(), share_, [this](auto v) { return sum(std::move(v)); });
  }

  // Measures the model as it stands, if it is saved and no epoch has done so.
  Beyond beyond(bool saves) {
    Begin stands;
    ask(stands);
    const double all = std::max<uint64_t>(share_.examples_per_epoch, 1);
    Beyond more{totals_.size() % 2 == 1 ? 1 : examples_in(stands.blocks) / all,
                stands.elapsed.seconds() - trained_until()};
    more.again = files_.goes_back() && more.share > 0;
    more.saved = saves && !(fresh_ && share_.settings.evaluates(epoch_));
    if (!more.saved) return more;
    const Instant until = port_.now() + kLastMeasure;
    std::vector<double> sums(share_.task.metric_sums());
    bool late = false;
    for (const uint32_t part : parts_here()) {
      late = port_.now() > until;
      if (late) break;
      std::vector<double> one(sums.size());
      share_.task.evaluate(part, state_->evaluation(), one);
      for (size_t i = 0; i < one.size(); ++i) sums[i] += one[i];
    }
    if (sum({late ? 1.0 : 0.0})[0] == 0) more.metrics = share_.task.metrics(sum(std::move(sums)));
    return more;
  }

  uint64_t examples_in(const std::vector<BlockDone>& blocks) const {
    if (totals_.size() % 2 == 1) return 0;
    uint64_t examples = 0;
    for (const BlockDone& b : blocks) examples += share_.plan->blocks.at(b.block).examples;
    return examples;
  }

  void evaluate() {
    ask_for(2 * epoch_ + 1, share_.evaluation_plan);
    const Instant start = port_.now();
    const Duration waited = blocked();
    const Duration idle = idle_;
    // Some parts may have been done under the last membership.
    if (share_.settings.evaluates(epoch_) && rotates() && totals_.size() > first_pass_) {
      for (const uint32_t part : parts_here()) evaluate(part);
    } else if (share_.settings.evaluates(epoch_)) {
      for (auto part = next_blocks(); !part.empty(); part = next_blocks()) {
        ask_for_block(1);
        evaluate(part[0]);
      }
    }
    evaluating_ = evaluating_ + (port_.now() - start) - (blocked() - waited) - (idle_ - idle);
    if (!close({})) return;
    fresh_ = true;
    if (is_first() && share_.listener) share_.listener->epoch(record_of(share_, totals_, epoch_));
    const bool last = share_.settings.is_last(epoch_) || has_learnt();
    if (last || !reduce_.winds_up) checkpoint(last, false);
  }

  void checkpoint(bool last, bool within) {
    const Instant start = port_.now();
    const Duration idle = idle_;
    files_.checkpoint(last, within);
    idle_ = idle + (port_.now() - start);
  }

  std::vector<EpochRecord> records() const { return records_of(share_, totals_); }

  // Nanoseconds per example: the median over this worker's blocks, which other load on the machine
  // hardly changes.
  double typical_cost() {
    if (block_costs_.empty()) return 0;
    const auto middle = block_costs_.begin() + static_cast<ptrdiff_t>(block_costs_.size() / 2);
    std::nth_element(block_costs_.begin(), middle, block_costs_.end());
    return *middle;
  }

  Duration blocked() const { return state_->stalled() + state_->waited(); }

  std::unique_ptr<SharedState> make_state(std::function<void(size_t)> after_step) {
    const StepCost& cost = share_.settings.cost;
    if (!share_.replicas) {
      return shared_tables(share_.tables, share_.task, port_, cost, std::move(after_step));
    }
    return shared_replicas(*share_.replicas, share_.tables, share_.task, port_, cost,
                           std::move(after_step));
  }

  // Processes that were started by hand each look for the newest checkpoint, and may find others.
  void refuse_other_start() const {
    if (!share_.first_pass || *share_.first_pass == totals_.size()) return;
    const auto epoch = [](size_t pass) { return "epoch " + std::to_string(pass / 2); };
    throw Error("not all nodes resume from the same checkpoint: this one is at the end of " +
                epoch(*share_.first_pass) + ", another at that of " + epoch(totals_.size()) +
                "; start all with --resume or all without, and let all see the same folder");
  }

  // Where replicas must be the same bits, an error would show in no other result.
  void refuse_unlike_replicas() {
    const auto own = state_->fingerprint();
    if (!own) return;
    std::vector<double> prints(workers());
    prints[port_.worker().value] = static_cast<double>(*own >> 11);
    const auto unlike = first_unlike(sum(std::move(prints)));
    if (!unlike) return;
    throw Error("after epoch " + std::to_string(epoch_ + 1) + " the replicas of workers 0 and " +
                std::to_string(unlike->value) +
                " differ, although this scheme keeps them equal: this is a defect of the "
                "program or of a machine");
  }

  void after_step(size_t examples) {
    const uint64_t done = share_.examples_done.fetch_add(examples, std::memory_order_relaxed);
    if (!is_first() || !share_.listener || !share_.listener->wants_live()) return;
    LiveState live = live_state(share_, first_pass_ / 2, epoch_, done + examples,
                                since(trained_from_), examples_before_);
    if (epoch_loss_.examples > 0) live.loss = epoch_loss_.sum / epoch_loss_.examples;
    live.staleness = WorkerStats{state_->stats()}.total().staleness.mean();
    share_.listener->live(live);
  }

  // Under averages: time spent waiting for others at the ends of passes.
  Duration at_rest() const {
    return share_.replicas ? state_->waited() - state_->averaged() : Duration{};
  }

  void report_totals(bool early, const Beyond& beyond) {
    const double seconds = trained_until();
    WorkerTotals spent_here = spent();
    for (uint32_t t = 0; speaks() && t < spent_here.tables.tables.size(); ++t) {
      spent_here.tables.tables[t].moved_rows = share_.tables.moves(TableId{t}).moved;
    }
    spent_here.add_earlier(earlier());
    const NodeCounters node = speaks() && share_.counters ? share_.counters() : NodeCounters{};
    RunTotals totals = totals_of_all(std::move(spent_here), node, share_.tables, port_.worker(),
                                     [this](auto v) { return sum(std::move(v)); });
    if (!is_first() || !share_.listener) return;
    totals.ended_early = early;
    totals.beyond = beyond;
    for (const EpochRecord& record : records()) totals.samples += record.samples;
    totals.membership_changes = begin_.membership_changes;
    totals.history = begin_.history;
    totals.ns_per_example = typical_cost();
    totals.compress = state_->codec_note();
    share_.listener->finished(totals, seconds);
  }

  double trained_until() const { return totals_.empty() ? 0 : totals_.back().ended; }

  // Whether a run whose number of epochs is open ends here. The same for all workers.
  bool has_learnt() const { return share_.settings.open && early_stopping_of(records()).learnt; }
  // The model of the last whole epoch is to be kept.
  bool is_best() const {
    return share_.settings.open && !totals_.empty() &&
           early_stopping_of(records()).best == totals_.size() / 2;
  }

  WorkerPort& port_;
  NodeShare& share_;
  std::unique_ptr<SharedState> state_;
  Begin begin_;
  NextBlock next_;
  bool asks_ = false;     // next_ is under way
  bool hurried_ = false;  // the last block was short
  uint32_t at_once_ = 1;  // blocks
  Reduce reduce_;
  struct Done {
    BlockDone block;
    uint64_t point = 0;  // from SharedState::secure()
  };
  std::deque<Done> done_;  // not reported yet
  std::vector<PassTotals> totals_;
  WorkerFiles files_;
  bool next_pauses_ = false;      // a checkpoint is overdue
  uint64_t examples_before_ = 0;  // of the first epoch, when this worker began

  uint32_t epoch_ = 0, first_pass_ = 0;
  bool fresh_ = false;  // the state is that of the end of the last epoch
  LossSum epoch_loss_;
  Duration idle_, evaluating_;
  std::vector<double> block_costs_;  // nanoseconds per example, without waits
  Instant begun_, trained_from_;
};

}  // namespace

std::optional<WorkerId> first_unlike(std::span<const double> prints) {
  const auto at =
      std::find_if(prints.begin(), prints.end(), [&](double p) { return p != prints[0]; });
  if (at == prints.end()) return std::nullopt;
  return WorkerId{static_cast<uint32_t>(at - prints.begin())};
}

void run_worker(WorkerPort& port, NodeShare& share) {
  Fail fail;
  fail.alone = true;
  try {
    Worker worker(port, share);
    try {
      worker.run();
    } catch (const JobEnded&) {
      worker.keep_spent();
    }
    return;
  } catch (const JobEnded&) {
    return;
  } catch (const Error& e) {  // every worker would throw the same
    fail.text = e.what();
    fail.alone = false;
  } catch (const std::exception& e) {
    fail.text = exception_text(e);
  }
  try {
    port.call(fail);
  } catch (const std::exception&) {
    // The job has ended already.
  }
}

}  // namespace hemiola
