// Messages for operating system errors. For an exhausted resource, they add what ran out and what
// to do about it.
#pragma once

#include <exception>
#include <string>

namespace hemiola {

// The text for std::bad_alloc, which can be printed without allocating memory.
inline constexpr const char* kOutOfMemory =
    "out of memory; free some, raise `ulimit -v` if it is set, or train a smaller model";

// Returns the message for a value of errno.
std::string errno_text(int error);

// Returns the message for an exception that ends a node of the training job, or the whole process.
std::string exception_text(const std::exception& error);

}  // namespace hemiola
