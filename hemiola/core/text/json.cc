#include "hemiola/unstable/core/text/json.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr unsigned kMaxJsonDepth = 64;
constexpr double kMaxExactJsonInteger = 0x1.0p53;

void append_utf8(std::string& out, uint32_t code) {
  const auto append_continuation = [&](unsigned shift) {
    out += static_cast<char>(0x80 | ((code >> shift) & 0x3F));
  };
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xC0 | (code >> 6));
    append_continuation(0);
  } else if (code < 0x10000) {
    out += static_cast<char>(0xE0 | (code >> 12));
    append_continuation(6), append_continuation(0);
  } else {
    out += static_cast<char>(0xF0 | (code >> 18));
    append_continuation(12), append_continuation(6), append_continuation(0);
  }
}

// The length of the UTF-8 character at the start of `text`, or 0 if it is invalid.
size_t utf8_length(std::string_view text) {
  const auto byte = [&](size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned char c = byte(0);
  const size_t length = c < 0x80                ? 1
                        : c >= 0xC2 && c < 0xE0 ? 2
                        : c >= 0xE0 && c < 0xF0 ? 3
                        : c >= 0xF0 && c < 0xF5 ? 4
                                                : 0;
  if (length == 0 || length > text.size()) return 0;
  for (size_t i = 1; i < length; ++i) {
    if ((byte(i) & 0xC0) != 0x80) return 0;
  }
  const bool overlong = (c == 0xE0 && byte(1) < 0xA0) || (c == 0xF0 && byte(1) < 0x90);
  const bool surrogate_or_too_large =
      (c == 0xED && byte(1) > 0x9F) || (c == 0xF4 && byte(1) > 0x8F);
  return overlong || surrogate_or_too_large ? 0 : length;
}

class Parser {
 public:
  Parser(std::string_view text, const std::string& place) : text_(text), place_(place) {}

  Json parse() {
    Json value = parse_value(0);
    skip_space();
    if (at_ < text_.size()) fail("unexpected text after the JSON value");
    return value;
  }

 private:
  [[noreturn]] void fail(const char* what) const {
    throw Error(place_ + ": " + what + ", at byte " + std::to_string(at_));
  }

  char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }

  void skip_space() {
    while (at_ < text_.size() && std::string_view(" \t\n\r").find(text_[at_]) != text_.npos) ++at_;
  }

  void expect(char wanted, const char* what) {
    if (at_ >= text_.size() || text_[at_] != wanted) fail(what);
    ++at_;
  }

  bool consume(std::string_view word) {
    if (!text_.substr(at_).starts_with(word)) return false;
    at_ += word.size();
    return true;
  }

  Json parse_value(unsigned depth) {
    if (depth > kMaxJsonDepth) fail("the JSON is nested too deeply");
    skip_space();
    const char c = peek();
    if (c == '{') return parse_object(depth);
    if (c == '[') return parse_array(depth);
    if (c == '"') return parse_string();
    if (consume("true")) return true;
    if (consume("false")) return false;
    if (consume("null")) return {};
    return parse_number();
  }

  Json parse_object(unsigned depth) {
    Json::Object object;
    std::vector<std::string> keys;
    ++at_;
    skip_space();
    if (consume("}")) return object;
    do {
      skip_space();
      if (peek() != '"') fail("expected a key in quotes");
      std::string key = parse_string();
      skip_space();
      expect(':', "expected `:` after the key");
      keys.push_back(key);
      object.emplace_back(std::move(key), parse_value(depth + 1));
      skip_space();
    } while (consume(","));
    expect('}', "expected `,` or `}`");
    std::sort(keys.begin(), keys.end());
    if (std::adjacent_find(keys.begin(), keys.end()) != keys.end()) {
      fail("a key occurs twice in an object");
    }
    return object;
  }

  Json parse_array(unsigned depth) {
    Json::Array array;
    ++at_;
    skip_space();
    if (consume("]")) return array;
    do {
      array.push_back(parse_value(depth + 1));
      skip_space();
    } while (consume(","));
    expect(']', "expected `,` or `]`");
    return array;
  }

  // JSON's grammar for numbers is stricter than that of from_chars, which also accepts "inf", "01",
  // ".5" and "1.".
  Json parse_number() {
    const char* begin = text_.data() + at_;
    const char* end = text_.data() + text_.size();
    const char* digit = begin != end && *begin == '-' ? begin + 1 : begin;
    const auto is_digit = [&](const char* p) { return p != end && *p >= '0' && *p <= '9'; };
    if (!is_digit(digit)) fail("expected a value");
    if (*digit == '0' && is_digit(digit + 1)) fail("a number has a leading zero");
    double value = 0;
    const auto [parsed_end, error] = std::from_chars(begin, end, value);
    if (error != std::errc{}) fail("a number is out of range");
    const char* point = std::find(begin, parsed_end, '.');
    if (point != parsed_end && !is_digit(point + 1)) {
      fail("expected a digit after the decimal point");
    }
    // An integer that does not fit in 64 bits is read as a double, because to_text() writes some
    // large doubles as plain digits.
    uint64_t exact = 0;
    const bool whole =
        std::all_of(begin, parsed_end, [&](const char& c) { return is_digit(&c); }) &&
        std::from_chars(begin, parsed_end, exact).ec == std::errc{};
    at_ += static_cast<size_t>(parsed_end - begin);
    return whole ? Json(exact) : Json(value);
  }

  std::string parse_string() {
    std::string out;
    ++at_;
    while (peek() != '"') {
      if (at_ >= text_.size()) fail("unterminated string");
      const char c = text_[at_];
      if (static_cast<unsigned char>(c) < 0x20) fail("unescaped control character in a string");
      if (c == '\\') {
        ++at_;
        parse_escape(out);
        continue;
      }
      const size_t length = utf8_length(text_.substr(at_));
      if (length == 0) fail("a string is not valid UTF-8");
      out.append(text_.substr(at_, length));
      at_ += length;
    }
    ++at_;
    return out;
  }

  void parse_escape(std::string& out) {
    static constexpr std::string_view kEscapeLetters = "\"\\/bfnrt",
                                      kEscapedCharacters = "\"\\/\b\f\n\r\t";
    const char c = peek();
    ++at_;
    if (const size_t i = kEscapeLetters.find(c); i != kEscapeLetters.npos) {
      out += kEscapedCharacters[i];
    } else if (c == 'u') {
      uint32_t code = parse_hex();
      if (code >= 0xD800 && code < 0xDC00 && consume("\\u")) {
        const uint32_t low = parse_hex();
        if (low < 0xDC00 || low > 0xDFFF) fail("unpaired surrogate in a \\u escape");
        code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
      } else if (code >= 0xD800 && code < 0xE000) {
        fail("unpaired surrogate in a \\u escape");
      }
      append_utf8(out, code);
    } else {
      fail("unknown escape sequence");
    }
  }

  uint32_t parse_hex() {
    uint32_t code = 0;
    const std::string_view digits = text_.substr(std::min(at_, text_.size()), 4);
    const char* end = digits.data() + digits.size();
    const auto [parsed_end, error] = std::from_chars(digits.data(), end, code, 16);
    if (digits.size() < 4 || error != std::errc{} || parsed_end != end) {
      fail("\\u is not followed by four hexadecimal digits");
    }
    at_ += 4;
    return code;
  }

  std::string_view text_;
  const std::string& place_;
  size_t at_ = 0;
};

