// Run: one worker's handle on a distributed training job. Everything that your training program
// does with Hemiola goes through it, and the built-in models use nothing else. Below, the *engine*
// is the Hemiola library, and a *run* is one execution of a job.
//
// A job consists of nodes (processes), each with one or more workers (training threads). The model
// is kept in tables that all workers share, which are matrices whose rows are addressed by integer
// keys. The data are cut into blocks that are assigned to workers on demand. The *scheme* says how
// workers synchronise; "ssp(3)" below is stale synchronous parallel with a bound of 3 steps. All
// workers run the same program. They may differ in speed, fail, and join at any time:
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
// There are two levels of access to the tables. At the *copying level*, Table::pull() returns
// copies of rows and push() sends updates, and neither is ever aborted. At the *zero-copy level*,
// for_each_block() gives pointers into the engine's memory. The drawback is that a block is aborted
// and repeated if the membership changes while it runs, that is, if a node fails, leaves or joins.
//
// *Collective operations* are the loops over blocks, evaluate(), sum(), barrier(), once(),
// count_rows(), owned_keys(), checkpoint(), save() and finish(). All workers must call them in the
// same order, and after each of them all workers see the same values in the tables.
//
// A process that replaces a failed one, or resumes from a checkpoint, starts the program from the
// top and catches up with the job. When it reaches epochs() or commit(), the variables registered
// with state() are restored, and it jumps to the current iteration. Collective operations that the
// job has already completed return their recorded results at once. Pushes that the program makes on
// its way to such a completed operation are ignored, because the tables contain them already.
// Unregistered variables are not restored, so everything that must outlive an iteration belongs in
// a table, a replica() or state().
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
  // If this Run comes from join(), destroying it before finish() fails the job on all nodes.
  ~Run();

  // Declarations. All workers make the same ones, before any other call.

  Table table(const std::string& name, const TableShape& shape);
  // Declares a table from a TableSpec, the lower-level form of TableShape. `details` can give the
  // rows names, such as words or user ids, and cut ranges of rows into partitions (groups of rows).
  Table table(TableSpec spec, TableDetails details = {});
  // Registers `values` as a *replica*, this worker's copy of a dense model. The program updates it
  // in place, and step() averages it with the other workers' copies at the intervals that the
  // scheme sets. After a collective operation all copies are their exact mean. `values` must start
  // equal in all workers, and its memory must stay valid until finish().
  //
  // The schemes that average replicas, such as local SGD and gossip, work directly on this memory
  // while the program is inside a Hemiola function such as step(). If the program has replicas,
  // such a scheme averages only those; otherwise it averages each worker's own copy of the tables.
  // The tables of a program with replicas stay distributed over the nodes, as in a parameter
  // server, and use the scheme "async", in which workers do not wait for each other. The last
  // `statistics` values are not trained (an example is the running variance of batch
  // normalisation). They are averaged only in collective operations, also under other schemes.
  // Under the schemes of a parameter server, each worker counts in proportion to its steps since
  // the last average.
  //
  // The averaging scheme "merge" is an exception to the previous paragraph. Under it, each node
  // trains one copy of all tables and replicas, and the nodes combine their changes.
  void replica(const std::string& name, std::span<float> values, size_t statistics = 0);
  // Declares a model that is trained in exact steps: synchronous steps whose result does not depend
  // on the number of workers or on failures (exact_steps.h). Such a program has no tables and no
  // replicas.
  ExactSteps exact_steps(ExactModel model);
  // Declares a sampler that draws random keys of a table in proportion to `weights`, or uniformly
  // if there are none.
  KeySampler sampler(const Table& table, std::vector<float> weights = {});
  KeySampler sampler(SamplerSpec spec);  // the same for a range of a table's keys
  // Registers a *hook*: maintenance on the tables, which runs while nobody trains. `when` selects
  // the moments; for example, `start` is whenever training starts or resumes, or the membership has
  // changed. At each such moment, every worker calls `action` once per round, for `rounds` rounds.
  // A barrier follows each round, so a round sees what all workers have written in the one before.
  // The `Parameters` argument gives zero-copy access to the tables. For example, a topic model
  // rebuilds its counts, which a failure may have left half updated:
  //
  //   run.hook(Hook::When::start, 2, [](const Hook& hook, Parameters& rows) {
  //     if (hook.round == 0) clear_counts(rows, hook.worker, hook.workers);
  //     if (hook.round == 1) count_again(rows, hook.worker, hook.workers);
  //   });
  //
  // `action` may be called from another thread than the program's, and must be safe to repeat.
  // Hooks do not run if the scheme averages the tables themselves (see replica()).
  void hook(Hook::When when, uint32_t rounds, std::function<void(const Hook&, Parameters&)> action);
  // Tells the engine facts about the model and the data, such as the kind of model, which it saves
  // with checkpoints and uses in reports (description.h).
  void describe(Description description);

  // Registers a variable that outlives an iteration of epochs() or commit(). It must have the same
  // value in all workers, is part of every checkpoint, and must live until finish().
  template <class T>
  requires std::is_trivially_copyable_v<T>
  void state(const std::string& name, T& variable) {
    state_in_place(name, std::as_writable_bytes(std::span(&variable, 1)));
  }
  // The same for any object, which `save` turns into bytes. `save` must not throw.
  void state(const std::string& name, std::function<std::string()> save,
             std::function<void(std::string_view)> load);

  // These do what the methods of Table with the same names do, but for several tables at once.
  // Their requests to a node travel together, so a pull waits for one round trip and not for one
  // per table. No table may occur twice, and the results are in the order of the tables. If push()
  // rejects one element of `parts`, for example for a wrong number of values, it pushes none.
  // lookup() is like pull(), but never creates a row for an unknown key. prefetch() is a hint that
  // the rows will be pulled in `steps` steps.
  //
  //   const std::vector<Pulled> rows = run.pull({{users, user_ids}, {items, item_ids}});
  //   run.push({{users, user_ids, user_gradients}, {items, item_ids, item_gradients}});
  std::vector<Pulled> pull(const std::vector<TableKeys>& parts);
  std::vector<Pulled> lookup(const std::vector<TableKeys>& parts);
  void push(const std::vector<TableUpdates>& parts);
  void prefetch(const std::vector<TableKeys>& parts, uint32_t steps = 1);

  // Loops in which a replacement or resumed process can continue at the current iteration.

  // Yields the epochs 0 to count - 1; a replacement or resumed process starts at the job's current
  // epoch. The end of an epoch is a collective operation: it reports the epoch's metrics, and
  // writes a checkpoint if one is due. All workers may leave the loop together with `break`.
  Loop<int> epochs(int count);
  // Makes a loop that does not use epochs() restartable. Register its counter with state(), and
  // call this first in every iteration. It takes a snapshot of the registered variables and sends
  // no message: the snapshot reaches the other nodes with the next collective operation, and the
  // job can then discard the recorded results of the collective operations of earlier iterations.
  //
  // In a replacement or resumed process, the first call overwrites the registered variables with
  // the job's latest snapshot. That snapshot is from the start of the last iteration in which the
  // job has completed a collective operation, so the loop continues there.
  //
  // A new loop begins whenever the call comes from another line of the source than the previous
  // call. If several loops share that line, for example in a function that trains one phase, give
  // each a `name`, which then identifies the loop instead. Leave the last two arguments out.
  void commit(std::string_view name = {}, const char* file = __builtin_FILE(),
              int line = __builtin_LINE());

  // Loops over blocks.

  // This worker's share of the examples 0 to count - 1, in blocks of `size`. Faster workers get
  // more blocks. The loop ends when all blocks are done; it must not be left earlier. `purpose`
  // only decides whether the run's report, an HTML page of performance measurements, counts the
  // time as training or as evaluation.
  Loop<Examples> blocks(size_t count, size_t size, Purpose purpose = Purpose::training);
  // Calls `body` for this worker's share of the blocks that `plan` lists, with zero-copy access to
  // the rows. A change of the membership aborts `body` with an exception, which it must let
  // propagate. Every block that is not done is then repeated, possibly by another worker. If the
  // rows have backups on a second node, a block is done only when its updates are on both nodes.
  //
  // To save time, the tables are not synchronised at the start of this call from the second epoch
  // on, nor by an evaluate() or an end of the epoch that directly follows it. A program that pushes
  // or steps in one of these places must call barrier() after its last push or step, and otherwise
  // gets an Error. In a program with a replica(), all these places have a barrier anyway.
  Totals for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body);
  // A plan for data in which every example touches one row of each of two partitioned tables, as a
  // rating touches a user and an item. `rows` and `columns` must be the first and the second table
  // that the program has declared, both divided into partitions (groups of rows) by
  // TableShape::partitions.
  //
  // The plan has one block for each pair of partitions. If `columns` has P partitions, the block
  // with the index b = i * P + j stands for the examples that touch partition i of `rows` and
  // partition j of `columns`, and examples[b] says how many there are. The engine avoids running
  // two blocks of the same partition at once, so that workers do not update the same parameters.
  // `rows` should be the larger table, because under the scheme "rotate" (as in distributed SGD for
  // matrix factorisation) its partitions stay in place while those of `columns` move between the
  // nodes.
  BlockPlan grid(const Table& rows, const Table& columns, std::span<const uint32_t> examples) const;
  // Inside a block: adds `value` to the loop's sum number `which`, for example to the loss. After
  // the loop, totals()[which] has that sum over the blocks of all workers.
  void add(double value, size_t which = 0);
  // The sums of add() and the number of examples in the last loop over blocks.
  const Totals& totals() const;

  // Ends a step, which is one update of the model such as a mini-batch. `examples` is the number of
  // examples in it; 0 stands for all examples of the current block. This advances the worker's
  // clock (its count of steps), by which the scheme bounds staleness and decides when to average
  // replicas, so it may wait for other workers. A block of blocks() in which the program does not
  // call it gets one step at its end.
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
  // The number of rows of a table. For a sparse table, in which any 64-bit number is a key, this
  // counts the rows that are stored.
  uint64_t count_rows(const Table& table);
  // Divides the keys of all rows among the workers, and returns this worker's share. In a sparse
  // table, a key goes to a worker on the node that owns (stores) the row. The workers can then pull
  // their rows in batches, for example to export a large table. A process that is catching up with
  // the job gets no keys, and the keys of a worker that fails are not given to another. Such an
  // export can thus miss rows, whereas the model that finish() saves has all of them.
  std::vector<int64_t> owned_keys(const Table& table);
  // One worker runs `action` while the others wait. If its node fails, another worker repeats it.
  void once(const std::function<void()>& action);
  // Writes a checkpoint now, in addition to the periodic ones (the setting checkpoint.every). If
  // that setting is "none", it only warns.
  void checkpoint();
  // Saves the tables as the run's model now, in place of an earlier one. finish() then keeps this
  // model, so calling it after each improvement keeps the best. If writing fails, or a node's
  // failure may have lost updates of the tables since the start of an evaluate() that directly
  // precedes this call, training continues, and finish() saves the final model instead.
  void save();
  // Waits for all workers, checks that the model has no NaN or infinite values, and saves it
  // together with summary.json, the file with the run's results.
  Result finish();
  // Ends this worker's part in the job with a failure, and tells the other nodes what `error` says.
  // An Error fails the whole job. After any other exception only this node leaves, if the others
  // can continue. They cannot, for example, if the setting cluster.on_loss (what to do when a node
  // fails) is "end" or fewer than cluster.min_nodes nodes would remain. Only a program that uses
  // join() needs to call this, because run() does the same when `work` throws.
  void fail(const std::exception& error);

  // Reporting.

  // Adds metrics to the record (the list of results) of the current epoch; the name "loss" sets its
  // training loss. All workers must log the same values. After the last epoch this adds to the
  // result in summary.json, and in a program without epochs() each call makes a record of its own.
  void log(const std::vector<Metric>& metrics);
  // Adds points to the learning curves in the run's report, and to nothing else. It may be called
  // at any time, even in every step, and by any of the workers. Only the values of the worker for
  // which is_leader() is true are plotted.
  void plot(const std::vector<Metric>& metrics);
  // The records so far, with that of the current epoch at the end.
  std::span<const EpochRecord> history() const;
  // The stream of the run's events. Messages that the program writes to it reach the same
  // listeners, such as the terminal output, as those of the engine.
  EventStream& events();

  // Whether the scheme, which the command that launched the job may have set, is one that averages
  // replicas.
  bool averages() const;
  // The job's random seed: the setting job.seed, which the launching command may have set too.
  uint64_t seed() const;
  // The number of workers on all nodes that this run was launched with. It does not change when
  // nodes fail, leave or join.
  int workers() const;
  // This worker's number in the job, from 0. A process that replaces a failed one takes over the
  // numbers of the failed workers.
  int id() const;
  // What workers() was at the very first start of the job. The two differ only in a run that
  // resumes from a checkpoint with another number of workers: a job that began with 8 and resumes
  // with 4 has workers() == 4 and planned_workers() == 8. If the size of your blocks depends on the
  // number of workers, use this one, so that a resumed run has the same blocks as its checkpoint.
  int planned_workers();
  // Whether this is the lowest-numbered worker of the leader, the node that currently coordinates
  // the job and reports its progress. When that node fails, another one takes over.
  bool is_leader();
  // This node's time in seconds, from an arbitrary origin. In simulate() it is the virtual time.
  double now();
  // In simulate(), lets this worker compute for so many virtual seconds, in addition to the time
  // that step() charges for each example (Simulation::ns_per_example). In a real run it does
  // nothing.
  void spend(double seconds);

 private:
  void state_in_place(const std::string& name, std::span<std::byte> bytes);

  runtime::Worker& worker_;
  std::unique_ptr<runtime::RealNode> node_;  // only in the Run of join()
};

