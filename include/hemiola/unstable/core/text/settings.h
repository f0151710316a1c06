// Declarations of settings. Parsing, error messages and `hemiola options` all follow from one
// declaration, which a component writes next to its options:
//
//   void declare(Settings& s, MfOptions& o) {
//     s.add("model.dim", o.dim, "floats per user and per item").from(1, 4096);
//   }
//
// The default is the value that the variable has when it is declared. A Setting points to its
// variable, so the options must not move or be destroyed while the Settings are in use.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/unstable/core/variant.h"

namespace hemiola {

// A value as the user wrote it. A job file gives it a type; the command line gives only text.
using Written = Variant<bool, int64_t, double, std::string>;

// The choices of an enumerated setting: each word with the value that it stands for.
template <class E>
using Words = std::vector<std::pair<std::string_view, E>>;

class Setting {
 public:
  // `table` is a map from names to values, as in TOML.
  enum class Kind : uint8_t { flag, whole, real, text, table };
  // How many files the value names.
  enum class Path : uint8_t { none, one, several };

  // The following functions refine a declaration and can be chained.
  // The smallest and the largest value of a number. Without this call they are 0 and 2^32 - 1.
  Setting& from(double low, double high = 4294967295.0) { return low_ = low, high_ = high, *this; }
  // The unit of a number, such as "MB", which is shown to users.
  Setting& unit(std::string_view unit) { return unit_ = unit, *this; }
  // The setting has an effect only under a condition such as "train.optimizer=adagrad|sgd". Several
  // conditions are separated by spaces, and all of them must hold.
  Setting& only(std::string_view when) { return only_ = when, *this; }
  // The setting accepts "auto", which is stored as 0 (or as an empty text). The component that
  // declared it then chooses a value.
  Setting& automatic() { return automatic_ = true, *this; }
  // The setting is a text that may also be a number, which needs no quotes: 0.9 or "cosine".
  Setting& or_number() { return or_number_ = true, *this; }
  // The setting names a file, or several separated by commas. In a job file, a relative path is
  // resolved against the folder of that file.
  Setting& path(bool several = false) { return path_ = several ? Path::several : Path::one, *this; }

  const std::string& key() const { return key_; }
  const std::string& effect() const { return effect_; }  // the description for users
  const std::string& unit() const { return unit_; }
  const std::string& only() const { return only_; }
  // The choices of an enumerated setting.
  const std::vector<std::string>& words() const { return words_; }
  Kind kind() const { return kind_; }
  Path names() const { return path_; }  // whether the value names files
  // Whether it takes any text. Only such a value can contain a path.
  bool is_free_text() const { return std::holds_alternative<std::string*>(place_); }

  // The current value as it would be written after key=, such as "3", "auto" or "ssp(3)".
  // REQUIRES: kind() is not `table`; use values() for that.
  std::string text() const;
  // Describes the valid values: "a whole number from 1 to 4096".
  std::string wanted() const;
  // Converts a text from the command line to this setting's type, if that is possible. It does not
  // report a value of the wrong type; use allows() for that.
  Written typed(const std::string& text) const;
  // Whether the value has the right type and is within the limits or among the words.
  bool allows(const Written& value) const;
  // Stores the value; for a table, in its entry `entry`. Throws Error if a text cannot be parsed.
  // REQUIRES: allows(value).
  void set(const Written& value, const std::string& entry = {});
  // The table entry that `key` names, such as "items" for "sync.tables.items". Returns "" for the
  // setting's own key, and nullopt for the key of another setting.
  std::optional<std::string> entry_of(std::string_view key) const;
  // Formats the `text` of a value for a job file, with quotes if it is a string.
  std::string written(const std::string& text) const;
  // The key and the text of the value. A table returns one pair for each entry.
  std::vector<std::pair<std::string, std::string>> values() const;

