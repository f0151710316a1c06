// Sends files over a channel: Offer, Answer, Chunks, Answer. The receiver collects them in a folder
// of its own, verifies them against their manifest, and moves them into place, the manifest last.
// On a new channel the sender repeats its offer, and the answer says where to continue.
#pragma once

#include <deque>
#include <filesystem>
#include <functional>

#include "hemiola/control/messages.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

// The leader's files beside checkpoints and model, in the order in which they are sent.
inline constexpr const char* kReportFiles[] = {"metrics.jsonl", "record.json", "summary.json"};
// Where a machine gets the checkpoint to resume from: in the layout of a run, because a built-in
// model also reads the model beside it.
inline constexpr const char* kResumedCheckpoint = ".earlier/checkpoints/resumed";

// Where it gets LaunchOptions::inputs.
inline constexpr const char* kInputsFolder = ".inputs";

// Whether a program's file may not have this path in the run's folder.
bool is_reserved(const std::string& name);

// Changes whenever the file does, and is the same on machines that share it. 0 if there is none.
uint64_t file_version(const std::string& path);

// The seconds since it was written. Empty if there is none.
std::optional<double> age_of_file(const std::string& path);

// It keeps the files open, so that a slow transfer outlasts their removal.
class OutgoingFiles {
 public:
  // These throw Error if a file is missing.
  // `kept` stands in for a file that has been deleted since it was opened.
  static OutgoingFiles file(const std::string& path, const std::string& name,
                            const net::Fd& kept = {});
  static OutgoingFiles removal(const std::string& name);
  // A checkpoint or model.
  static OutgoingFiles folder(const std::string& path, const std::string& name,
                              bool with_tensors = true);

  const Offer& offer() const { return offer_; }
  void hide_source() { offer_.version = 0; }
  // Returns true if it ends this transfer.
  bool on_answer(const Answer& answer);
  // The Offer, and then Chunks while the receiver wants them. Throws Error if a file has shrunk.
  std::optional<Message> next_message();
  void on_new_channel() { phase_ = Phase::unoffered; }

 private:
  uint64_t add(const std::string& path, const net::Fd& kept = {});  // returns its size

  Offer offer_;
  std::vector<net::Fd> files_;
  enum class Phase : uint8_t { unoffered, offered, wanted } phase_ = Phase::unoffered;
  size_t file_ = 0;
  uint64_t offset_ = 0;  // from the start of that file
};

// Throws Error if a symbolic link would lead the offer's files out of `root`, or if their paths are
// impossible, which no retry would change.
void require_inside(const std::string& root, const Offer& offer);

// The receiving end for one sender. Errors become answers.
class IncomingFiles {
 public:
  // Where the files go.
  struct Place {
    std::string folder;    // empty: they are not wanted
    std::string manifest;  // replaces that of the offer
    std::string scratch;   // `folder` or one above it, on the same file system
    std::function<void()> on_arrival = [] {};
  };
  // It is called for an offer, and again when all bytes are there. It may throw Error.
  using Choose = std::function<Place(const Offer&)>;

  explicit IncomingFiles(Choose choose) : choose_(std::move(choose)) {}
  ~IncomingFiles() { discard(); }

  std::optional<Answer> on(const Offer& offer);
  std::optional<Answer> on(const Chunk& chunk);

  const Offer& offer() const { return offer_; }  // the latest

  // Removes what killed processes have left in a Place::scratch.
  static void clean(const std::string& scratch);

 private:
  // Calls `step`, and returns the last answer if the transfer is then over.
  std::optional<Answer> advance(const std::function<void()>& step);
  void append(std::string_view bytes);
  void verify() const;
  void move_to(const Place& place);
  void discard();

  const Choose choose_;
  Offer offer_;
  std::filesystem::file_time_type written_at_;  // at its sender, by this clock
  std::string staging_;                         // empty unless a transfer is under way
  uint64_t received_bytes_ = 0;
  net::Fd file_;
  uint64_t missing_bytes_ = 0;       // of file_
  std::vector<uint32_t> checksums_;  // of the files that have begun
};

}  // namespace hemiola::fleet
