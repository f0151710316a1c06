// Exact steps: synchronous data-parallel training whose result does not depend on how many workers
// there are, how fast they are, or which of them fail.
//
// Each node has one worker, which holds the whole model and its optimizer. Workers take
// micro-batches on demand, and the engine sums their gradients in fixed point:
//
//   ExactSteps exact = run.exact_steps({.tensors = {{"weights", weights.size()}},
//                                       .save = save_weights, .load = load_weights});
//   for (int epoch : run.epochs(10)) {
//     for (uint64_t step : exact.steps(steps_per_epoch)) {
//       for (uint32_t micro_batch : exact.micro_batches(32)) {
//         compute_gradient(epoch, step, micro_batch, gradient);
//         exact.contribute({.tensors = {gradient}, .examples = 16});
//       }
//       update(weights, exact.result(0));
//     }
//   }
//
// A contribution must depend only on the model and on the numbers of its epoch, step and
// micro-batch, because any worker may compute it again. Exactly one of these computations counts.
// The others serve to overtake slow workers, and to find faulty ones (docs/protocols/audits.md).
//
// The program's tables take the same steps, and are spread over the nodes. A pull returns rows as
// they were before the current step. What a micro-batch pushes before contribute() is a part of its
// contribution, and each row takes one step of its optimizer with the weighted mean.
//
// With the setting sync.compress = "quantise(8)" or "quantise(4)", the contributions to averaged
// tensors are rounded so that they take about that many bits on the network. The result then
// depends on that setting, but still not on the workers. Each block of 64 values shares a unit, so
// a value that is always far smaller than its neighbours gets little but rounding noise.
//
// Under an averaging scheme the same loops take local steps. While is_local() is true, a worker
// updates its model with the gradient of its own micro-batches (it may get none) instead of
// result(). Every worker still goes through every step. All models become their mean at the end of
// the loop of steps, and in every collective operation other than Run::sum().
//
// docs/protocols/exact-steps.md explains the protocols. Thread safety: like a
// Run, an ExactSteps belongs to one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/loop.h"

namespace hemiola {

class DeviceSum;
namespace runtime {
class Worker;
}

// A tensor of floats to which micro-batches contribute, such as the gradient of one parameter.
struct SummedTensor {
  std::string name;
  size_t size = 0;
  // The result is the mean of the contributions, weighted by Contribution::weight. If this is
  // false, it is their plain sum.
  bool averaged = true;
};

enum class SumPrecision : uint8_t {
  fixed64,  // 64-bit integers: the result has the same bits for any order of the micro-batches
  float32,  // needs two thirds of the traffic and memory, but the last bits depend on timing
};

// The parameters that an averaging scheme averages between steps. Unlike with Run::replica(), the
// initial values may differ between workers.
struct AveragedValues {
  std::span<float> values;
  // How many values at the end of `values` are not trained, such as the running variance of batch
  // normalisation. They are averaged only in collective operations.
  size_t statistics = 0;
  // The rest is for a model that is kept elsewhere, such as on a GPU. The functions are called on
  // the program's thread, for `count` values from `first` on, and only when the scheme needs them.
  using Copy = std::function<void(size_t first, size_t count)>;
  // Both return when the copy is complete.
  Copy copy_from_model = {}, copy_to_model = {};
  // Optional. It promises that the program uses the trained `values` only in these functions, so
  // that the engine may work on them while the model computes. It need not wait for a device: the
  // range stays unchanged until the next copy_from_model() has returned.
  Copy add_to_model = {};
};

// The state that all workers keep equal: the model, its optimizer, and whatever else the steps
// change. The functions are called on the program's thread, from within its calls to the engine,
// and must not use the Run.
struct ExactModel {
  std::vector<SummedTensor> tensors;

