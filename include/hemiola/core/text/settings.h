// What people may tell a part of the program: for each setting its key, where its value lives, what
// it may be, and what it does. A part declares its settings beside its options:
//
//   void declare(Settings& s, MfOptions& o) {
//     s.add("model.dim", o.factors, "floats per user and per item").from(1, 4096);
//   }
//
// Job files, key=value overrides, `hemiola options` and the messages about mistakes follow from it.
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

namespace hemiola {

// A value as a job file has it, with its type.
using Written = std::variant<bool, int64_t, double, std::string>;

// The words of a setting that is one of several things.
template <class E>
using Words = std::vector<std::pair<std::string_view, E>>;

class Setting {
 public:
  enum class Kind : uint8_t { flag, whole, real, text, table };
  enum class Path : uint8_t { none, one, several };

  // Limits of a number.
  Setting& from(double low, double high = 4294967295.0) { return low_ = low, high_ = high, *this; }
  Setting& unit(std::string_view unit) { return unit_ = unit, *this; }
  // "train.optimizer=adagrad|sgd": has an effect only then; of several conditions, all.
  Setting& only(std::string_view when) { return only_ = when, *this; }
  // "auto" stands for the value 0, which the part replaces by what fits.
  Setting& automatic() { return automatic_ = true, *this; }
  // A text that may also be a number, and is then written without quotes: 0.9 or "cosine".
  Setting& or_number() { return or_number_ = true, *this; }
  // Names a file, or several with commas between: relative to the folder of the job file.
  Setting& path(bool several = false) { return path_ = several ? Path::several : Path::one, *this; }

  const std::string& key() const { return key_; }
  const std::string& effect() const { return effect_; }
  const std::string& unit() const { return unit_; }
  const std::string& only() const { return only_; }
  const std::vector<std::string>& words() const { return words_; }
  Kind kind() const { return kind_; }
  Path names() const { return path_; }

  // The value as key=value would set it: "3", "true", "ssp(3)", "auto".
  std::string text() const;
  // What a right value looks like: "a whole number from 1 to 4096".
  std::string wanted() const;
  // A text from the command line as the type that is wanted.
  Written typed(const std::string& text) const;
  // Whether the type, the limits and the words allow it.
  bool allows(const Written& value) const;
  // REQUIRES: allowed. `entry`: of a table. Throws Error when the text cannot be understood.
  void set(const Written& value, const std::string& entry = {});
  // The entry that a key names: `items` of "sync.tables.items", "" of the setting's own key; none
  // for the key of another setting.
  std::optional<std::string> entry_of(std::string_view key) const;
  // A value's text as a job file has it: with quotes where it is a text.
  std::string written(const std::string& text) const;
  // The key and its text; of a table those of each entry.
  std::vector<std::pair<std::string, std::string>> values() const;

 private:
  friend class Settings;
  using Entries = std::map<std::string, std::string>;
  struct Parsed {  // a value that is more than a number or a text
    std::function<std::string()> text;
    std::function<void(const std::string&)> read;
    std::function<Entries()> entries;  // of tables, and their way in
    std::function<void(const std::string&, const std::string&)> read_entry;
  };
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

// The settings of a job, bound to its options. REQUIRES: the options stay where they are.
class Settings {
 public:
  // A bool, a number, a text, a list of sizes ("256, 128"), or a Duration in seconds.
  template <class T>
  Setting& add(std::string_view key, T& place, std::string_view effect) {
    return add(key, Setting::Place(&place), effect);
  }
  // One of several words.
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
  // A value with a notation of its own, such as ssp(3). An optional one is "auto" while it is
  // empty.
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
  // Such values by name: `{ items = "ssp(2)" }`.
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

  // The setting that a key sets; of "sync.tables.items" that is sync.tables, and the entry `items`.
  struct Found {
    Setting* setting = nullptr;
    std::string entry;
  };
  Found find(std::string_view key);

  // The first condition of Setting::only() that does not hold, for people: `train.optimizer =
  // "sgd", but that is "adagrad"`; empty: all do, and the setting is in force. A word such as
  // `outer` also stands for outer(8).
  std::string unmet(const Setting& setting);

  std::vector<Setting>& all() { return all_; }

 private:
  Setting& add(std::string_view key, Setting::Place place, std::string_view effect);

  std::vector<Setting> all_;
};

// "3", "true", "ssp(3)"; and the same for a message: `the text "abc"`.
std::string text_of(const Written& value);
std::string shown_as_written(const Written& value);

// "a, b or c" of words in quotes.
std::string words_text(const std::vector<std::string>& words);

}  // namespace hemiola
