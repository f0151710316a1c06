// A question and its answer, as texts, between two processes of one machine, over a socket that
// only its user can reach.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/net/socket.h"

namespace hemiola::net {

class Questions {
 public:
  // Listens at the Unix socket `path`, and removes it at the end. Throws Error.
  explicit Questions(const std::string& path);
  ~Questions();
  Questions(const Questions&) = delete;
  Questions& operator=(const Questions&) = delete;

  int fd() const { return listener_.get(); }  // readable when a question waits
  // Answers all questions that wait. Waits 2 s for a client that says nothing.
  void serve(const std::function<std::string(const std::string&)>& answer);

 private:
  const std::string path_;
  Fd listener_;
};

// nullopt: nobody listens there. Empty: the listener gave no answer in time.
std::optional<std::string> ask(const std::string& path, const std::string& question);

}  // namespace hemiola::net
