// Keeps a node's sum of gradients on a device such as a GPU (exact_steps.h).
//
// The program runs ahead of its device. A leased micro-batch is added before the device has
// computed it, and is reported when its summary has arrived. The engine then moves sums and results
// in ranges. For these two things it needs no help from the program's thread, which may have
// stalled, or be busy with a micro-batch that another node has finished first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace hemiola {

// What the engine must know of a micro-batch on a device.
class MicroBatchSummary {
 public:
  virtual ~MicroBatchSummary() = default;

  struct Numbers {
    // These replace the members of the Contribution.
    double weight = -1;
    std::vector<double> values;
    // By tensor: its largest magnitude, NaN if any value is NaN, or negative if it is unused.
    std::vector<float> largest;
    // From the beginning of its launch, or from the end of the one before if that was later, to its
    // end on the device. Local steps need this, because no call of theirs waits for that end.
    double seconds = 0;
  };

  // Returns null until the device has computed the micro-batch. Any thread may call it.
  virtual const Numbers* poll() = 0;
  // Returns when poll() succeeds. The program's thread calls it.
  virtual void wait() = 0;
};

// The sums are int64_t or float, as ExactModel::precision says. No method waits for the device.
// Positions count the values of all tensors, in order.
class DeviceSum {
 public:
  virtual ~DeviceSum() = default;

  // Under sync.compress, the averaged tensors of at least one block are *rounded*.
  static constexpr size_t kBlockValues = 64;
  // Value i of a rounded tensor gets dither()[(phase + i) % dither().size()], a constant table.
  static std::span<const float> dither();

  // What is constant within a sum. With w as the micro-batch's weight, or 1 unless the tensor is
  // averaged, a value v adds nothing if w is 0, and otherwise, computed in float:
  // - (v * w) * scale, which is truncated if the sum is an integer;
  // - or rint((v * w) * 2^-exponent + dither), if the tensor is rounded.
  struct Units {
    std::vector<float> scales;      // by tensor; they are powers of two
    std::vector<int8_t> exponents;  // by block, of all rounded tensors
    // For ResultPlace::device_sums. The total of a block has the unit 2^coarse, where coarse is
    // max(magnitude + offset_of_total, exponent). If that is not 2^exponent, its values are
    // rint(float(sum) * 2^(exponent - coarse) + dither).
    int offset_of_total = 0;
    std::vector<uint32_t> phases_of_total;  // by tensor
  };

  // These three are called within contribute(), and refer to its micro-batch.

  virtual std::shared_ptr<MicroBatchSummary> summarise() = 0;
  // Clears all sums, before the first addition of a step and of each repetition.
  virtual void begin(const Units& units) = 0;
  // It is called if the micro-batch counts. `phases` are by tensor, and empty without compression.
  virtual void add(std::span<const uint32_t> phases) = 0;

  // Any thread may call the rest. The copies of one direction complete in the order of the calls.
  // If a sum changes during its download, the engine discards what arrives.

  // Copies the sums from the position `first` on. `to` lies in StepMemory::sums.
  virtual void download(size_t first, std::span<std::byte> to) = 0;
  // A download of one byte for each block of the rounded tensors. With s as the sum of its
  // magnitudes, that is min(exponent + bit_width(s) + 120, 255), or 0 if s is 0.
  virtual void download_magnitudes(std::span<uint8_t> to) = 0;
  virtual size_t pending_downloads() = 0;

  // Whether the device has a place for the tensor's result, which the program no longer reads.
  virtual bool takes_result(size_t tensor) = 0;
  // Copies these positions of `results`, which is StepMemory::results of this node or of another
  // one of its machine. That of another node is read-only, and is mapped as long as it is held.
  virtual void upload(size_t first, size_t count, std::shared_ptr<const float[]> results) = 0;
  virtual size_t pending_uploads() = 0;
};

}  // namespace hemiola
