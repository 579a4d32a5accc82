#include "participant-sdk/cpp/databases/mysql/lock_timeout_watch.h"

#include <mutex>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"

namespace vow::mysql {
namespace {

// Process-wide, because the functions that run the application's statements receive only the driver's handle. A
// connection can have several watches: that of a prepared branch outlives its use of the connection.
struct Watches {
  std::mutex mutex;
  LockTimeoutWatch::Table table;
};

// Never destroyed, because a static client may outlive it.
Watches& watches() {
  static Watches& instance = *new Watches;
  return instance;
}

}  // namespace

void detail::report_error(const void* handle, const sql::error_info& cause) {
  if (cause.code != code::lock_wait_timeout) return;

  const std::lock_guard lock(watches().mutex);
  const auto [first, last] = watches().table.equal_range(handle);
  for (auto entry = first; entry != last; ++entry) {
    if (!entry->second) entry->second = cause;
  }
}

LockTimeoutWatch::LockTimeoutWatch(const void* handle) {
  const std::lock_guard lock(watches().mutex);
  entry_ = watches().table.emplace(handle, std::nullopt);
}

LockTimeoutWatch::~LockTimeoutWatch() {
  const std::lock_guard lock(watches().mutex);
  watches().table.erase(entry_);
}

void LockTimeoutWatch::note_last_error(const Session& conn) const {
  detail::report_error(entry_->first, conn.describe_error(std::exception()));
}

std::optional<sql::error_info> LockTimeoutWatch::timeout() const {
  const std::lock_guard lock(watches().mutex);
  return entry_->second;
}

}  // namespace vow::mysql
