// The messages with which a node fetches a snapshot. Requests are sent again after a link has
// broken, and answers that are not expected are dropped.
#pragma once

#include "hemiola/transfer/snapshot.h"

namespace hemiola::transfer {

// As Request::waits_before, it addresses a relay.
inline constexpr uint32_t kWaitsForEver = UINT32_MAX;

// Kind::ask_snapshot. With a `size` it asks for that range of the concatenated parts, and otherwise
// for the listing.
struct Request {
  uint64_t download = 0;  // the answer repeats it
  std::string name;
  uint64_t id = 0;  // 0: whichever has that name
  // The answer waits until the holder has all bytes below offset + size.
  uint64_t offset = 0;
  uint32_t size = 0;
  uint32_t waits_before = 0;  // see Wanted
  bool is_race = false;       // the listing is padded, so that the faster link delivers it first

  auto fields() { return std::tie(download, name, id, offset, size, waits_before, is_race); }
};

// Kind::snapshot_listing. Without a listing it refuses either kind of request.
struct Answer {
  uint64_t download = 0;
  std::optional<Snapshot> listing = {};
  std::string refusal = {};
  uint64_t offset = 0;  // of the request
  std::string padding = {};

  auto fields() { return std::tie(download, listing, refusal, offset, padding); }
};

// Kind::snapshot_range begins with this, and the bytes follow.
struct RangeHead {
  uint64_t download = 0;
  uint64_t offset = 0;
};

}  // namespace hemiola::transfer
