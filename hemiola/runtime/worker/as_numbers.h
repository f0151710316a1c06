// Sums and their kept results consist of doubles. They carry a message as one word of its encoding
// in each.
#pragma once

#include <cstring>
#include <vector>

#include "hemiola/core/fields.h"

namespace hemiola::runtime {

template <class Message>
std::vector<double> as_numbers(const Message& message) {
  const Bytes bytes = encode(message);
  std::vector<uint32_t> words((bytes.size() + 3) / 4);
  std::memcpy(words.data(), bytes.data(), bytes.size());
  return {words.begin(), words.end()};
}

template <class Message>
Message from_numbers(const auto& numbers) {
  std::vector<uint32_t> words;
  for (const double number : numbers)  // a checkpoint may come from a stranger
    words.push_back(number >= 0 && number <= UINT32_MAX ? static_cast<uint32_t>(number) : 0);
  Reader in(std::as_bytes(std::span(words)));
  Message message;
  get_fields(in, message);
  return message;
}

// Collective. Returns the leader's message.
template <class Message>
Message from_leader(auto& generation, const Message& own) {
  const auto numbers = generation.is_leader() ? as_numbers(own) : std::vector<double>();
  return from_numbers<Message>(generation.all_gather({numbers.begin(), numbers.end()}));
}

}  // namespace hemiola::runtime