void append_string(std::string& out, std::string_view text) {
  static constexpr char kHex[] = "0123456789abcdef";
  out += '"';
  while (!text.empty()) {
    const char c = text[0];
    const size_t length = utf8_length(text);
    const auto last = static_cast<unsigned char>(text[length == 2]);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '\t') {
      out += "\\t";
    } else if (last < 0x20 || (c == '\xC2' && length == 2 && last < 0xA0)) {  // C0 and C1 controls
      out += "\\u00";
      out += kHex[last >> 4];
      out += kHex[last & 15];
    } else if (length == 0) {
      out += "\xEF\xBF\xBD";
    } else {
      out.append(text.substr(0, length));
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  out += '"';
}

std::string text_of(double value, bool typed) {
  if (!std::isfinite(value)) return "null";
  const double magnitude = std::fabs(value);
  const bool whole = magnitude <= kMaxExactJsonInteger && value == std::floor(value);
  if (whole && !typed) return std::to_string(static_cast<int64_t>(value));
  const bool fixed = magnitude == 0 || (magnitude >= 1e-4 && magnitude < 1e15);
  char text[32];
  char* const end = text + sizeof text;
  const auto done = !typed  ? std::to_chars(text, end, value)
                    : fixed ? std::to_chars(text, end, value, std::chars_format::fixed)
                            : std::to_chars(text, end, value, std::chars_format::scientific);
  return std::string(text, done.ptr) + (typed && fixed && whole ? ".0" : "");
}

struct JsonWriter {
  std::string out;
  unsigned indent;
  bool typed;

  void break_line(unsigned depth, bool multiline) {
    if (!multiline) return;
    out += '\n';
    out.append(size_t{2} * depth, ' ');
  }

  template <class Range, class Each>
  void write_list(const Range& entries, char open, char close, unsigned depth, const Each& each) {
    const bool multiline = depth < indent && !entries.empty();
    out += open;
    bool first = true;
    for (const auto& entry : entries) {
      if (!first) out += multiline || typed ? "," : ", ";
      first = false;
      break_line(depth + 1, multiline);
      each(entry);
    }
    break_line(depth, multiline);
    out += close;
  }

  void write(const Json& value, unsigned depth) {
    uint64_t whole = 0;
    if (const auto* b = value.boolean()) {
      out += *b ? "true" : "false";
    } else if (value.whole(whole)) {
      out += std::to_string(whole);
    } else if (const auto n = value.number()) {
      out += text_of(*n, typed);
    } else if (const auto* t = value.text()) {
      append_string(out, *t);
    } else if (const auto* a = value.array()) {
      write_list(*a, '[', ']', depth, [&](const Json& entry) { write(entry, depth + 1); });
    } else if (const auto* o = value.object()) {
      write_list(*o, '{', '}', depth, [&](const auto& entry) {
        append_string(out, entry.first);
        out += typed && indent == 0 ? ":" : ": ";
        write(entry.second, depth + 1);
      });
    } else {
      out += "null";
    }
  }
};

}  // namespace

const Json* Json::find(std::string_view key) const {
  if (const Object* entries = object()) {
    for (const auto& [name, value] : *entries) {
      if (name == key) return &value;
    }
  }
  return nullptr;
}

std::optional<double> Json::number() const {
  if (const auto* whole = std::get_if<uint64_t>(&value_)) return static_cast<double>(*whole);
  if (const auto* number = std::get_if<double>(&value_)) return *number;
  return std::nullopt;
}

bool Json::whole(uint64_t& out) const {
  const auto* n = std::get_if<uint64_t>(&value_);
  if (n) out = *n;
  return n != nullptr;
}

Json parse_json(std::string_view text, const std::string& place) {
  return Parser(text, place).parse();
}

std::string to_text(const Json& value, unsigned indent, bool typed) {
  JsonWriter writer{{}, indent, typed};
  writer.write(value, 0);
  return std::move(writer.out);
}

}  // namespace hemiola
