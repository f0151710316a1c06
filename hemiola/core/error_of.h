// Turns an Error into a value. Simulated workers share one thread, so they must not make a blocking
// call inside a `catch` block.
#pragma once

#include <optional>

#include "hemiola/error.h"

namespace hemiola {

template <class Attempt>
std::optional<Error> error_of(const Attempt& attempt) {
  try {
    attempt();
  } catch (const Error& error) {
    return error;
  }
  return std::nullopt;
}

}  // namespace hemiola
