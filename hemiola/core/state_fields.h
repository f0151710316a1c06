// Saves and restores the state that a synchronisation scheme keeps between passes over the data,
// such as momentum.
//
// Separate functions for saving and loading tend to drift apart. A scheme therefore has one
// function that passes each of its fields to a StateFields. One implementation copies the fields
// into a checkpoint, and another overwrites them from one.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace hemiola {

// Names must be unique within a node. An implementation that saves must read the fields before the
// scheme continues.
class StateFields {
 public:
  virtual ~StateFields() = default;

  virtual void number(std::string_view name, uint64_t& value) = 0;
  virtual void number(std::string_view name, double& value) = 0;
  // For a length that depends only on the settings.
  virtual void floats(std::string_view name, std::span<float> values) = 0;
  // For any length; loading restores the saved one.
  virtual void floats(std::string_view name, std::vector<float>& values) = 0;
};

}  // namespace hemiola
