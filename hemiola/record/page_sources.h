// The files in page/ and third_party/uplot/, which cmake/embed_page_sources.cmake embeds in the
// library so that a report is one self-contained page.
#pragma once

#include <string_view>

namespace hemiola::record {

// The content of a file such as "page/style.css" or "uplot/LICENSE"; empty if there is none.
std::string_view page_source(std::string_view name);

}  // namespace hemiola::record
