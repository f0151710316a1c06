// Saves and restores the state, such as momentum, that a scheme keeps between epochs. A scheme
// passes its fields to a StateFields in one function, so saving and loading cannot drift apart.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace hemiola {

// The names of fields must be unique within a node. An implementation that saves must read the
// fields before the scheme continues to run and changes them.
class StateFields {
 public:
  virtual ~StateFields() = default;

  virtual void number(std::string_view name, uint64_t& value) = 0;
  virtual void number(std::string_view name, double& value) = 0;
  // Whether a checkpoint is being loaded that was written before this number existed.
  virtual bool lacks_number(std::string_view) const { return false; }
  // For an array whose length depends only on the job's settings.
  virtual void floats(std::string_view name, std::span<float> values) = 0;
  // For an array of any length. Loading resizes it to the length that was saved.
  virtual void floats(std::string_view name, std::vector<float>& values) = 0;
};

}  // namespace hemiola
