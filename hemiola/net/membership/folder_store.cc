#include "hemiola/net/membership/folder_store.h"

#include <unistd.h>

#include <condition_variable>
#include <fstream>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/net/socket.h"

namespace hemiola::net {
namespace {

class FolderStore final : public MembershipStore {
 public:
  FolderStore(std::string path, std::function<void()> over)
      : path_(std::move(path)), over_(std::move(over)) {}

  void start(std::function<void(Event)> tell) override {
    tell_ = std::move(tell);
    thread_ = std::jthread([this](const std::stop_token& ended) { run(ended); });
  }

  void propose(Outbox::Proposal proposal) override {
    const std::lock_guard lock(mutex_);
    proposals_.push_back(std::move(proposal));
    proposed_.notify_one();
  }

 private:
  std::string next_file() const {
    return path_ + "." + std::to_string(membership_.generation.value);
  }

  void run(const std::stop_token& ended) {
    while (read_next()) {
    }
    tell_(MembershipStored{membership_});
    while (!ended.stop_requested()) {
      std::unique_lock lock(mutex_);
      proposed_.wait_for(lock, ended, std::chrono::milliseconds(20),
                         [&] { return !proposals_.empty(); });
      const auto proposals = std::exchange(proposals_, {});
      lock.unlock();
      while (read_next()) tell_(MembershipStored{membership_});
      for (const Outbox::Proposal& proposal : proposals) try_to_store(proposal);
      if (over_ && is_over_in_folder(path_)) std::exchange(over_, nullptr)();
    }
  }

  bool read_next() {
    std::ifstream in(next_file(), std::ios::binary);
    const auto next =
        decode_membership(Bytes::copy_of(std::string(std::istreambuf_iterator(in), {})));
    if (next) membership_ = *next;
    return next.has_value();
  }

  void try_to_store(const Outbox::Proposal& proposal) {
    if (proposal.after == membership_.generation &&
        proposal.membership.generation > membership_.generation) {
      std::string draft = path_ + "-XXXXXX";
      const Bytes bytes = encode_membership(proposal.membership);
      const Fd file(::mkstemp(draft.data()));
      const bool whole =
          std::cmp_equal(::write(file.get(), bytes.data(), bytes.size()), bytes.size());
      const int error = whole && ::link(draft.c_str(), next_file().c_str()) == 0 ? 0 : errno;
      ::unlink(draft.c_str());
      if (!read_next())
        return tell_(StoreLost{"cannot write " + draft + ": " + system_text(error)});
    }
    tell_(MembershipStored{membership_});
  }

  const std::string path_;
  std::function<void()> over_;
  std::function<void(Event)> tell_;
  Membership membership_;
  std::mutex mutex_;
  std::condition_variable_any proposed_;
  std::vector<Outbox::Proposal> proposals_;
  std::jthread thread_;
};

}  // namespace

std::unique_ptr<MembershipStore> membership_in_folder(const std::string& path,
                                                      std::function<void()> over) {
  return std::make_unique<FolderStore>(path, std::move(over));
}

bool has_begun_in_folder(const std::string& path) { return std::ifstream(path + ".0").is_open(); }
void end_in_folder(const std::string& path) { std::ofstream(path + ".over").close(); }
bool is_over_in_folder(const std::string& path) { return std::ifstream(path + ".over").is_open(); }

}  // namespace hemiola::net
