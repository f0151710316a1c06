#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

// Stands for something that must be the same in all processes of a job (Run::require_same()).
struct Fingerprint {
  enum class Kind : uint8_t { code, weights, example, precision };  // the engine adds the last

  Kind kind = Kind::example;
  // Such as "example 17". Only names that both processes have are compared, repeated ones in order.
  std::string name;
  uint64_t hash = 0;
  // For what machines may round differently: the Euclidean distance may be up to `tolerance`. If
  // either process sets that to infinity, the hash may differ too.
  std::vector<double> values = {};
  double tolerance = 0;

  bool is_valid() const { return kind <= Kind::precision; }
};

}  // namespace hemiola
