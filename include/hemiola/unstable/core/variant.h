// A std::variant that can be copied when memory is short. The copy constructor of GCC 16's library
// crashes if it fails to copy a string or a vector, because it then destroys an alternative that
// does not exist. Only a variant that has nothing but these and plain values is affected.
#pragma once

#include <variant>

namespace hemiola {

template <class... Alternatives>
struct Variant : std::variant<Alternatives...> {
  using Base = std::variant<Alternatives...>;
  using Base::Base;
  Variant() = default;
  Variant(const Variant& other)
      : Base(std::visit([](const auto& value) { return Base(value); }, other)) {}
  Variant(Variant&&) = default;
  Variant& operator=(const Variant&) = default;
  Variant& operator=(Variant&&) = default;
  ~Variant() = default;
};

}  // namespace hemiola
