// Run: one worker's handle on a distributed training job. All workers run the same program. They
// may differ in speed, fail, and join at any time:
//
//   Run run = hemiola::join({.scheme = "ssp(3)"});
//   Table items = run.table("items", {.rows = 1000, .dim = 64, .init = normal(0.1)});
//   for (int epoch : run.epochs(10)) {
//     for (Examples block : run.blocks(examples, 10'000)) {
//       Pulled rows = items.pull(keys_of(block));
//       items.push(keys_of(block), gradient(rows));
//       run.add(loss(rows));  // summed over all blocks into totals()[0]
//       run.step();
//     }
//     run.log({{"loss", run.totals()[0] / examples}});
//   }
//   run.finish();
//
// At the *copying level*, Table::pull() returns copies of rows and push() sends updates, and
// neither is ever aborted. At the *zero-copy level*, for_each_block() gives pointers into the
// engine's memory, but a membership change aborts and repeats the block.
//
// *Collective operations* are the loops over blocks, evaluate(), sum(), barrier(), once(),
// count_rows(), owned_keys(), checkpoint(), save() and finish(). All workers must call them in the
// same order, and after each of them all workers see the same values in the tables.
//
// A process that joins or resumes runs the program from the top, skips finished work, and loads a
// snapshot of the tables, the replicas and the state() variables. The contract is in
// docs/concepts/joining-and-resuming.md.
//
// Thread safety: a Run belongs to one thread. Calls throw Error when the job has ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "hemiola/block.h"
#include "hemiola/config.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/distribution.h"
#include "hemiola/core/fingerprint.h"
#include "hemiola/description.h"
#include "hemiola/error.h"
#include "hemiola/events.h"
#include "hemiola/exact_steps.h"
#include "hemiola/loop.h"
#include "hemiola/table.h"

namespace hemiola {

class FileExchange;
namespace runtime {
class RealNode;
class Worker;
}  // namespace runtime

// The outcome of a job that has done all its work.
struct Result {
  double seconds = 0;  // the duration of training
  uint32_t nodes_lost = 0, nodes_joined = 0;
  std::string folder = {};  // where the run has written its model and metrics
  // False in a replacement process that came too late: the others had finished the job without it.
  bool took_part = true;
};

class Run {
 public:
  // Programs get a Run from join(), run() or simulate().
  explicit Run(runtime::Worker& worker);
  Run(runtime::Worker& worker, std::unique_ptr<runtime::RealNode> node);
  Run(const Run&) = delete;
  // If this Run comes from join(), destroying it before finish() fails the job, or only this node
  // if an exception destroys it.
  ~Run();

  // Declarations. All workers make the same ones, before any other call.

  Table table(const std::string& name, const TableShape& shape);
  // The lower-level form, in which `details` can name the rows and cut them into partitions.
  Table table(TableSpec spec, TableDetails details = {});
  // Registers `values` as a replica. The program updates it in place, step() averages it as the
  // scheme says, and after a collective operation all replicas are their exact mean. `values` must
  // start equal in all workers, and stay valid until finish(). The last `statistics` values, such
  // as running variances, are not trained and are averaged only in collective operations.
  //
  // An averaging scheme works directly on this memory during calls such as step(). The program's
  // tables, which it would otherwise average, then stay distributed under "async". The exception is
  // "merge", under which each node trains one copy of all tables and replicas. Under the schemes of
  // a parameter server, each worker counts in proportion to its steps since the last average.
  void replica(const std::string& name, std::span<float> values, size_t statistics = 0) {
    replica(name, AveragedValues{values, statistics});
  }
  // The same for a model that is kept elsewhere, such as on a GPU. `values` must be filled.
  void replica(const std::string& name, const AveragedValues& memory);
  // Declares a model for exact steps (exact_steps.h), which its tables then take too. Such a
  // program has no replicas and no hooks.
  ExactSteps exact_steps(ExactModel model);
  // Declares a sampler that draws random keys of a table in proportion to `weights`, or uniformly
  // if there are none.
  KeySampler sampler(const Table& table, std::vector<float> weights = {});
  KeySampler sampler(SamplerSpec spec);  // the same for a range of a table's keys
  // Registers a *hook*: maintenance on the tables, which runs while nobody trains. At each moment
  // that `when` selects, every worker calls `action` once per round, and a barrier follows each
  // round. For example, a topic model rebuilds counts that a failure may have left half updated.
  //
  // `action` may be called from another thread than the program's, and must be safe to repeat.
  // Hooks do not run if the scheme averages the tables themselves (see replica()).
  void hook(Hook::When when, uint32_t rounds, std::function<void(const Hook&, Parameters&)> action);
  // Describes the model and the data for checkpoints and reports (description.h).
  void describe(Description description);
  // A process whose fingerprints differ from the leader's is left out of the job, which fails if no
  // majority agrees. A resumed run warns if those of examples have changed. The call may be a
  // declaration, or else is collective.
  void require_same(const std::vector<Fingerprint>& fingerprints);

