#include "hemiola/average/groups/codec.h"

#include <algorithm>
#include <string>

#include "hemiola/average/replicas/messages.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr uint64_t kGroupCodecSalt = 0x96c0;

}  // namespace

GroupCodec::GroupCodec(LinkCodecContext& context, WorkerId self)
    : context_(&context), random_(mix(context.seed, self.value, kGroupCodecSalt)) {}

template <class F>
void GroupCodec::for_each_known(Known& known, const Block& range, F&& f) {
  const Chunking& chunking = context_->chunking;
  known.resize(chunking.count(context_->start.size()));
  for (size_t at = range.from; at < range.end();) {
    const auto chunk = static_cast<uint32_t>(at / chunking.values);
    const std::span<const float> start = chunking.chunk_of(context_->start, chunk);
    if (known[chunk].empty()) known[chunk].assign(start.begin(), start.end());
    const size_t within = at % chunking.values;
    const size_t count = std::min(start.size() - within, range.end() - at);
    f(known[chunk].data() + within, at - range.from, count);
    at += count;
  }
}

void GroupCodec::forget() {
  sent_copies_.clear();
  received_copies_.clear();
}

GroupCodec::Message GroupCodec::compress(std::span<float> x, Random& random) {
  Message message(context_->codec->bytes_for(x.size()));
  message.resize(context_->codec->encode(x, random, message));
  decompress(message, x);
  return message;
}

void GroupCodec::decompress(std::span<const std::byte> message, std::span<float> x) const {
  const DecodeError refusal = context_->codec->decode(message, x);
  if (!refusal.empty()) refuse("an invalid block: " + std::string(refusal));
}

GroupCodec::Message GroupCodec::encode_block(WorkerId to, const Block& range,
                                             std::span<const float> values) {
  std::vector<float>& change = context_->change;
  change.assign(values.begin(), values.end());
  for_each_known(sent_copies_[to], range, [&](const float* known, size_t at, size_t count) {
    vec().subtract(&change[at], known, count);
  });
  Message message = compress(change);
  for_each_known(sent_copies_[to], range, [&](float* known, size_t at, size_t count) {
    vec().add(known, &change[at], count);
  });
  return message;
}

Bytes GroupCodec::decode_block(WorkerId from, const Block& range,
                               std::span<const std::byte> message) {
  MutableBytes block(range.count * sizeof(float));
  const std::span<float> values(reinterpret_cast<float*>(block.data()), range.count);
  decompress(message, values);
  for_each_known(received_copies_[from], range, [&](float* known, size_t at, size_t count) {
    vec().add(known, &values[at], count);
    vec().copy(&values[at], known, count);
  });
  return std::move(block).freeze();
}

}  // namespace hemiola