  // Returns the state as one sequence of bytes, in parts so that large tensors need not be copied.
  // `save` runs during a call from the program to the engine. The parts must stay valid and
  // unchanged until that call returns.
  std::function<std::vector<std::span<const std::byte>>()> save;
  // Replaces the state by bytes that `save` has returned, from another worker or a checkpoint.
  std::function<void(std::span<const std::byte>)> load;
  // A hash of the state, by which the engine finds and repairs workers whose state has drifted
  // because they round differently. The default is a hash of what `save` returns.
  std::function<uint64_t()> hash = {};
  // Returns the name of a weight that is NaN or infinite, which ends the job, or an empty string.
  // By default a gradient that is not finite counts as such a weight, so a program that skips these
  // updates, as a loss scaler does, must set this.
  std::function<std::string()> find_non_finite = {};
  uint32_t check_every = 32;  // at most so many steps pass between two calls of these two functions

  // The next four tell a faulty worker from a healthy one, and are optional. If the first is set,
  // `hash` must leave out the weights and whatever else rounding can change. A difference in `hash`
  // then counts as the program's own, and is repaired at once.
  struct Weights {
    uint64_t hash = 0;
    std::vector<double> norms;  // such as the Euclidean and the maximum norm of each tensor
    // Of values that the program sets itself, so that a large difference is no fault either.
    std::vector<double> norms_of_buffers = {};
    // A few weights of each tensor, in units of its typical weight. Norms hide a change of
    // direction.
    std::vector<double> sample = {};
  };
  std::function<Weights()> weights = {};
  // Describes what decides the last bits and the random numbers besides the processor, such as a
  // library's version, the device and the number of threads.
  std::function<std::string()> rounding = {};
  // Whether the kernels repeat their results. Unless this denies it, a job with fixed64 promises
  // equal bits, and warns when it cannot keep that promise.
  std::function<bool()> is_deterministic = {};
  // Whether a gradient that is not finite would be ordinary now, as under a loss scaler.
  std::function<bool()> expects_overflow = {};

  SumPrecision precision = SumPrecision::fixed64;
  // Lines "key = value" that must be equal in all workers, such as shapes. A process whose lines
  // differ is not admitted to the job, and cannot resume its checkpoints.
  std::string identity = {};
  std::string state_file = "state.bin";  // the checkpoint file that stores what `save` returns
  // Optional. If a part that `save` has just returned is a copy that will not change, such as a
  // download from a GPU, this returns what keeps it alive, and the engine need not copy it again.
  // Any thread may release the result.
  std::function<std::shared_ptr<const void>(std::span<const std::byte> part)> owner_of = {};

  // It is needed under an averaging scheme, if Run::averages() is true. With tables it is optional,
  // and is stored in the saved model like a Run::replica() with the name "dense".
  AveragedValues averaged = {};
};

// What one micro-batch adds to a step.
struct Contribution {
  // One for each of ExactModel::tensors. An entry is empty if the micro-batch has not used that
  // tensor. A local step ignores all entries.
  std::vector<std::span<const float>> tensors;
  uint64_t examples = 0;
  // The weight in the mean, such as the number of tokens. If it is negative, `examples` is used.
  double weight = -1;
  // Any numbers, such as the loss. StepTotals has their weighted means. The first one is reported
  // as the training loss.
  std::vector<double> values = {};
  // If set, this has the micro-batch (device_sum.h), and `tensors`, `weight` and `values` are
  // ignored. A local step only asks it for the summary. It must not be set while is_audit().
  std::shared_ptr<DeviceSum> device = nullptr;

  double weight_in_mean() const { return weight < 0 ? static_cast<double>(examples) : weight; }
};

// Where the result of a step is. It is on the host unless the node's last contribution had a
// device.
enum class ResultPlace : uint8_t {
  host,
  device_results,  // it has been uploaded
  // The job has no other node, so the device's sums are the totals. A result is
  // float(double(total) * (unit / weight)), without the weight unless it is `averaged`.
  device_sums,
};

// The totals over all micro-batches of a step. `values` are weighted means. The totals of a local
// step are over this worker's micro-batches; if it got none, `values` are unchanged from the
// previous step.
struct StepTotals {
  uint64_t examples = 0;
  double weight = 0;
  std::vector<double> values;
  // On a device, result() only tells which tensors are used, and the program must fill those that
  // are `not_finite` with NaN.
  ResultPlace place = ResultPlace::host;
  std::vector<size_t> not_finite = {};
};

// All tensors in order: as DeviceSum::download() writes them, and as result() returns them.
struct StepMemory {
  std::span<std::byte> sums;
  std::span<float> results;
};

// Micro-batches of the current step (steps_ahead is 0) or of the next one (1), to compute at once.
struct UpcomingMicroBatch {
  uint32_t steps_ahead = 0;
  uint32_t index = 0, count = 1;
};

inline constexpr uint32_t kMostAtOnce = 1024;

// What a program does only because of Hemiola.
enum class OwnWork : uint8_t {
  adding,    // a micro-batch to the sum
  copying,   // results or averaged values, to or from the model
  checking,  // that the model is intact
};

// A worker's handle on the exact steps of its job. Run::exact_steps() makes it.
class ExactSteps {
 public:
  explicit ExactSteps(runtime::Worker& worker) : worker_(&worker) {}

