// The parts of the extension module hemiola._core, whose interface is python/hemiola/_core.pyi.
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <string_view>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

namespace nb = nanobind;

// Ids and words in data files need not be UTF-8, so invalid bytes are kept.
inline nb::object python_text(std::string_view text) {
  return nb::steal(PyUnicode_DecodeUTF8(text.data(), std::ssize(text), "surrogateescape"));
}

void bind_arrow(nb::module_& m);
void bind_lines(nb::module_& m);
void bind_models(nb::module_& m);
void bind_train(nb::module_& m);
void bind_run(nb::module_& m);
void bind_reports(nb::module_& m);
void bind_saved_tables(nb::module_& m);

}  // namespace hemiola
