// Notices a transient error that the application has caught or ignored. After a lock wait timeout, the server rolls
// back only that statement, so the rest of the work would commit without it.
//
// The SDK sees the errors of vow::mysql::execute(), run() and throw_error(). Of the statements that the
// application sends through the C API, it sees only the error of the last one.
#pragma once

#include <optional>

#include "participant-sdk/cpp/databases/mysql/session.h"

#include "vow/branch.h"

namespace vow::mysql {

// Watches one connection for as long as it exists. A connection has at most one watch.
class ErrorWatch {
 public:
  // `handle` is the result of Session::begin_work().
  explicit ErrorWatch(const void* handle);
  ~ErrorWatch();
  ErrorWatch(const ErrorWatch&) = delete;
  ErrorWatch& operator=(const ErrorWatch&) = delete;

  // Notes the session's last error, which the SDK's next statement would clear.
  void note_last_error(const Session& conn) const;
  // Returns the error that prevents the commit of `id`, if there is one.
  [[nodiscard]] std::optional<rolled_back> failure(const preparation& id) const;

 private:
  const void* const handle_;
};

}  // namespace vow::mysql
