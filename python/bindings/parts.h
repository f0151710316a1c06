// The parts of the Python extension module hemiola._core. Each bind function adds one of them.
// python/hemiola/_core.pyi says what they offer.
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <string_view>

#include "hemiola/core/check.h"

namespace hemiola {

namespace nb = nanobind;

// Converts text to a Python string. Ids and words in data files need not be UTF-8, so invalid bytes
// are kept with "surrogateescape", as Python does for file names.
inline nb::object python_text(std::string_view text) {
  return nb::steal(PyUnicode_DecodeUTF8(text.data(), std::ssize(text), "surrogateescape"));
}

void bind_arrow(nb::module_& m);   // reading data through Apache Arrow's C interface
void bind_lines(nb::module_& m);   // Python values as training data: lines of a file, or in memory
void bind_models(nb::module_& m);  // saved models and their predictions
void bind_train(nb::module_& m);   // training a built-in model in Python's process
void bind_launch(nb::module_& m);  // messages between a training process and its launcher
void bind_run(nb::module_& m);     // hemiola::Run, the API for users' own training loops
// What a training run reports, such as its epochs and node failures, and its HTML report.
void bind_reports(nb::module_& m);
void bind_saved_tables(nb::module_& m);  // reading a saved model's parameter matrices

}  // namespace hemiola
