// Compression of the messages of the scheme `groups` (groups.h).
//
// A member sends a block as the difference from the values that the owner last knew it to have, as
// in schemes/link_copies.h, so the codec's error is part of the next difference.
//
// The owner subtracts the other members' decoded deltas from its own values instead of setting
// these to the mean, which preserves the group's sum. Deltas have no error feedback, so
// require_codec_fits() accepts only codecs with small errors.
//
// In a trade, both owners of a range encode the difference between the groups' means with the same
// random numbers, so both groups decode the same difference.
#pragma once

#include <map>
#include <span>
#include <vector>

#include "hemiola/average/groups/plan.h"
#include "hemiola/average/schemes/link_copies.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/random.h"

namespace hemiola {

class GroupCodec {
 public:
  // `context` must outlive this object.
  GroupCodec(LinkCodecContext& context, WorkerId self);

  using Message = std::vector<std::byte>;

  // `to` is a worker of another node. `range` is a part of its block that fits into one message.
  Message encode_block(WorkerId to, const Block& range, std::span<const float> values);
  // Returns the sender's values in `range`, as floats. Throws InvalidMessage.
  Bytes decode_block(WorkerId from, const Block& range, std::span<const std::byte> message);
  // Forgets the known values when the workers are regrouped.
  void forget();

  // Encodes x, and replaces it by what the message decodes to.
  Message compress(std::span<float> x) { return compress(x, random_); }
  Message compress(std::span<float> x, Random& random);
  // Throws InvalidMessage for an invalid message.
  void decompress(std::span<const std::byte> message, std::span<float> x) const;
  // Equal arguments give equal random numbers on every worker.
  Random shared_random(uint64_t trade_id, uint64_t range_id) const {
    return Random(mix(context_->seed, trade_id, range_id));
  }

 private:
  // By chunk: the values that two workers have both reconstructed. Most chunks stay empty.
  using Known = std::vector<std::vector<float>>;

  // Calls f(known values, offset in `range`, count) for each contiguous part of the range.
  template <class F>
  void for_each_known(Known& known, const Block& range, F&& f);

  LinkCodecContext* context_;
  Random random_;
  std::map<WorkerId, Known> sent_copies_, received_copies_;
};

}  // namespace hemiola