// Joins the job that this process was started for, by the command `hemiola run`, srun, mpirun,
// torchrun or Kubernetes. Without a launcher the process is a job of one node, which opens no
// socket. It returns at once and connects in the background, so the program can read its data
// meanwhile. Throws Error if the setting cluster.workers is above 1, for which run() is needed.
Run join(const Config& config = {});

// The argument of Program::prepare, which may copy these fields and keep using the copies after it
// has returned.
struct Preparation {
  // The folder of the checkpoint from which the run resumes, if any. It is always empty if the job
  // is configured to keep its membership in etcd or on a shared file system, because a node may
  // then learn of the checkpoint only later.
  std::string resumed_from;
  // Copies files between nodes. It is null in a one-node job and in simulate().
  std::shared_ptr<FileExchange> files;
  std::shared_ptr<EventStream> events;  // as Run::events()
  bool first_node = true;               // this is node 0, and the job has not begun without it
  bool on_one_machine = false;  // the job has several nodes, and all of them run on this machine
  uint64_t memory_bytes = 0;    // the memory that this node may use
  std::string folder;           // the run's output folder; it may be empty if `resumed_from` is
  // False if this process is known to join a job that has begun.
  bool precedes_job = true;
  // False if the run may have resumed although `resumed_from` is empty. Besides the case above,
  // that happens if an external launcher has restarted this process while the job was running.
  bool knows_if_resumed = true;
};

