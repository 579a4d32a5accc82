// Database URLs on the command line.
//
//    postgresql://user@host:port/database        any libpq connection URI
//    mysql://user:password@host:port/database    or mariadb://; ?socket=PATH replaces host and port
//    sqlite:PATH                                 or sqlite:///PATH
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"

namespace vow::cli {

struct DatabaseUrl {
  enum class Kind : std::uint8_t { postgres, mysql, sqlite };
  Kind kind = Kind::postgres;
  std::string redacted;        // the URL without its password
  std::string connection_uri;  // PostgreSQL: passed to libpq
  std::string path;            // SQLite
  std::string host;            // MySQL: this field and the following ones
  std::uint16_t port = 3306;
  std::string socket;
  std::string user;
  std::string password;
  std::string database;
};

// Returns the parsed URL, or an error message that never contains the password.
[[nodiscard]] Result<DatabaseUrl, std::string> parse_database_url(const std::string& text);

}  // namespace vow::cli
