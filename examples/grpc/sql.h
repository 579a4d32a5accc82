// Runs SQL statements on SQLite.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <stdexcept>
#include <string>

#include <sqlite3.h>

namespace shop {

// Returns the first column of the last row, or 0. Throws if a statement fails.
inline std::int64_t execute(sqlite3* db, const std::string& sql) {
  std::int64_t result = 0;
  const auto on_row = [](void* out, int, char** values, char**) {
    *static_cast<std::int64_t*>(out) = std::strtoll(values[0], nullptr, 10);
    return 0;
  };
  if (sqlite3_exec(db, sql.c_str(), on_row, &result, nullptr) != SQLITE_OK) {
    throw std::runtime_error(sqlite3_errmsg(db));
  }
  return result;
}

}  // namespace shop
