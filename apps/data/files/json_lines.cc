#include "data/files/json_lines.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/core/text/json.h"

namespace hemiola {
namespace {

constexpr size_t kRead = 256 << 10;

std::optional<Json> object_in(std::string_view line) {
  try {
    Json json = parse_json(line, "");
    if (json.object()) return json;
  } catch (const Error&) {
  }
  return {};
}

class JsonLines final : public Source {
 public:
  JsonLines(std::string head, std::unique_ptr<Source> rest)
      : rest_(std::move(rest)), text_(std::move(head)) {
    for (size_t at = 0, end; (end = text_.find('\n', at)) != text_.npos; at = end + 1) {
      const auto json = object_in(std::string_view(text_).substr(at, end - at));
      if (!json) continue;
      for (const auto& [key, value] : *json->object()) {
        if (std::find(keys_.begin(), keys_.end(), key) == keys_.end()) keys_.push_back(key);
      }
    }
    for (const std::string& key : keys_) add(key, &key == &keys_.back());
  }

  size_t read(char* into, size_t room) override {
    while (sent_ == made_.size()) {
      made_.clear(), sent_ = 0;
      if (!next_line()) return 0;
    }
    const size_t n = made_.copy(into, room, sent_);
    sent_ += n;
    return n;
  }

 private:
  // False at the end.
  bool next_line() {
    size_t end = text_.find('\n', at_);
    while (end == text_.npos) {
      text_.erase(0, std::exchange(at_, 0));
      const size_t before = text_.size();
      text_.resize(before + kRead);
      const size_t got = rest_->read(text_.data() + before, kRead);
      text_.resize(before + got);
      end = text_.find('\n', before);
      if (got > 0) continue;
      if (text_.empty()) return false;
      end = text_.size();
    }
    const auto line = std::string_view(text_).substr(at_, end - at_);
    at_ = std::min(end + 1, text_.size());
    const auto json = object_in(line);
    if (!json) {
      add(line, true);
      return true;
    }
    for (const std::string& key : keys_) {
      const Json* value = json->find(key);
      const std::string* text = value ? value->text() : nullptr;
      add(text                         ? *text
          : !value || value->is_null() ? std::string()
                                       : to_text(*value),
          &key == &keys_.back());
    }
    return true;
  }

  void add(std::string_view column, bool last) {
    const bool quoted = column.find_first_of(",\"#% ") != column.npos;
    if (quoted) made_ += '"';
    for (const char c : column) {
      if (c == '"') made_ += c;
      made_ += static_cast<unsigned char>(c) < ' ' ? ' ' : c;
    }
    if (quoted) made_ += '"';
    made_ += last ? '\n' : ',';
  }

  const std::unique_ptr<Source> rest_;
  std::string text_;  // input; from at_ on it is not yet converted
  size_t at_ = 0;
  std::vector<std::string> keys_;
  std::string made_;
  size_t sent_ = 0;  // bytes of output that were already returned
};

}  // namespace

std::unique_ptr<Source> json_lines(std::string& head, std::unique_ptr<Source>& rest) {
  if (!head.starts_with('{') || !object_in(head.substr(0, head.find('\n')))) return nullptr;
  return std::make_unique<JsonLines>(std::exchange(head, {}), std::move(rest));
}

}  // namespace hemiola
