#include "participant-sdk/cpp/databases/mysql/error_watch.h"

#include <cctype>
#include <map>
#include <mutex>
#include <sstream>
#include <string>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"

namespace vow::mysql {
namespace {

struct WatchedErrors {
  std::optional<sql::error_info> first_transient;
  bool has_requested_timeout = false;  // The connection's last error may then be that timeout.
};

// Process-wide, because the functions that run the application's statements receive only the driver's handle.
struct Watches {
  std::mutex mutex;
  std::map<const void*, WatchedErrors> by_handle;
};

// Never destroyed, because a static client may outlive it.
Watches& watches() {
  static Watches& instance = *new Watches;
  return instance;
}

// Returns the statement's words in lower case, separated by spaces, without literals and quoted identifiers.
std::string unquoted_words(std::string_view statement) {
  std::string words;
  char open_quote = 0;
  for (std::size_t i = 0; i < statement.size(); ++i) {
    const char c = statement[i];
    if (open_quote != 0) {
      if (c == '\\' && open_quote != '`') ++i;
      if (c == open_quote) open_quote = 0;
      continue;
    }

    if (c == '\'' || c == '"' || c == '`') open_quote = c;
    const auto byte = static_cast<unsigned char>(c);
    words += std::isalnum(byte) != 0 || c == '_' ? static_cast<char>(std::tolower(byte)) : ' ';
  }
  return words;
}

// Returns true if the statement has NOWAIT or WAIT n, whose failure MariaDB reports as a lock wait timeout.
bool has_own_lock_timeout(std::string_view statement) {
  std::istringstream words(unquoted_words(statement));
  std::string previous;
  for (std::string word; words >> word; previous = word) {
    if (word == "nowait" || (previous == "wait" && std::isdigit(word.front()) != 0)) return true;
  }
  return false;
}

}  // namespace

sql::error_info detail::report_error(const void* handle, const sql::error_info& cause,
                                     std::string_view statement) {
  if (is_connection_lost(cause)) return cause;

  const std::lock_guard lock(watches().mutex);
  const auto watched = watches().by_handle.find(handle);
  if (watched == watches().by_handle.end()) return cause;

  // After a deadlock, later statements fail with errors that would prevent the retry.
  WatchedErrors& errors = watched->second;
  if (errors.first_transient) return *errors.first_transient;

  if (cause.code == code::lock_wait_timeout && has_own_lock_timeout(statement)) {
    errors.has_requested_timeout = true;
  } else if (is_retryable(cause)) {
    errors.first_transient = cause;
  }
  return cause;
}

ErrorWatch::ErrorWatch(const void* handle) : handle_(handle) {
  const std::lock_guard lock(watches().mutex);
  watches().by_handle[handle_] = {};
}

ErrorWatch::~ErrorWatch() {
  const std::lock_guard lock(watches().mutex);
  watches().by_handle.erase(handle_);
}

void ErrorWatch::note_last_error(const Session& conn) const {
  const sql::error_info last = conn.describe_error(std::exception());
  if (!is_retryable(last) || is_connection_lost(last)) return;

  const std::lock_guard lock(watches().mutex);
  WatchedErrors& errors = watches().by_handle[handle_];
  const bool is_requested = errors.has_requested_timeout && last.code == code::lock_wait_timeout;
  if (!errors.first_transient && !is_requested) errors.first_transient = last;
}

std::optional<rolled_back> ErrorWatch::failure(const preparation& id) const {
  const std::lock_guard lock(watches().mutex);
  const std::optional<sql::error_info>& cause = watches().by_handle[handle_].first_transient;
  if (!cause) return std::nullopt;
  return sdk::transient(id.xid, id.name(), cause->message);
}

}  // namespace vow::mysql
