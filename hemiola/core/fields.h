// The one encoding of messages. A message lists its members once, and they travel in that order:
//
//   struct Claim {
//     uint64_t step = 0;
//     std::vector<uint32_t> indices;
//     auto fields() { return std::tie(step, indices); }
//     bool is_valid() const { return step > 0; }  // optional: decoding fails otherwise
//   };
//
// A member is a string, a vector or an optional of members, or a type that has
//
//  - fields(), or a function fields_of() beside it if it is public;
//  - or else encode(Writer&) and decode(Reader&), for a stored format that is no list of fields;
//  - or else nothing, and is sent as the bytes that it has in memory.
//
// What decodes encodes to the same bytes again.
#pragma once

#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "hemiola/core/wire.h"
#include "hemiola/error.h"

namespace hemiola {

template <class T>
  requires requires(T& value) { value.fields(); }
auto fields_of(T& value) {
  return value.fields();
}

template <class T>
concept HasFields = requires(T& value) { fields_of(value); };
template <class T>
concept HasOwnCoding = requires(Reader& in) { T::decode(in); };
template <class T>
concept IsSentAsBytes = Packed<T> && !HasFields<T> && !HasOwnCoding<T>;

template <class T>
inline constexpr bool kIsVector = false;
template <class T>
inline constexpr bool kIsVector<std::vector<T>> = true;
template <class T>
inline constexpr bool kIsOptional = false;
template <class T>
inline constexpr bool kIsOptional<std::optional<T>> = true;

template <class T>
void put_fields(Writer& out, const T& value) {
  if constexpr (std::is_same_v<T, std::string>) {
    out.put_text(value);
  } else if constexpr (kIsOptional<T>) {
    out.put(value.has_value());
    if (value) put_fields(out, *value);
  } else if constexpr (kIsVector<T>) {
    if constexpr (IsSentAsBytes<typename T::value_type>) {
      out.put_all(std::span(value));
    } else {
      out.put(static_cast<uint32_t>(value.size()));
      for (const auto& item : value) put_fields(out, item);
    }
  } else if constexpr (HasFields<T>) {
    std::apply([&](const auto&... field) { (put_fields(out, field), ...); },
               fields_of(const_cast<T&>(value)));
  } else if constexpr (HasOwnCoding<T>) {
    value.encode(out);
  } else {
    out.put(value);
  }
}

// Reads into a value that is as its constructor has left it.
template <class T>
void get_fields(Reader& in, T& value) {
  if constexpr (std::is_same_v<T, std::string>) {
    value = in.get_text();
  } else if constexpr (kIsOptional<T>) {
    if (in.get<bool>()) get_fields(in, value.emplace());
  } else if constexpr (kIsVector<T>) {
    if constexpr (IsSentAsBytes<typename T::value_type>) {
      value = in.get_all<typename T::value_type>();
    } else {
      const auto length = in.get<uint32_t>();
      if (length > in.longest_list) in.fail();
      while (in.ok() && value.size() < length) get_fields(in, value.emplace_back());
    }
  } else if constexpr (HasFields<T>) {
    std::apply([&](auto&... field) { (get_fields(in, field), ...); }, fields_of(value));
  } else if constexpr (HasOwnCoding<T>) {
    value = T::decode(in);
  } else {
    value = in.get<T>();
  }
  if constexpr (std::is_same_v<T, ErrorCode>) {
    if (value > kLastErrorCode) in.fail();
  } else if constexpr (requires { value.is_valid(); }) {
    if (!value.is_valid()) in.fail();
  }
}

template <class Message>
Bytes encode(const Message& message) {
  Writer out;
  put_fields(out, message);
  return std::move(out).take();
}

template <class Message>
std::string encode_as_text(const Message& message) {
  return as_text(encode(message));
}

// Returns nullopt unless the bytes are exactly one valid message.
template <class Message>
std::optional<Message> try_decode(Reader in) {
  Message message{};
  get_fields(in, message);
  return in.finished() ? std::optional(std::move(message)) : std::nullopt;
}
template <class Message>
std::optional<Message> try_decode(const Bytes& body) {
  return try_decode<Message>(Reader(body));
}
template <class Message>
std::optional<Message> try_decode(std::string_view text) {
  return try_decode<Message>(Reader(std::as_bytes(std::span(text))));
}

}  // namespace hemiola
