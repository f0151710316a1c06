#include "hemiola/runtime/position/variables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/error.h"

namespace hemiola::runtime {

Variables::Variable Variables::in_place(const std::string& name, std::span<std::byte> bytes) {
  const auto save = [bytes] { return as_text(bytes); };
  const auto load = [name, bytes](std::string_view saved) {
    if (saved.size() != bytes.size()) {
      throw Error(
          fmt::format("state `{}` has {} bytes, but {} in the checkpoint; resume with the "
                      "program that wrote it",
                      name, bytes.size(), saved.size()));
    }
    std::memcpy(bytes.data(), saved.data(), bytes.size());
  };
  return {save, load};
}

void Variables::add(const std::string& name, Variable variable) {
  if (!variables_.emplace(name, std::move(variable)).second) {
    throw Error(fmt::format("state `{}` is registered twice", name));
  }
}

SavedVariables Variables::save() const {
  SavedVariables saved;
  for (const auto& [name, variable] : variables_) {
    saved[name] = std::make_shared<const std::string>(variable.save());
    if (saved[name]->size() > UINT32_MAX)
      throw Error(fmt::format("state `{}` has over 4 GB; register its parts separately", name));
  }
  return saved;
}

void Variables::save_counters(SavedVariables& into) const {
  for (const auto& [name, variable] : variables_) {
    if (variable.is_counter) into[name] = std::make_shared<const std::string>(variable.save());
  }
}

bool Variables::differ_only_in_counters(const SavedVariables& a, const SavedVariables& b) const {
  return std::ranges::all_of(variables_, [&](const auto& entry) {
    return entry.second.is_counter || *a.at(entry.first) == *b.at(entry.first);
  });
}

void Variables::load(const SavedVariables& saved) const {
  for (const auto& [name, variable] : variables_) {
    if (const auto found = saved.find(name); found != saved.end()) {
      variable.load(*found->second);
    } else if (!variable.is_counter) {
      throw Error(
          fmt::format("the checkpoint has no state `{}`; resume with the program that wrote "
                      "it, or start from its saved model",
                      name));
    }
  }
}

}  // namespace hemiola::runtime
