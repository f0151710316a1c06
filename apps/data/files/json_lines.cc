#include "data/files/json_lines.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "data/files/columns.h"
#include "data/files/records.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {
namespace {

constexpr size_t kJsonReadBytes = 256 << 10;

class JsonLines final : public Source {
 public:
  JsonLines(std::string head, std::unique_ptr<Source> rest)
      : rest_(std::move(rest)), text_(std::move(head)) {
    // The last line may be cut off, in which case it is not an object.
    for (size_t at = 0, end = 0; at < text_.size(); at = end + 1) {
      end = std::min(text_.find('\n', at), text_.size());
      const auto json = try_parse_object(std::string_view(text_).substr(at, end - at));
      if (!json) continue;
      for (const auto& [key, value] : *json->object()) {
        if (!std::ranges::contains(keys_, key)) keys_.push_back(key);
      }
    }
    // A key that is a number is renamed, or the readers would mistake the header for an example.
    for (const std::string& key : keys_) {
      append_field(is_number(key) ? "column " + key : key, &key == &keys_.back());
    }
  }

  size_t read(char* into, size_t room) override {
    while (returned_ == output_.size()) {
      output_.clear(), returned_ = 0;
      if (!next_line()) return 0;
    }
    const size_t n = output_.copy(into, room, returned_);
    returned_ += n;
    return n;
  }

 private:
  // Converts the next line and appends it to output_. Returns false at the end of the input.
  bool next_line() {
    size_t end = text_.find('\n', at_);
    while (end == text_.npos) {
      text_.erase(0, std::exchange(at_, 0));
      const size_t before = text_.size();
      text_.resize(before + kJsonReadBytes);
      const size_t got = rest_->read(text_.data() + before, kJsonReadBytes);
      text_.resize(before + got);
      end = text_.find('\n', before);
      if (got > 0) continue;
      if (text_.empty()) return false;
      end = text_.size();
    }
    const auto line = std::string_view(text_).substr(at_, end - at_);
    at_ = std::min(end + 1, text_.size());
    const auto json = try_parse_object(line);
    if (!json) {
      append_field(line, true);
      return true;
    }
    for (const std::string& key : keys_) {
      const Json* value = json->find(key);
      const std::string* text = value ? value->text() : nullptr;
      append_field(text                         ? *text
                   : !value || value->is_null() ? std::string()
                                                : to_text(*value),
                   &key == &keys_.back());
    }
    return true;
  }

  void append_field(std::string_view column, bool last) {
    const bool quoted = column.find_first_of(",\"#% ") != column.npos;
    if (quoted) output_ += '"';
    for (const char c : column) {
      if (c == '"') output_ += c;
      output_ += static_cast<unsigned char>(c) < ' ' ? ' ' : c;
    }
    if (quoted) output_ += '"';
    output_ += last ? '\n' : ',';
  }

  const std::unique_ptr<Source> rest_;
  std::string text_;  // input; from at_ on it is not yet converted
  size_t at_ = 0;
  std::vector<std::string> keys_;
  std::string output_;
  size_t returned_ = 0;  // bytes of output that were already returned
};

}  // namespace

std::optional<Json> try_parse_object(std::string_view text) {
  try {
    Json json = parse_json(text, "");
    if (json.object()) return json;
  } catch (const Error&) {
  }
  return {};
}

std::unique_ptr<Source> json_lines(std::string& head, std::unique_ptr<Source>& rest) {
  const std::string_view text = skip_byte_order_mark(head);
  if (!text.starts_with('{') || !try_parse_object(text.substr(0, text.find('\n')))) return nullptr;
  head.erase(0, head.size() - text.size());
  return std::make_unique<JsonLines>(std::exchange(head, {}), std::move(rest));
}

}  // namespace hemiola
