// The order of work on streams. Kernels and copies really run at once, so this class restores what
// a program that omits a wait would see on a GPU:
//
// 1. The target of a download holds garbage until the host has waited for it.
// 2. It stays garbage if the download's stream has not waited for the last write to the source.
// 3. The source of an upload must not change until the host has waited for it.
//
// It does not notice races between two kernels. It also knows when each stream's work would end.
#pragma once

#include <algorithm>
#include <cstring>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "python/tests/device/runtime/bus.h"
#include "python/tests/device/runtime/memory.h"

namespace fake_cuda {

using StreamId = long;  // negative for the default stream of a GPU

// A place in the order of all work.
struct Point {
  long last_of(StreamId stream) const {
    const auto known = last.find(stream);
    return known == last.end() ? 0 : known->second;
  }

  void advance(const Point& to) {
    for (const auto& [stream, number] : to.last) last[stream] = std::max(last[stream], number);
    time = std::max(time, to.time);
  }

  // For each stream, the number of its last operation before this point (Mattern, 1989).
  std::map<StreamId, long> last;
  Time time;  // when all of those have ended
};

class Streams {
 public:
  const Point& end_of(StreamId stream) { return ends_[stream]; }

  // The point after all work on the streams that `is_included` accepts.
  Point end_of_all(auto is_included) const {
    Point point;
    for (const auto& [stream, end] : ends_) {
      if (is_included(stream)) point.advance(end);
    }
    return point;
  }

  void follow(StreamId stream, const Point& earlier) { ends_[stream].advance(earlier); }

  // Adds an operation that does not end before `time`, and returns its number.
  long enqueue(StreamId stream, Time time = {}) {
    Point& end = ends_[stream];
    end.time = std::max(end.time, time);
    return ++end.last[stream];
  }

  // How many default streams a wait for `point` leaves empty. Each operation counts only once.
  long drain(const Point& point) {
    long count = 0;
    for (const auto& [stream, number] : point.last) {
      const bool is_emptied = stream < 0 && number == end_of(stream).last_of(stream);
      if (is_emptied && std::exchange(drained_[stream], number) != number) ++count;
    }
    return count;
  }

  void write(StreamId stream, Range target) {
    writes_.insert_or_assign({target.start, target.size}, begin(stream, target));
  }

  void download(StreamId stream, Range host, const char* source) {
    finish_earlier_transfers(stream, host);
    std::string values(source, host.size);
    for (const auto& [_, write] : writes_) {
      if (write.range.overlaps({source, host.size}) && !write.precedes(end_of(stream))) {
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
  void finish(const Point& point) {
    finish_transfers([&](const Transfer& transfer) { return transfer.precedes(point); });
    std::erase_if(writes_, [&](const auto& entry) { return entry.second.precedes(point); });
  }

  bool has_side_download(const Point& point) const {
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
    bool precedes(const Point& point) const { return number <= point.last_of(stream); }

    StreamId stream;
    long number;
    Range range;
  };

  // Its range is the one on the host.
  struct Transfer : Operation {
    bool is_download;
    std::string values;
  };

  Operation begin(StreamId stream, Range range) { return {stream, enqueue(stream), range}; }

  // A stream may use the same host memory twice without a wait in between.
  void finish_earlier_transfers(StreamId stream, Range host) {
    finish_transfers([&](const Transfer& transfer) {
      return transfer.range.overlaps(host) && transfer.precedes(end_of(stream));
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

  std::map<StreamId, Point> ends_;
  std::map<StreamId, long> drained_;  // the operation that drain() has counted last
  // These two have only the operations for which the host has not waited.
  std::map<std::pair<char*, size_t>, Operation> writes_;
  std::list<Transfer> transfers_;
  bool has_changed_upload_ = false;
};

}  // namespace fake_cuda
