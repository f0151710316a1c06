// A file system that fails or crashes at a chosen call, and can simulate a power failure. It writes
// real files but does not really sync, which would take most of a test's time.
#pragma once

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola::test {

// If the chosen call is a write, half of its bytes are written before it fails.
enum class Fault : uint8_t {
  none,
  crash,       // this call and all later ones fail with EIO
  full,        // this call fails with ENOSPC; later calls succeed
  stays_full,  // this call and all later ones fail with ENOSPC
};

// The calls that change or sync the disk are numbered from 0. The class is thread-safe.
class FaultyDisk final : public FileStore {
 public:
  struct Plan {
    uint64_t at = UINT64_MAX;  // the number of the call at which the fault occurs
    Fault fault = Fault::none;
    uint64_t seed = 1;                  // decides what lose_power() loses
    std::chrono::milliseconds slow{0};  // how long each write and each sync takes
  };

  explicit FaultyDisk(Plan plan) : plan_(plan), random_(mix(plan.seed, plan.at)) {}

  uint64_t calls() const {
    const std::lock_guard lock(mutex_);
    return calls_;
  }

  int create(const std::string& path, std::unique_ptr<File>& file) const override {
    const std::lock_guard lock(mutex_);
    if (const int error = step(); error != 0) return error;
    std::unique_ptr<File> real;
    if (const int error = disk().create(path, real); error != 0) return error;
    unsynced_[path] = 0;
    undo_in(path, [path] { std::filesystem::remove(path); });
    file = std::make_unique<FaultyFile>(*this, path, std::move(real));
    return 0;
  }

  int rename(const std::string& from, const std::string& to) const override {
    const std::lock_guard lock(mutex_);
    if (const int error = step(); error != 0) return error;
    const std::string old = content(to);
    const bool replaces = std::filesystem::exists(to);
    if (const int error = disk().rename(from, to); error != 0) return error;
    if (auto node = unsynced_.extract(from)) {
      node.key() = to;
      unsynced_.insert(std::move(node));
    }
    undo_in(to, [this, from, to, old, replaces] {
      if (!std::filesystem::exists(to)) return;
      std::filesystem::rename(to, from);
      unsynced_.erase(to);
      if (replaces) std::ofstream(to, std::ios::binary) << old;
    });
    return 0;
  }

  int remove(const std::string& path) const override {
    const std::lock_guard lock(mutex_);
    if (const int error = step(); error != 0) return error;
    const bool folder = std::filesystem::is_directory(path);
    const std::string old = folder ? "" : content(path);
    if (const int error = disk().remove(path); error != 0) return error;
    undo_in(path, [path, folder, old] {
      if (folder) {
        std::filesystem::create_directory(path);
      } else {
        std::ofstream(path, std::ios::binary) << old;
      }
    });
    return 0;
  }

  int make_folder(const std::string& path) const override {
    const std::lock_guard lock(mutex_);
    if (const int error = step(); error != 0) return error;
    if (const int error = disk().make_folder(path); error != 0) return error;
    undo_in(path, [path] { std::filesystem::remove_all(path); });
    return 0;
  }

  int sync_folder(const std::string& path) const override {
    const std::lock_guard lock(mutex_);
    if (const int error = step(); error != 0) return error;
    undo_.erase(key_of(path));
    return std::filesystem::is_directory(path) ? 0 : ENOENT;
  }

  // Undoes a random number of each folder's latest unsynced changes, and truncates unsynced files.
  void lose_power() const {
    const std::lock_guard lock(mutex_);
    for (const auto& [path, synced] : unsynced_) {
      if (!std::filesystem::is_regular_file(path)) continue;
      const auto size = std::filesystem::file_size(path);
      std::filesystem::resize_file(path, synced + random_.below(size - synced + 1));
    }
    for (auto& [folder, steps] : undo_) {
      const size_t lost = random_.below(steps.size() + 1);
      for (size_t i = 0; i < lost; ++i) {
        steps.back()();
        steps.pop_back();
      }
    }
    undo_.clear();
    unsynced_.clear();
  }

 private:
  class FaultyFile final : public File {
   public:
    FaultyFile(const FaultyDisk& owner, std::string path, std::unique_ptr<File> real)
        : owner_(owner), path_(std::move(path)), real_(std::move(real)) {}

    int write(std::span<const std::byte> bytes) override {
      std::this_thread::sleep_for(owner_.plan_.slow);
      const std::lock_guard lock(owner_.mutex_);
      const bool was_dead = owner_.dead_;
      const int error = owner_.step();
      if (error != 0 && !was_dead) half(bytes);
      return error != 0 ? error : real_->write(bytes);
    }
    int sync() override {
      std::this_thread::sleep_for(owner_.plan_.slow);
      const std::lock_guard lock(owner_.mutex_);
      if (const int error = owner_.step(); error != 0) return error;
      owner_.unsynced_.erase(path_);
      real_.reset();
      return 0;
    }

   private:
    void half(std::span<const std::byte> bytes) {
      HEMIOLA_CHECK(real_->write(bytes.first(bytes.size() / 2)) == 0);
    }

    const FaultyDisk& owner_;
    const std::string path_;
    std::unique_ptr<File> real_;
  };

  // Counts a call, and returns the error to inject into it, or 0.
  int step() const {
    if (dead_) return EIO;
    const uint64_t call = calls_++;
    const bool hit = plan_.fault == Fault::stays_full ? call >= plan_.at : call == plan_.at;
    if (!hit || plan_.fault == Fault::none) return 0;
    if (plan_.fault != Fault::crash) return ENOSPC;
    dead_ = true;
    return EIO;
  }

  static std::string key_of(const std::string& folder) {
    return std::filesystem::weakly_canonical(folder).string();
  }
  void undo_in(const std::string& path, std::function<void()> undo) const {
    const std::string folder = std::filesystem::path(path).parent_path();
    undo_[key_of(folder.empty() ? "." : folder)].push_back(std::move(undo));
  }
  static std::string content(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  const Plan plan_;
  mutable std::mutex mutex_;
  mutable Random random_;
  mutable uint64_t calls_ = 0;
  mutable bool dead_ = false;                         // a crash has occurred
  mutable std::map<std::string, uint64_t> unsynced_;  // by file: how many bytes are durable
  // By folder: the functions that undo its unsynced changes, oldest first.
  mutable std::map<std::string, std::vector<std::function<void()>>> undo_;
};

struct DiskWithOwnRename final : FileStore {
  // Change it only while no file is being written.
  std::function<int(const std::string& from, const std::string& to)> replacement;

  int rename(const std::string& from, const std::string& to) const override {
    return replacement ? replacement(from, to) : disk().rename(from, to);
  }
  int create(const std::string& path, std::unique_ptr<File>& file) const override {
    return disk().create(path, file);
  }
  int remove(const std::string& path) const override { return disk().remove(path); }
  int make_folder(const std::string& path) const override { return disk().make_folder(path); }
  int sync_folder(const std::string& path) const override { return disk().sync_folder(path); }
};

}  // namespace hemiola::test
