// A report must work without any other file, so the library contains the HTML, CSS and JavaScript
// of its page. They are ordinary files in hemiola/record/page/ and third_party/uplot/, which the
// build turns into string constants (cmake/embed_page_sources.cmake).
#pragma once

#include <string_view>

namespace hemiola::record {

// The content of a file such as "page/style.css" or "uplot/LICENSE"; empty if there is none.
std::string_view page_source(std::string_view name);

}  // namespace hemiola::record
