// The variables in a snapshot: those of Run::state(), and the counters of the runtime's own
// classes.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/runtime/position/position.h"

namespace hemiola::runtime {

class Variables {
 public:
  struct Variable {
    std::function<std::string()> save;
    std::function<void(std::string_view)> load;
    bool is_counter = false;
  };
  static Variable in_place(const std::string& name, std::span<std::byte> bytes);

  void add(const std::string& name, Variable variable);
  // Unlike the program's variables, counters may change within a loop over blocks.
  template <class T>
  void add_counters(const std::string& name, T& counters) {
    Variable variable = in_place(name, std::as_writable_bytes(std::span(&counters, 1)));
    variable.is_counter = true;
    add("hemiola: " + name, std::move(variable));
  }

  SavedVariables save() const;
  void save_counters(SavedVariables& into) const;
  bool differ_only_in_counters(const SavedVariables& a, const SavedVariables& b) const;
  void load(const SavedVariables& saved) const;

 private:
  std::map<std::string, Variable> variables_;
};

}  // namespace hemiola::runtime
