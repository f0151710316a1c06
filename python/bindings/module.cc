#include <nanobind/stl/map.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/string_view.h>

#include "hemiola/core/text/renamed_settings.h"
#include "python/bindings/parts.h"

NB_MODULE(_core, m) {
  nanobind::set_leak_warnings(false);  // a daemon thread may hold a model when Python ends
  nanobind::exception<hemiola::Error>(m, "Error", PyExc_ValueError);
  m.attr("Error").attr("code") = "invalid_input";  // a failed run replaces it with its own code
  m.attr("version") = HEMIOLA_VERSION;
  m.def("current_key", hemiola::current_key);
  m.def("current_settings", hemiola::current_settings);
  hemiola::bind_arrow(m);
  hemiola::bind_lines(m);
  hemiola::bind_models(m);
  hemiola::bind_train(m);
  hemiola::bind_launch(m);
}