// A training program in two phases, for run() and simulate().
struct Program {
  // Optional: runs once in each process before its workers start, for example to read the data. If
  // the job ends meanwhile, run() returns without waiting for this function, which must therefore
  // own everything that it uses.
  std::function<void(const Preparation&)> prepare;
  std::function<void(Run&)> work;
  // Optional, and ignored without `prepare`: is called after it, and may return settings with a
  // different scheme or other options of synchronisation (the settings sync.*), for example because
  // the model has turned out to be too large for replicas. Nodes that end up with different schemes
  // refuse to train together.
  std::function<std::optional<EngineSettings>()> revise_settings = {};
};

// Joins like join(), calls `work` in each of this node's workers, and finishes the run. If `work`
// throws Error, the job fails on all nodes. After another exception only this node leaves, if the
// others can continue (see Run::fail()). In the first case this function throws an Error that
// describes the job's failure, and in the second it rethrows the exception.
//
// If `work` returns without having called finish(), run() calls it. The local variables of `work`
// are gone by then, so everything that hooks and the Description refer to must outlive `work`. A
// program with a replica or with exact steps must call finish() itself, because the model is in its
// variables.
Result run(const Config& config, const std::function<void(Run&)>& work);
Result run(const Config& config, const Program& program);

// Like run(), but with all nodes in this process, on simulated computers and in virtual time. The
// run is deterministic for a given configuration. Only one worker runs at a time. What run() says
// about a `work` that does not call finish() applies here too.
Result simulate(const Config& config, const std::function<void(Run&)>& work);
Result simulate(const Config& config, const Program& program);

}  // namespace hemiola
