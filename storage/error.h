// Storage errors, classified by how the caller must react.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string>

#include "common/base/result.h"

namespace vow::storage {

enum class Fault : std::uint8_t {
  no_space,        // disk full or too many open files; nothing changed: step down and retry
  failed,          // an I/O error left the disk in an unknown state: stop without retrying
  corrupt,         // the data differs from what was written: do not start, restore from peers
  wrong_identity,  // the store belongs to another node or cluster: do not start
  wrong_version,   // written in an unsupported format version: do not start
  not_found,       // the store, file or snapshot does not exist
};

// Returns true if the process or the system is out of file descriptors. Like a full disk, this is transient.
[[nodiscard]] inline bool is_out_of_descriptors(int error_number) {
  return error_number == EMFILE || error_number == ENFILE;
}
inline constexpr const char* open_files_remedy =
    "too many files and connections are open: raise the limit (LimitNOFILE, ulimit -n)";

inline constexpr const char* corruption_remedy =
    ". Keep the directory. If the cluster has other members, replace this node with a new one; never start a "
    "node from a copy of its data: `vow explain VOW-1008`";

struct Error {
  Fault fault = Fault::failed;
  std::string message;    // the failed operation, its cause and the remedy
  bool has_code = false;  // the message ends with an error code
};

template <class T>
using Result = vow::Result<T, Error>;

[[nodiscard]] inline Failure<Error> failure(Fault fault, std::string message) {
  return {Error{fault, std::move(message)}};
}

// Returns an error whose message refers to `code`, such as "VOW-1006".
[[nodiscard]] inline Failure<Error> failure(Fault fault, const std::string& message, const char* code) {
  return {Error{fault, message + " (`vow explain " + code + "`)", /*has_code=*/true}};
}

// Returns a Fault::corrupt error. The remedy covers both cases, because the store cannot know whether other
// nodes have the data.
[[nodiscard]] inline Failure<Error> corruption(const std::string& message) {
  return failure(Fault::corrupt, message + corruption_remedy);
}

}  // namespace vow::storage