  // Registers a variable that outlives an epoch or a step. It must have the same
  // value in all workers, is part of every checkpoint, and must live until finish().
  template <class T>
    requires std::is_trivially_copyable_v<T>
  void state(const std::string& name, T& variable) {
    state_in_place(name, std::as_writable_bytes(std::span(&variable, 1)));
  }
  // The same for any object, which `save` turns into bytes. `save` must not throw.
  void state(const std::string& name, std::function<std::string()> save,
             std::function<void(std::string_view)> load);
  // A declaration that makes the nodes compare their state, with one warning for each object that
  // differs. `fingerprints` describes it at some of the boundaries, given the steps so far, with
  // names such as "best" and "best[loss]" for the object "best".
  void compare_state(std::function<std::vector<Fingerprint>(uint64_t steps)> fingerprints);

  // Like the methods of Table, but for several tables in one round trip. No table may occur twice,
  // and the results are in the order of `parts`. If push() rejects one part, it pushes none.
  //
  //   const std::vector<Pulled> rows = run.pull({{users, user_ids}, {items, item_ids}});
  std::vector<Pulled> pull(const std::vector<TableKeys>& parts);
  std::vector<Pulled> lookup(const std::vector<TableKeys>& parts);
  void push(const std::vector<TableUpdates>& parts);
  void prefetch(const std::vector<TableKeys>& parts, uint32_t steps = 1);

  // The run's one outer loop. It yields the epochs 0 to count - 1, or those from the job's current
  // one on. The end of an epoch is a collective operation. All workers may leave together with
  // `break`.
  static constexpr int kEndless = INT32_MAX;
  Loop<int> epochs(int count = kEndless);

  // Loops over blocks.

  // This worker's share of the examples 0 to count - 1, in blocks of `size`. Faster workers get
  // more blocks. The loop must not be left early. An evaluation of a replica is not
  // interrupted by checkpoints, joins or stops. All workers must pass the same arguments.
  Loop<Examples> blocks(size_t count, size_t size, BlockOptions options = {});
  // Calls `body` for this worker's share of the blocks, with zero-copy access to the rows. A
  // membership change aborts `body` with an exception, which it must let propagate. Every block
  // that is not done (block.h) is then repeated, possibly by another worker.
  //
  // Unless the program has a replica(), the tables are not synchronised at the start of this call
  // from the second epoch on, nor by an evaluate() or an end of the epoch that directly follows it.
  // A program that pushes or steps in one of these places must then call barrier(), or gets an
  // Error.
  Totals for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body);
  // A plan for data in which every example touches one row of each of two tables. They must be the
  // program's first and second table, and both need TableShape::partitions. `rows` should be the
  // larger one, because under "rotate" its partitions stay in place.
  //
  // If `columns` has P partitions, block b = i * P + j has the examples[b] examples that touch
  // partition i of `rows` and partition j of `columns`. The engine avoids running two blocks of the
  // same partition at once.
  BlockPlan grid(const Table& rows, const Table& columns, std::span<const uint32_t> examples) const;
  // Inside a block: adds `value` to the loop's sum number `which`, for example to the loss. After
  // the loop, totals()[which] has that sum over the blocks of all workers.
  void add(double value, size_t which = 0);
  // The sums of add() and the number of examples in the last loop over blocks.
  const Totals& totals() const;

  // Ends a step and advances the worker's clock, so it may wait for other workers. An `examples` of
  // 0 stands for the whole current block. A block of blocks() without this call gets one step at
  // its end.
  void step(size_t examples = 0);

  // Other collective operations.

  // Evaluates the model, with the work divided among the workers (see Evaluation in block.h). As
  // after for_each_block(), a program that then pushes or steps must call barrier() before the next
  // evaluate() or the end of the epoch.
  std::vector<Metric> evaluate(const Evaluation& evaluation);
  // The sum over the workers that are members of the job at that time.
  double sum(double value);
  std::vector<double> sum(std::vector<double> values);
  void barrier();
  // The number of rows of a table. For a sparse table, this counts the rows that are stored.
  uint64_t count_rows(const Table& table);
  // Returns this worker's share of the keys of all rows; in a sparse table, its node owns them.
  // Those of a failed worker are not given to another. An export by these keys can thus miss rows,
  // unlike the model that finish() saves.
  std::vector<int64_t> owned_keys(const Table& table);
  // The writer runs `action` while the others wait. If its node fails, another worker repeats it.
  // It is also repeated, for up to cluster.patience_s, while it throws ErrorCode::disk_full.
  void once(const std::function<void()>& action);
  // Asks for a checkpoint before the next epoch, step or block, in addition to the periodic ones.
  void checkpoint();
  // Saves the tables as the run's model now, in place of an earlier one. finish() then keeps this
  // model, so calling it after each improvement keeps the best. If writing fails, or a node's
  // failure may have lost updates of the tables since the start of an evaluate() that directly
  // precedes this call, training continues, and finish() saves the final model instead.
  void save();
  // Waits for all workers, checks that the model is finite, and saves it and summary.json.
  Result finish();
  // Ends this worker with a failure, and tells the other nodes why. An Error fails the whole job,
  // unless it is about the input of a process that has joined later. Otherwise only this node
  // leaves, if the others can continue (see cluster.on_loss and cluster.min_nodes). Only a program
  // that uses join() needs to call this.
  void fail(const std::exception& error);