  // Loops over the steps 0 to count - 1. A new process starts at the job's current
  // step. The loop may be used inside or outside of Run::epochs(), and its body may call collective
  // operations. All workers may leave it together with `break`. Between two steps the job may write
  // a checkpoint, or stop if it has been asked to from outside.
  // Workers compare `count` and `data`, a short description such as "960 examples, shuffled".
  Loop<uint64_t> steps(uint64_t count, std::string data = {});
  // This worker's share of the micro-batches 0 to count - 1 of the current step, which may be none.
  // The body must call contribute(), and must not leave the loop. When the loop ends, the step is
  // committed: every worker that survives has the same result.
  //
  // A worker with more memory may take up to `most_at_once` consecutive micro-batches in one
  // iteration, and contribute their weighted mean with the sum of their weights. That changes the
  // rounding, so the worker takes only one while the job promises equal bits.
  Loop<uint32_t> micro_batches(uint32_t count, uint32_t most_at_once = 1);
  // How many micro-batches the current iteration has, from the loop's value on.
  uint32_t at_once() const;
  // Returns whether this contribution counts. It does not if another worker was faster with the
  // same micro-batch. The memory may be used again as soon as the call returns. A device may then
  // still be computing this micro-batch, but no earlier one.
  bool contribute(const Contribution& contribution);
  // Whether the current micro-batch is computed only to compare the workers, and so will not count.
  bool is_audit() const;

  // The result of the last step for a tensor, valid until micro_batches() is called again. The
  // program may change it in place. It is empty if no micro-batch has used the tensor, and all NaN
  // if a contribution to it was not finite. After a local step it is always empty.
  std::span<float> result(size_t tensor) const;
  const StepTotals& totals() const;  // after a local step, it waits for a device
  // For a device that is to read and write the engine's memory itself. From this call on its pages
  // stay in place until local steps begin, so they may be pinned. If the results have at least
  // 1 MiB, nothing else shares these pages. Call it inside a loop of steps.
  StepMemory pinnable_memory();
  // Whether the current step is a local one. Under "diloco", training begins with exact steps; the
  // setting sync.warm_start gives their number as a fraction of the `count` of steps() (times the
  // number of epochs, inside Run::epochs()), and sync.warm_start_limit caps it.
  bool is_local() const;
  // Whether a collective operation would now wait for a new node that is still catching up. All
  // workers get the same answer after the same step, so they may leave one out together.
  bool has_late_members() const;
  // To how many bits sync.compress rounds the contributions to exact steps, or 0 if it does not.
  uint32_t compressed_bits() const;

  // The micro-batches that this worker will probably get next, in order, for prefetching.
  std::span<const UpcomingMicroBatch> upcoming() const;
  // The number of steps that the job has committed, over all loops.
  uint64_t steps_done() const;
  // The number of loops over steps() that the job has begun before the current one. It is the same
  // in all workers, so it can seed the order of the data.
  uint32_t loop_number() const;

  // For a framework that has all its epochs in one loop of steps(), outside of Run::epochs().
  // add_metrics() is like Run::log() in an epoch. end_epoch() is a collective operation that begins
  // the next record, and does nothing inside Run::epochs(). The run's end reports the last record.
  void add_metrics(const std::vector<Metric>& metrics);
  void end_epoch();

  // For the report, which otherwise counts all time outside of the engine's calls as computing.
  void add_own_time(OwnWork work, double seconds);

 private:
  runtime::Worker* worker_;
};

}  // namespace hemiola
