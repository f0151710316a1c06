// Keeps a node's sum of gradients on a device such as a GPU (exact_steps.h).
//
// The engine fetches the sum once per step. It does so without the program's thread, which may be
// busy with a micro-batch that another node has finished first.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

namespace hemiola {

// The sums are int64_t or float, as ExactModel::precision says. No method waits for the device.
class DeviceSum {
 public:
  virtual ~DeviceSum() = default;

  // A value v adds (v * weight) * scale, computed in float and truncated if the sum is an integer.
  struct Factors {
    float weight = 0;  // 0 if the tensor is to be skipped
    float scale = 1;   // a power of two that is constant within a sum, or NaN if the result is NaN
    // If these are set, as under sync.compress, value i of the tensor adds instead
    // rint((v * weight) * block_scales[i / kBlockValues] + dither()[(phase + i) %
    // dither().size()]).
    std::vector<float> block_scales = {};
    size_t phase = 0;
  };
  static constexpr size_t kBlockValues = 64;
  static std::span<const float> dither();  // a constant table

  // Adds the current micro-batch, after clearing all sums if it `is_first`. It is called within
  // contribute() if the micro-batch counts, with an entry for each tensor.
  virtual void add(std::span<const Factors> factors, bool is_first) = 0;

  // The next two are called from any thread, and only one download runs at a time. If add() is
  // called during a download, the engine discards what arrives.

  // Begins to copy the sums into `to`, which has all tensors in order and lives as long as the Run.
  // It may leave out those to which nothing was added.
  virtual void begin_download(std::span<std::byte> to) = 0;
  virtual bool is_downloading() = 0;
};

}  // namespace hemiola
