// The worker's side of its steps. A model that is kept elsewhere, such as on a GPU, is copied into
// the rows only if a step's call answers that the scheme needs them.
//
// Between those steps the program has no use for the rows, so they are *lent* to the scheme. It may
// then leave an *update* in a range of them, which the worker adds to its model after a step. That
// needs no download, and no wait for the device.
//
// Invariants:
// - The rows are never lent during a copy to or from the model.
// - The worker has added all updates before it copies from the model.
// - The scheme writes a range again only after such a copy, as a device may read an update late.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <utility>

#include "hemiola/average/replicas/calls.h"

namespace hemiola {

class ModelLink {
 public:
  using Port = std::function<void(AverageCall&)>;  // returns when the call is complete
  struct Copies {
    std::function<void()> from_model, to_model;
    // It is set if and only if BorrowedMemory::can_be_lent.
    std::function<void(size_t first, size_t count)> add_to_model = {};
  };

  ModelLink() = default;  // the rows are the model
  explicit ModelLink(Copies copies) : copies_(std::move(copies)) {}

  // Makes the StepCall, and returns its delay. Returns nothing if that takes a copy, but may not.
  std::optional<uint32_t> step(const Port& port, uint64_t examples, bool may_copy = true);
  // Makes the IdleCall. The rows then stay with the worker until its next step.
  void idle(const Port& port);
  void take_back(const Port& port);
  bool is_lent() const { return is_lent_; }

 private:
  void fill_rows(const Port& port);
  void add(std::span<const ValueRange> updates) const;

  Copies copies_;
  bool is_lent_ = false;  // possibly to the scheme of an earlier generation
};

}  // namespace hemiola
