// Packed copies of a job's data (data/cache/data_cache.h), between nodes that do not all see its files.
//
// A node that sees them gives its copies to others (OwnCopies). One that does not (ReceivedCopies)
// maps files of the same size, into which the others' bytes come when they are first read. It keeps
// them, and a digest of each part, so that a later run asks only for parts that are not here or
// damaged.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "data/cache/data_cache.h"
#include "data/files/late_parts.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola {

class JobCopies : public FarCopies {
 public:
  // Where a file of a copy is, by the name that FarCopies of another node ask for. Throws Error
  // for any other name, and if it is not here.
  virtual std::string place(const std::string& name) = 0;
};

// Thread safety: made() and read() in one thread, place() in another.
class OwnCopies final : public JobCopies {
 public:
  // `make`: reads the data again and makes copies of all sets, which small ones do not have.
  explicit OwnCopies(std::function<void()> make) : make_(std::move(make)) {}

  std::optional<uint64_t> map(const std::string&, const VisitFields&) override { return {}; }
  void made(const std::string& set, const std::string& folder) override;
  // The data are read. Until then others are told to wait.
  void ready() { ready_ = true; }
  std::string place(const std::string& name) override;

 private:
  std::string folder_of_set(const std::string& set);

  const std::function<void()> make_;
  std::atomic<bool> ready_{false};
  std::mutex mutex_;
  std::map<std::string, std::string> folders_;  // by set; guarded by mutex_
};

struct ReceivedOptions {
  std::string folder;        // of packed copies
  std::string data;          // text that tells these data and how they are read from others
  std::vector<NodeId> from;  // are asked in this order
  Ask ask;
  std::function<void(const std::string& why)> stop;  // ends this node's job
};

class ReceivedCopies final : public JobCopies {
 public:
  explicit ReceivedCopies(ReceivedOptions options);
  // REQUIRES: the job is over, or `ask` throws JobEnded; the sets are gone.
  ~ReceivedCopies() override;

  std::optional<uint64_t> map(const std::string& set, const VisitFields& fields) override;
  void made(const std::string&, const std::string&) override {}
  std::string place(const std::string& name) override;

 private:
  class Array;
  class Mapping;

  std::string manifest_of(const std::string& set);
  void bring(const Array& array, size_t part);
  void bring_late(const Array& array, size_t part);
  Bytes fetch(const Array& array, size_t part, uint64_t offset);

  const ReceivedOptions options_;
  std::atomic<size_t> server_{0};  // the place in options_.from of the node that answered last
  uint64_t data_ = 0;              // digest of the first set, from which others are worked out
  std::mutex mutex_;               // guards the next two
  std::map<std::string, std::string> manifests_;                // of sets that are mapped
  std::map<std::string, std::shared_ptr<const Array>> arrays_;  // by set and file
  LateParts late_;
  std::vector<std::thread> threads_;  // bring parts
};

}  // namespace hemiola
