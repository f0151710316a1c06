// Names that cannot lead out of a folder or control a terminal, because they can only be made by
// checking them. A message with one that fails the check does not decode. Whatever makes a path of
// a peer's text takes these types.
#pragma once

#include <string>
#include <string_view>

#include "hemiola/core/wire.h"

namespace hemiola {

// It is not empty, "." or "..", and has no slash and no control character.
bool is_file_name(std::string_view text);
// Of a table, or of a file in a checkpoint or model, which is not hidden either.
bool is_stored_name(std::string_view text);
// It is no option and needs no quotes either, so a command for the user to copy may contain it.
bool is_plain_name(std::string_view text);
// File names with a slash between each two.
bool is_relative_path(std::string_view text);

// Replaces each control character with "?", including tabs and newlines.
std::string as_one_line(std::string_view text);

[[noreturn]] void refuse_name(std::string_view text);

// An empty one stands for none.
template <bool (*kAllows)(std::string_view)>
class CheckedName {
 public:
  CheckedName() = default;
  // These throw Error.
  CheckedName(const char* text) : CheckedName(std::string(text)) {}
  CheckedName(std::string text) : text_(std::move(text)) {
    if (!empty() && !kAllows(text_)) refuse_name(text_);
  }

  const std::string& text() const { return text_; }
  operator const std::string&() const { return text_; }
  bool empty() const { return text_.empty(); }
  bool operator==(std::string_view other) const { return text_ == other; }
  friend std::string operator/(const std::string& folder, const CheckedName& name) {
    return folder + (folder.empty() || name.empty() ? "" : "/") + name.text_;
  }

  void encode(Writer& out) const { out.put_text(text_); }
  static CheckedName decode(Reader& in) {
    const std::string text = in.get_text();
    if (text.empty() || kAllows(text)) return text;
    in.fail();
    return {};
  }

 private:
  std::string text_;
};

using FileName = CheckedName<is_file_name>;
using PlainName = CheckedName<is_plain_name>;
using RelativePath = CheckedName<is_relative_path>;

// A short, plain name that resembles any text.
std::string as_file_name(std::string text);

}  // namespace hemiola
