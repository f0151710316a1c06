// The secret with which a job's processes authenticate each other. Users know it as the *token*.
#pragma once

#include <string>

namespace hemiola {

// 32 random bytes.
std::string random_secret();
std::string random_token();  // the same in hexadecimal

// Throws Error unless only its owner has access to the file and the secret has at least 32 bytes.
std::string read_secret_file(const std::string& file);

// The token in `file` or, if that is empty, in HEMIOLA_TOKEN; empty if there is none. It removes
// the variable, which scripts might log. Throws Error.
std::string take_token(const std::string& file);

// The token of this user's jobs under a scheduler, whose machines usually share the home folder.
// The first caller makes it. Throws Error.
std::string token_in_home(const std::string& home);

}  // namespace hemiola
