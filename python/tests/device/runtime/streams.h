// The order of work on streams. Kernels and copies really run at once, so this class restores what
// a program that omits a wait would see on a GPU:
//
// 1. The target of a download holds garbage until the host has waited for it.
// 2. It stays garbage if the download's stream has not waited for the last write to the source.
// 3. The source of an upload must not change until the host has waited for it.
//
// It does not notice races between two kernels.
#pragma once

#include <algorithm>
#include <cstring>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "python/tests/device/runtime/memory.h"

namespace fake_cuda {

using StreamId = long;  // negative for the default stream of a GPU

// For each stream, the number of the last operation that precedes some point (Mattern, 1989).
using VectorClock = std::map<StreamId, long>;

inline void advance(VectorClock& clock, const VectorClock& to) {
  for (const auto& [stream, number] : to) clock[stream] = std::max(clock[stream], number);
}

class Streams {
 public:
  const VectorClock& clock(StreamId stream) { return clocks_[stream]; }

  // The point after all work on the streams that `is_included` accepts.
  VectorClock end_of(auto is_included) const {
    VectorClock point;
    for (const auto& [stream, clock] : clocks_) {
      if (is_included(stream)) advance(point, clock);
    }
    return point;
  }

  void follow(StreamId stream, const VectorClock& earlier) { advance(clocks_[stream], earlier); }

  void write(StreamId stream, Range target) {
    writes_.insert_or_assign({target.start, target.size}, begin(stream, target));
  }

  void download(StreamId stream, Range host, const char* source) {
    finish_earlier_transfers(stream, host);
    std::string values(source, host.size);
    for (const auto& [_, write] : writes_) {
      if (write.range.overlaps({source, host.size}) && !write.precedes(clock(stream))) {
        values.assign(host.size, kGarbage);
      }
    }
    std::memset(host.start, kGarbage, host.size);
    transfers_.push_back({begin(stream, host), true, std::move(values)});
  }

  void upload(StreamId stream, Range host, char* target) {
    finish_earlier_transfers(stream, host);
    std::memcpy(target, host.start, host.size);
    transfers_.push_back({begin(stream, host), false, {host.start, host.size}});
  }

  // The host has waited for everything that precedes `point`.
  void finish(const VectorClock& point) {
    finish_transfers([&](const Transfer& transfer) { return transfer.precedes(point); });
    std::erase_if(writes_, [&](const auto& entry) { return entry.second.precedes(point); });
  }

  bool has_side_download(const VectorClock& point) const {
    for (const Transfer& transfer : transfers_) {
      if (transfer.is_download && transfer.stream > 0 && transfer.precedes(point)) return true;
    }
    return false;
  }

  // Whether rule 3 was broken since the last call.
  bool take_changed_upload() { return std::exchange(has_changed_upload_, false); }

 private:
  static constexpr char kGarbage = 0x7f;

  struct Operation {
    bool precedes(const VectorClock& point) const {
      const auto known = point.find(stream);
      return known != point.end() && number <= known->second;
    }

    StreamId stream;
    long number;
    Range range;
  };

  // Its range is the one on the host.
  struct Transfer : Operation {
    bool is_download;
    std::string values;
  };

  Operation begin(StreamId stream, Range range) {
    return {stream, ++clocks_[stream][stream], range};
  }

  // A stream may use the same host memory twice without a wait in between.
  void finish_earlier_transfers(StreamId stream, Range host) {
    finish_transfers([&](const Transfer& transfer) {
      return transfer.range.overlaps(host) && transfer.precedes(clock(stream));
    });
  }

  void finish_transfers(auto is_due) {
    transfers_.remove_if([&](const Transfer& transfer) {
      if (!is_due(transfer)) return false;
      const Range host = transfer.range;
      if (transfer.is_download) {
        std::memcpy(host.start, transfer.values.data(), host.size);
      } else if (transfer.values != std::string_view(host.start, host.size)) {
        has_changed_upload_ = true;
      }
      return true;
    });
  }

  std::map<StreamId, VectorClock> clocks_;
  // These two have only the operations for which the host has not waited.
  std::map<std::pair<char*, size_t>, Operation> writes_;
  std::list<Transfer> transfers_;
  bool has_changed_upload_ = false;
};

}  // namespace fake_cuda
