// The report of a training run is one HTML page, which must work without any other file. The
// Hemiola library therefore contains the HTML, CSS and JavaScript from which it builds that page.
// They are ordinary files in hemiola/record/page/ and third_party/uplot/ (a plotting library),
// which the build turns into string constants (cmake/embed_page_sources.cmake).
#pragma once

#include <string_view>

namespace hemiola::record {

// The content of a file such as "page/style.css" or "uplot/LICENSE"; empty if there is none.
std::string_view page_source(std::string_view name);

}  // namespace hemiola::record