  // Reporting.

  // Adds metrics to the record of the current epoch; the name "loss" sets its training loss. All
  // workers must log the same values. After the last epoch this adds to summary.json, and in a
  // program without epochs() each call makes a record of its own, for the training since the last.
  void log(const std::vector<Metric>& metrics);
  // Adds points only to the learning curves in the run's report. Any worker may call it at any
  // time, but its values are plotted only if is_writer().
  void plot(const std::vector<Metric>& metrics);
  // The records so far, with that of the current epoch at the end.
  std::span<const EpochRecord> history() const;
  // The run's events. What the program emits here reaches the same listeners.
  EventStream& events();

  // Whether the scheme, which the launching command may have set, averages replicas.
  bool averages() const;
  // Likewise for whether sync.compress is set.
  bool compresses() const;
  // The job's random seed: the setting job.seed, which the launching command may have set too.
  uint64_t seed() const;
  // The number of workers on all nodes that this run was launched with. It does not change when
  // nodes fail, leave or join.
  int workers() const;
  // This worker's number in the job, from 0. A process that replaces a failed one takes over the
  // numbers of the failed workers.
  int id() const;
  // What workers() was at the very first start of the job, before any resume. If the size of your
  // blocks depends on the number of workers, use this one, so that a resumed run has the same
  // blocks as its checkpoint.
  int planned_workers();
  // Whether this is the first worker of the current leader. That can change after a failure.
  bool is_leader();
  // Whether this worker runs once(): one on the launcher's machine if the job has any there now, so
  // that files end up where the job was started, and otherwise the leader.
  bool is_writer();
  // For adapters of frameworks: false while a new process is on its way to the job's position.
  bool has_state();
  // A process asks to join in its first loop, collective operation or question about the members.
  // Until then a running job does not wait for it, so that is the time to compile and warm up.
  bool has_asked_to_join() const;
  // Whether a node may join or be replaced while the job runs.
  bool admits_nodes() const;
  // For adapters: a `break` copies a model of exact steps, whose checkpoint waits for the next
  // call. That can be turned off if the call follows at once.
  void copy_model_at_break(bool copies);
  // This node's time in seconds, from an arbitrary origin. In simulate() it is the virtual time.
  double now();
  // In simulate(), charges virtual seconds in addition to Simulation::ns_per_example. In a real run
  // it does nothing.
  void spend(double seconds);

 private:
  void state_in_place(const std::string& name, std::span<std::byte> bytes);

  runtime::Worker& worker_;
  std::unique_ptr<runtime::RealNode> node_;  // only in the Run of join()
};

// Joins the job that `hemiola run` has started this process for. Otherwise the process is a job of
// one node, which opens no socket. It returns at once and connects in the background, so the
// program can read its data meanwhile. Throws Error if the setting cluster.workers is above 1, for
// which run() is needed, or if a scheduler has started several such processes by itself.
Run join(const Config& config = {});

// The argument of Program::prepare. Copies of its fields stay usable after that call.
struct Preparation {
  std::string resumed_from;  // the checkpoint from which the run resumes, if any
  // Copies files between nodes. It is null in a one-node job and in simulate().
  std::shared_ptr<FileExchange> files;
  std::shared_ptr<EventStream> events;  // as Run::events()
  bool first_node = true;               // this is node 0, and the job has not begun without it
  bool on_one_machine = false;  // the job has several nodes, and all of them run on this machine
  uint64_t memory_bytes = 0;    // the memory that this node may use
  std::string folder;           // the run's output folder
  // False if this process joins a job that has begun.
  bool precedes_job = true;
};

// A training program in two phases, for run() and simulate().
struct Program {
  // Optional: runs once in each process before its workers start, for example to read the data. If
  // the job ends meanwhile, run() returns without waiting for this function, which must therefore
  // own everything that it uses.
  std::function<void(const Preparation&)> prepare;
  std::function<void(Run&)> work;
  // Optional, and ignored without `prepare`: is called after it, and may change the settings
  // sync.*, for example if the model is too large for replicas. Nodes that end up with different
  // schemes refuse to train together.
  std::function<std::optional<EngineSettings>()> revise_settings = {};
};

// Joins like join(), calls `work` in each of this node's workers, and finishes the run. An
// exception from `work` acts like Run::fail(). This function then throws an Error that describes
// the job's failure, or rethrows the exception if only this node has left.
//
// If `work` has not called finish(), run() calls it, so everything that hooks and the Description
// refer to must outlive `work`. A program with a replica or with exact steps must call finish()
// itself, because the model is in its variables.
Result run(const Config& config, const std::function<void(Run&)>& work);
Result run(const Config& config, const Program& program);

// Like run(), but with all nodes in this process and in virtual time. The run is deterministic for
// a given configuration. Only one worker runs at a time.
Result simulate(const Config& config, const std::function<void(Run&)>& work);
Result simulate(const Config& config, const Program& program);

}  // namespace hemiola