 private:
  friend class Settings;
  using Entries = std::map<std::string, std::string>;
  struct Parsed {  // converts a value that has its own notation to and from text
    std::function<std::string()> text;
    std::function<void(const std::string&)> read;
    std::function<Entries()> entries;  // this and read_entry are set only for tables
    std::function<void(const std::string&, const std::string&)> read_entry;
  };
  // The variable that holds the value.
  using Place = std::variant<bool*, int32_t*, uint32_t*, uint64_t*, float*, double*, std::string*,
                             std::vector<uint32_t>*, Duration*, Parsed>;

  std::string key_, effect_, unit_, only_;
  Kind kind_ = Kind::text;
  Place place_;
  std::vector<std::string> words_;
  double low_ = 0, high_ = 4294967295.0;
  bool automatic_ = false, or_number_ = false;
  Path path_ = Path::none;
};

// A list of declared settings. Each add() binds `key` to the variable `place`; `effect` is the
// description that users see. The returned reference is valid until the next add().
class Settings {
 public:
  // Declares a bool, a number, a text, a list of whole numbers ("256, 128"), or a Duration in
  // seconds.
  template <class T>
  Setting& add(std::string_view key, T& place, std::string_view effect) {
    return add(key, Setting::Place(&place), effect);
  }
  // Declares a setting whose value is one of several words.
  template <class E>
  Setting& add(std::string_view key, E& place, Words<E> words, std::string_view effect) {
    const auto text = [&place, words] {
      for (const auto& [word, value] : words) {
        if (value == place) return std::string(word);
      }
      return std::string("auto");
    };
    const auto read = [&place, words](const std::string& given) {
      for (const auto& [word, value] : words) {
        if (word == given) place = value;
      }
    };
    Setting& added = add(key, Setting::Parsed{text, read, {}, {}}, effect);
    for (const auto& [word, value] : words) added.words_.emplace_back(word);
    return added;
  }
  // Declares a value with its own notation, such as ssp(3), which `parse` reads and T::name()
  // writes. An empty optional is written as "auto".
  template <class T>
  Setting& add(std::string_view key, T& place, T (*parse)(std::string_view),
               std::string_view effect) {
    return add(key,
               Setting::Parsed{[&place] { return place.name(); },
                               [&place, parse](auto& text) { place = parse(text); },
                               {},
                               {}},
               effect);
  }
  template <class T>
  Setting& add(std::string_view key, std::optional<T>& place, T (*parse)(std::string_view),
               std::string_view effect) {
    const auto read = [&place, parse](const std::string& text) {
      place = text == "auto" ? std::optional<T>() : parse(text);
    };
    return add(key,
               Setting::Parsed{[&place] { return place ? place->name() : "auto"; }, read, {}, {}},
               effect);
  }
  // Declares a table that maps names to values with their own notation: `{ items = "ssp(2)" }`.
  template <class T>
  Setting& add(std::string_view key, std::map<std::string, T>& place, T (*parse)(std::string_view),
               std::string_view effect) {
    const auto entries = [&place] {
      std::map<std::string, std::string> texts;
      for (const auto& [name, value] : place) texts[name] = value.name();
      return texts;
    };
    const auto read = [&place, parse](const std::string& name, const std::string& text) {
      place.insert_or_assign(name, parse(text));
    };
    return add(key, Setting::Parsed{{}, {}, entries, read}, effect);
  }

  // find() returns the setting that a key belongs to, or a null `setting`. For "sync.tables.items"
  // that is the setting sync.tables and the entry "items".
  struct Found {
    Setting* setting = nullptr;
    std::string entry;
  };
  Found find(std::string_view key);

  // Describes the first condition of Setting::only() that does not hold, or returns an empty text.
  // A word in a condition also matches that word with arguments, so `ssp` matches ssp(3).
  std::string unmet(const Setting& setting);

  std::vector<Setting>& all() { return all_; }

 private:
  Setting& add(std::string_view key, Setting::Place place, std::string_view effect);

  std::vector<Setting> all_;
};

// Formats a value without quotes: 3, true, ssp(3).
std::string text_of(const Written& value);
// The same for an error message, where a text is marked as one: `the string "abc"`.
std::string shown_as_written(const Written& value);

// Lists words in quotes: "a", "b" or "c".
std::string words_text(const std::vector<std::string>& words);

}  // namespace hemiola
