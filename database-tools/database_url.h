// Database URLs on the command line.
//
//    postgresql://user@host:port/database        any libpq connection URI
//    mysql://user:password@host:port/database    or mariadb://; ?socket=PATH replaces host and port, and
//                                                ?tls=true, ca_file, cert_file or key_file enable TLS;
//                                                ?trusted_binlog_readers=USER,USER acknowledges those readers
//    sqlite:PATH                                 or sqlite:///PATH
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace vow {

struct DatabaseUrl {
  enum class Kind : std::uint8_t { postgres, mysql, sqlite };
  Kind kind = Kind::postgres;
  std::string redacted;        // the URL without its password
  std::string password_file;   // not from the URL; read for each connection, and overrides the password
  std::string connection_uri;  // PostgreSQL: passed to libpq
  std::string path;            // SQLite
  std::string host;            // MySQL: this field and the following ones
  std::uint16_t port = 3306;
  std::string socket;
  std::string user;
  std::string password;
  std::string database;
  bool tls = false;  // always verifies the server's certificate and name
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  std::vector<std::string> trusted_binlog_readers;  // database users
};

// Returns the kind of database whose scheme begins `text`.
[[nodiscard]] std::optional<DatabaseUrl::Kind> database_kind(std::string_view text);
// Returns the parsed URL, or an error message that never contains the password.
[[nodiscard]] Result<DatabaseUrl, std::string> parse_database_url(const std::string& text);
// Appends "name=value" to the query of a URI.
[[nodiscard]] std::string with_uri_parameter(const std::string& uri, const std::string& parameter);

struct PostgresLogin {
  std::string uri{};  // without secrets, so that it may be a program's argument
  std::string password{};
};
// Removes the password from a connection URI. Returns an error message if it has a secret that cannot be removed.
[[nodiscard]] Result<PostgresLogin, std::string> split_postgres_password(const std::string& uri);

// Returns the first line of a file. Throws std::runtime_error if it is unreadable or empty. The error omits the
// path, which may be a misplaced password.
[[nodiscard]] std::string read_password_file(const std::string& path);

}  // namespace vow
