// Notices a lock wait timeout that the application has caught or ignored. The server rolls back only that
// statement, so the rest of the work would commit without it.
//
// The SDK sees the errors of vow::mysql::execute(), run() and throw_error(). Of the statements that the
// application sends through the C API, it sees only the error of the last one.
#pragma once

#include <map>
#include <optional>

#include "participant-sdk/cpp/databases/mysql/session.h"

namespace vow::mysql {

// Watches one connection for as long as it exists.
class LockTimeoutWatch {
 public:
  // `handle` is the result of Session::begin_work().
  explicit LockTimeoutWatch(const void* handle);
  ~LockTimeoutWatch();
  LockTimeoutWatch(const LockTimeoutWatch&) = delete;
  LockTimeoutWatch& operator=(const LockTimeoutWatch&) = delete;

  // Notes the session's last error, which the SDK's next statement would clear.
  void note_last_error(const Session& conn) const;
  // Returns the first timeout, if there was one.
  [[nodiscard]] std::optional<sql::error_info> timeout() const;

  // The first timeout of each watch, by handle.
  using Table = std::multimap<const void*, std::optional<sql::error_info>>;

 private:
  Table::iterator entry_;
};

}  // namespace vow::mysql
