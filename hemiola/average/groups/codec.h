// Compression of the messages of the synchronisation method `groups` (groups.h), in which workers
// average their copies of the model within small groups, and the groups average with each other. A
// *codec* is a method of lossy compression, such as quantisation.
//
// The model is cut into *blocks*, which are contiguous ranges of its parameters. Each member of a
// group averages one block, as its *owner*, and returns to each other member a *delta*, the change
// that takes that member's values to the mean.
//
// A member does not send its values of a block, but their difference from the values that the owner
// last knew it to have. Member and owner both track these known values by adding up the decoded
// differences, as in schemes/link_copies.h, so the codec's error is part of the next difference.
//
// The owner encodes the other members' deltas, and subtracts what they decode to from its own
// values instead of setting these to the mean. The sum over the group is therefore preserved
// despite the compression error. The error of a delta is not added to a later delta, so `groups`
// accepts only codecs with small errors, namely bf16 and quantisation to 8 or 4 bits
// (require_codec_fits() in replicas/strategy.h).
//
// When two groups average with each other (a *trade*), the difference between the two groups' means
// is sent to all members of both, who add the multiple of it that takes their group's mean to the
// joint mean. Each range of values has one owner in each of the two groups, and these two encode
// the difference with the same random numbers, so both groups decode the same difference.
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
  // `context` holds the codec and its buffers, and must outlive this object.
  GroupCodec(LinkCodecContext& context, WorkerId self);

  using Message = std::vector<std::byte>;

  // Encodes `values` for their owner `to`, a worker of another node. `range` is their place in the
  // model, and is a part of a block that fits into one message.
  Message encode_block(WorkerId to, const Block& range, std::span<const float> values);
  // Decodes a message and returns the sender's values in `range`, as the bytes of floats.
  // Throws InvalidMessage if the message is invalid.
  Bytes decode_block(WorkerId from, const Block& range, std::span<const std::byte> message);
  // Forgets the sums of the decoded differences. Called when the workers are regrouped.
  void forget();

  // Encodes x, which is a delta or the difference between two groups' means, and replaces it by
  // what the message decodes to.
  Message compress(std::span<float> x) { return compress(x, random_); }
  Message compress(std::span<float> x, Random& random);
  // Throws InvalidMessage for an invalid message.
  void decompress(std::span<const std::byte> message, std::span<float> x) const;
  // Random numbers for data that two workers must encode identically. `trade_id` identifies the
  // trade, and `range_id` the range of values. Equal arguments give equal numbers on every worker.
  Random shared_random(uint64_t trade_id, uint64_t range_id) const {
    return Random(mix(context_->seed, trade_id, range_id));
  }

 private:
  // The values that this worker and one other have both reconstructed from the decoded differences.
  // They are stored by *chunk*, a fixed-size range of the model. Most chunks never travel between
  // the two workers, and stay empty.
  using Known = std::vector<std::vector<float>>;

  // Calls f(known values, offset in `range`, count) for each contiguous part of the range.
  template <class F>
  void for_each_known(Known& known, const Block& range, F&& f);

  LinkCodecContext* context_;
  Random random_;
  // For each other worker, `sent_copies_` has this worker's values as the other knows them, and
  // `received_copies_` has the other's values as this worker knows them.
  std::map<WorkerId, Known> sent_copies_, received_copies_;
};

}  // namespace hemiola
