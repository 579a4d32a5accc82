// What storage can answer instead of success: one kind for each way the caller can react.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string>

#include "coordinator/common/base/result.h"

namespace vow::storage {

enum class Fault : std::uint8_t {
  no_space,        // no room, or too many open files; nothing was changed: step down, and try the same again
  failed,          // a write, read or sync failed; what is on the disk is uncertain: stop, do not retry
  damaged,         // what is on the disk is not what was written: refuse to start, repair from peers
  wrong_identity,  // the store belongs to another node or cell: refuse to start
  wrong_version,   // written by a Vow that this one does not understand: refuse to start
  absent,          // there is no store, or no such snapshot
};

// Too many files are open, in this process or in the whole system. Like a full disk, this may pass.
[[nodiscard]] inline bool lacks_files(int error_number) {
  return error_number == EMFILE || error_number == ENFILE;
}
inline constexpr const char* advice_for_files =
    "as many files are open as may be, connections among them: raise the limit (LimitNOFILE, ulimit -n)";

inline constexpr const char* advice_for_damage =
    ". Keep the directory. A member of several nodes is replaced by a new one; never start a node from a "
    "copy of its data: "
    "`vow explain VOW-1008`";

struct Error {
  Fault fault = Fault::failed;
  std::string what;  // what failed, where, why, and what to do
};

template <class T>
using Result = vow::Result<T, Error>;

[[nodiscard]] inline Failure<Error> failure(Fault fault, std::string what) {
  return {Error{fault, std::move(what)}};
}

// What is on the disk is not what was written there. The store cannot know whether other nodes still have the
// data: a cell of one node has no others.
[[nodiscard]] inline Failure<Error> damage(const std::string& what) {
  return failure(Fault::damaged, what + advice_for_damage);
}

}  // namespace vow::storage
