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
#include "hemiola/report/standing.h"
#include "hemiola/train/epochs.h"

namespace hemiola {
namespace {

// While it trains such a block, a worker asks for the next one.
constexpr Duration kShortBlock = milliseconds(20);

class Worker {
 public:
  Worker(WorkerPort& port, NodeShare& share)
      : port_(port), share_(share), state_(make_state([this](size_t n) { after_step(n); })) {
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
    first_epoch_ = static_cast<uint32_t>(totals_.size() / 2);
    refuse_other_start();
    if (is_first() && share_.listener) {
      share_.listener->done_before(records());
    }
    state_->begin();
    // A barrier: nobody may take a step while others still count as at rest.
    if (share_.replicas) sum({});
    trained_from_ = port_.now();
    const size_t passes = 2 * size_t{share_.settings.epochs};
    for (size_t pass = totals_.size(); pass < passes && !reduce_.winds_up; ++pass) {
      epoch_ = static_cast<uint32_t>(pass / 2);
      if (pass % 2 == 0) {
        if (has_learnt()) break;
        if (fresh_ && is_best()) save(false);
        fresh_ = false;
        train();
      } else {
        evaluate();
      }
    }
    if (reduce_.winds_up && lacks_checkpoint()) checkpoint(*share_.checkpoints);
    report_totals();
    if (keeps_best()) {
      if (is_first() && share_.listener) share_.listener->kept(standing_of(records()).best);
    } else {
      save(true);
    }
    Finish finish;
    port_.call(finish);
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

  // `holds`: blocks that this worker was given and has not done. The answer is next_block().
  void ask_for_block(size_t holds) {
    next_.holds = static_cast<uint32_t>(holds);
    next_.done = take_secured();
    static_cast<Call&>(next_).done.store(0, std::memory_order_relaxed);
    port_.post(next_);
    asks_ = true;
  }

  std::optional<uint32_t> next_block() {
    if (!asks_) ask_for_block(0);
    const Instant start = port_.now();
    port_.wait(next_);
    asks_ = false;
    idle_ = idle_ + (port_.now() - start);
    reduce_.cut = reduce_.cut || next_.cut;
    return next_.block;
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

  // Ends the pass and adds up the `values` of all workers. Returns false if the job ends early and
  // the rest of the pass is dropped.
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

  void train() {
    epoch_loss_ = {};
    state_->begin_pass(epoch_);
    ask_for(2 * epoch_, share_.plan);
    const size_t ahead = state_->looks_ahead() ? 2 : share_.task.looks_ahead() ? 1 : 0;
    std::deque<uint32_t> hand;
    for (bool more = true;; hand.pop_front()) {
      while (more && hand.size() < 1 + ahead) {
        if (!asks_) ask_for_block(hand.size());
        const auto block = next_block();
        if (block) hand.push_back(*block);
        more = block.has_value();
      }
      if (hand.empty()) break;
      if (more && (state_->looks_ahead() || hurried_)) ask_for_block(hand.size());
      train(
          {hand[0], epoch_, hand.size() > 1 ? std::optional(hand[1]) : std::nullopt, hand.back()});
    }
    state_->end_pass();
    // So the model that is measured last is the one that is saved, whoever dies between.
    if (share_.settings.is_last(epoch_)) state_->gather();
    refuse_unlike_replicas();
    const auto [distance2, mean2] = state_->spread();
    if (close({distance2, mean2, 1})) refuse_divergence(share_, totals_, is_first());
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
    const Duration busy = (port_.now() - start) - (blocked() - waited);
    hurried_ = busy < kShortBlock && share_.tables.place().nodes > 1;
    if (loss.examples > 0) block_costs_.push_back(static_cast<double>(busy.ns) / loss.examples);
  }

  void evaluate(uint32_t part) {
    std::vector<double> sums(share_.task.metric_sums());
    share_.task.evaluate(part, state_->evaluation(), sums);
    done_.push_back({{part, std::move(sums)}, 0});
  }

  // The parts whose rows this node has; its workers take turns.
  void evaluate_here(const std::vector<bool>& pieces) {
    const Place& place = share_.tables.place();
    uint32_t turn = port_.worker().value - place.first_worker().value;
    for (uint32_t part = 0; part < share_.task.evaluation_parts(); ++part) {
      if (!pieces.at(share_.task.piece_for(part))) continue;
      if (turn == 0) evaluate(part);
      turn = turn == 0 ? place.workers_per_node - 1 : turn - 1;
    }
  }

  void evaluate() {
    ask_for(2 * epoch_ + 1, share_.evaluation_plan);
    const Instant start = port_.now();
    const Duration waited = blocked();
    const Duration idle = idle_;
    if (share_.settings.evaluates(epoch_) && state_->pieces()) {
      evaluate_here(*state_->pieces());
    } else if (share_.settings.evaluates(epoch_)) {
      for (auto part = next_block(); part; part = next_block()) {
        ask_for_block(1);
        evaluate(*part);
      }
    }
    evaluating_ = evaluating_ + (port_.now() - start) - (blocked() - waited) - (idle_ - idle);
    if (!close({})) return;
    fresh_ = true;
    if (is_first() && share_.listener) share_.listener->epoch(record_of(share_, totals_, epoch_));
    if (share_.checkpoints) checkpoint(*share_.checkpoints);
  }

  void checkpoint(Checkpoints& checkpoints) {
    const Checkpoints::Point point{
        .passes = totals_,
        .elapsed = trained_until(),
        .last = share_.settings.is_last(epoch_) || has_learnt() || reduce_.winds_up,
        .tables = share_.tables,
        .replicas = share_.replicas,
        .examples = share_.examples_per_epoch,
        .gather = [this] { state_->gather(); },
        .epochs = [this] { return records(); }};
    const Instant start = port_.now();
    const Duration idle = idle_;
    checkpoints.at(point, port_, [this](std::vector<double> v) { return sum(std::move(v)); });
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
    throw UserError("not all nodes resume from the same checkpoint: this one is at the end of " +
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
    throw UserError("after epoch " + std::to_string(epoch_ + 1) +
                    " the replicas of workers 0 and " + std::to_string(unlike->value) +
                    " differ, although this scheme keeps them equal: this is a defect of the "
                    "program or of a machine");
  }

  void after_step(size_t examples) {
    const uint64_t done = share_.examples_done.fetch_add(examples, std::memory_order_relaxed);
    if (!is_first() || !share_.listener || !share_.listener->wants_live()) return;
    LiveState live =
        live_state(share_, first_epoch_, epoch_, done + examples, since(trained_from_));
    if (epoch_loss_.examples > 0) live.loss = epoch_loss_.sum / epoch_loss_.examples;
    live.staleness = WorkerStats{state_->stats()}.total().staleness.mean();
    share_.listener->live(live);
  }

  // Under averages: time spent waiting for others at the ends of passes.
  Duration at_rest() const {
    return share_.replicas ? state_->waited() - state_->averaged() : Duration{};
  }

  void report_totals() {
    const double seconds = trained_until();
    const Place& place = share_.tables.place();
    WorkerTotals spent_here = spent();
    for (uint32_t t = 0; speaks() && t < spent_here.tables.tables.size(); ++t) {
      spent_here.tables.tables[t].moved_rows = share_.tables.moves(TableId{t}).moved;
    }
    spent_here.add_earlier(earlier());
    const NodeCounters node = speaks() && share_.counters ? share_.counters() : NodeCounters{};
    std::vector<double> own = {spent_here.time.compute,
                               spent_here.time.evaluate,
                               spent_here.time.idle,
                               spent_here.time.average,
                               static_cast<double>(node.bytes_sent),
                               static_cast<double>(node.messages),
                               node.cpu_seconds,
                               static_cast<double>(spent_here.gaps.held),
                               static_cast<double>(spent_here.gaps.passed_over)};
    const auto delays = spent_here.delays.pack();
    own.insert(own.end(), delays.begin(), delays.end());
    const size_t own_values = own.size();
    const StatsSum packing(share_.tables.size(), place.nodes, place.workers());
    const auto packed = packing.pack(spent_here.tables, port_.worker());
    own.insert(own.end(), packed.begin(), packed.end());
    const auto sums = sum(std::move(own));
    if (!is_first() || !share_.listener) return;
    RunTotals totals;
    const auto whole = static_cast<uint32_t>(totals_.size() / 2);
    totals.ended_early = whole < share_.settings.epochs && !has_learnt();
    for (uint32_t e = 0; e < whole; ++e) totals.samples += record_of(share_, totals_, e).samples;
    totals.view_changes = begin_.view_changes;
    totals.history = begin_.history;
    totals.time.compute = sums[0];
    totals.time.evaluate = sums[1];
    totals.time.idle = sums[2];
    totals.time.average = sums[3];
    totals.bytes_sent = static_cast<uint64_t>(sums[4]);
    totals.messages = static_cast<uint64_t>(sums[5]);
    totals.cpu_seconds = sums[6];
    totals.gaps = {static_cast<uint64_t>(sums[7]), static_cast<uint64_t>(sums[8])};
    totals.ns_per_example = typical_cost();
    totals.rounds = std::move(spent_here.rounds);
    totals.compress = state_->codec_note();
    totals.delays = DelayHistogram::unpack(
        std::span(sums).subspan(own_values - DelayHistogram::kPacked, DelayHistogram::kPacked));
    totals.tables = packing.unpack(std::span(sums).subspan(own_values));
    const TableStats job = totals.tables.total();
    totals.time.wait_rows = job.wait_rows.seconds();
    totals.time.wait_clock = job.wait_clock.seconds();
    share_.listener->finished(totals, seconds);
  }

  // A run that is ended in the middle of an epoch keeps what it has learnt, and does that epoch
  // again. Runs that are to be equal bit by bit begin it as it was, if a checkpoint has that.
  bool lacks_checkpoint() {
    if (!share_.checkpoints) return false;
    const bool fits = fresh_ || (share_.settings.fixed_blocks && !totals_.empty());
    const bool has = is_first() && fits && share_.checkpoints->has(trained_until());
    return sum({has ? 1.0 : 0.0})[0] == 0;
  }
  double trained_until() const { return totals_.empty() ? 0 : totals_.back().ended; }

  // Whether a run whose number of epochs is open ends here. The same for all workers.
  bool has_learnt() const { return share_.settings.open && standing_of(records()).learnt; }
  // The model of the last whole epoch is to be kept.
  bool is_best() const {
    return share_.settings.open && !totals_.empty() &&
           standing_of(records()).best == totals_.size() / 2;
  }
  // The best model is in the run's folder. It is not if a node died before it was saved, or if the
  // run was resumed in another folder.
  bool keeps_best() {
    if (!share_.settings.open || !share_.saver) return false;
    const bool here = is_first() && share_.saver->epoch_there() == standing_of(records()).best;
    return sum({here ? 1.0 : 0.0})[0] > 0;
  }

  // The first worker of each node saves. The others wait, so that nobody changes a row.
  // Before the end a disk that is full is no reason to end the run.
  void save(bool at_end) {
    if (!share_.saver) return;
    const auto epoch = static_cast<uint32_t>(totals_.size() / 2);
    ModelSaver& saver = *share_.saver;
    if (speaks() && share_.settings.open) saver.set_epoch(epoch);
    state_->hand_over();
    std::vector<double> sums;
    for (uint32_t s = 0; s < ModelSaver::kSteps; ++s) {
      sums = sum(speaks() ? saver.step(s, sums) : std::vector<double>(saver.length()));
    }
    if (!speaks()) return;
    try {
      saver.finish(sums);
    } catch (const UserError&) {
      if (at_end) throw;
    }
    if (!is_first() || !share_.listener || sums[0] > 0 || saver.bytes() == 0) return;
    if (share_.settings.open) share_.listener->kept(epoch);
    share_.listener->saved(saver.folder(), saver.bytes(), saver.elsewhere());
  }

  WorkerPort& port_;
  NodeShare& share_;
  std::unique_ptr<SharedState> state_;
  Begin begin_;
  NextBlock next_;
  bool asks_ = false;     // next_ is under way
  bool hurried_ = false;  // the last block was short
  Reduce reduce_;
  struct Done {
    BlockDone block;
    uint64_t point = 0;  // from SharedState::secure()
  };
  std::deque<Done> done_;  // not reported yet
  std::vector<PassTotals> totals_;

  uint32_t epoch_ = 0, first_epoch_ = 0;
  bool fresh_ = false;  // the state is that of the end of the last epoch
  LossSum epoch_loss_;
  Duration idle_, evaluating_;
  std::vector<double> block_costs_;  // nanoseconds per example, without waits
  Instant begun_, trained_from_;
};

}  // namespace

NodeShare::NodeShare(const Task& t, TableSet& set, const RunSettings& s, uint32_t planned_workers)
    : task(t), tables(set), settings(s), earlier(set.place().workers_per_node) {
  plan = std::make_shared<const BlockPlan>(task.plan(planned_workers));
  for (const BlockSpec& block : plan->blocks) examples_per_epoch += block.examples;
  BlockPlan parts;
  parts.blocks.assign(task.evaluation_parts(), BlockSpec{.examples = 1});
  evaluation_plan = std::make_shared<const BlockPlan>(std::move(parts));
}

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
  } catch (const std::bad_alloc&) {
    fail.text = "out of memory";
  } catch (const UserError& e) {  // every worker would throw the same
    fail.text = e.what();
    fail.alone = false;
  } catch (const std::exception& e) {
    fail.text = e.what();
  }
  try {
    port.call(fail);
  } catch (const std::exception&) {
    // The job has ended already.
  }
}

}  // namespace hemiola
