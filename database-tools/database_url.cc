#include "database-tools/database_url.h"

#include <algorithm>
#include <fstream>
#include <stdexcept>

#include <Poco/Exception.h>
#include <Poco/URI.h>

#include "common/base/strings.h"

namespace vow {
namespace {

constexpr const char* unknown_scheme_message =
    "it must begin with postgresql://, mysql:// or sqlite:, as in mysql://user@host:3306/database";

// Removes the password between "user:" and "@".
std::string without_password(const std::string& text) {
  const std::size_t authority = text.find("://");
  if (authority == std::string::npos) return text;

  const std::size_t end = std::min(text.find('/', authority + 3), text.size());
  const std::size_t at = text.rfind('@', end - 1);
  const std::size_t colon = text.find(':', authority + 3);
  if (at == std::string::npos || at < authority || colon >= at) return text;
  return text.substr(0, colon) + text.substr(at);
}

// A slash in a password ends the authority, so the rest of the password would be shown as the path.
bool has_at_sign_in_path(const std::string& text) {
  const std::size_t authority = text.find("://");
  if (authority == std::string::npos || text.starts_with("sqlite:")) return false;

  const std::size_t path = text.find('/', authority + 3);
  return text.find('@', path) < text.find('?', path);
}

// libpq ends the password at its first "@", and would show the rest as the host.
bool has_at_sign_in_password(const std::string& text) {
  const std::size_t first = text.find('@');
  return first != std::string::npos && text.find('@', first + 1) < text.find_first_of("/?", first);
}

std::string percent_decode(const std::string& text) {
  std::string plain;
  Poco::URI::decode(text, plain);
  return plain;
}

// Masks the query parameters `password` and `sslpassword`, which libpq also accepts.
std::string without_password_parameter(std::string text) {
  for (std::size_t at = text.find("password="); at != std::string::npos;
       at = text.find("password=", at + 1)) {
    const std::size_t end = std::min(text.find('&', at), text.size());
    text.replace(at, end - at, "password=***");
  }
  return text;
}

// Splits a URI as libpq does. Throws Poco::Exception if an escape is malformed.
Result<PostgresLogin, std::string> split_login(const std::string& uri) {
  PostgresLogin login{.uri = uri};

  // The user and the password end at the first "@", if that precedes the path.
  const std::size_t authority = uri.find("://") + 3;
  const std::size_t at = uri.find_first_of("@/", authority);
  const bool has_user = at != std::string::npos && uri[at] == '@';
  const std::size_t query = uri.find('?', has_user ? at : authority);
  if (query != std::string::npos) login.uri.erase(query);

  const std::size_t colon = uri.find(':', authority);
  if (has_user && colon < at) {
    login.password = percent_decode(uri.substr(colon + 1, at - colon - 1));
    login.uri.erase(colon, at - colon);
  }
  if (query == std::string::npos) return login;

  for (const std::string_view part : split_at(std::string_view(uri).substr(query + 1), '&')) {
    const std::string parameter(part);
    const std::string decoded = percent_decode(parameter);
    if (decoded.starts_with("sslpassword=")) {
      return Failure{std::string("sslpassword would be visible in the tool's arguments; use a service file")};
    }

    if (decoded.starts_with("password=")) {
      login.password = decoded.substr(decoded.find('=') + 1);
    } else if (!parameter.empty()) {
      login.uri = with_uri_parameter(login.uri, parameter);
    }
  }
  return login;
}

// Returns false if the parameter is not supported.
bool assign_mysql_parameter(DatabaseUrl& url, const std::string& parameter, const std::string& value) {
  if (parameter == "socket") {
    url.socket = value;
    return true;
  }

  if (parameter == "trusted_binlog_readers") {
    for (const std::string_view user : split_at(value, ',')) url.trusted_binlog_readers.emplace_back(user);
    return true;
  }

  url.tls = true;
  if (parameter == "ca_file") {
    url.ca_file = value;
  } else if (parameter == "cert_file") {
    url.cert_file = value;
  } else if (parameter == "key_file") {
    url.key_file = value;
  } else {
    return parameter == "tls" && value == "true";
  }
  return true;
}

Result<DatabaseUrl, std::string> parse_mysql(const std::string& text, DatabaseUrl url) {
  try {
    const Poco::URI uri(text);
    const std::string& user_info = uri.getUserInfo();
    const std::size_t colon = user_info.find(':');
    url.user = percent_decode(user_info.substr(0, colon));
    if (colon != std::string::npos) url.password = percent_decode(user_info.substr(colon + 1));

    url.host = uri.getHost().empty() ? "127.0.0.1" : uri.getHost();
    if (uri.getPort() != 0) url.port = uri.getPort();
    if (uri.getPath().size() > 1) url.database = uri.getPath().substr(1);
    for (const auto& [name, value] : uri.getQueryParameters()) {
      if (!assign_mysql_parameter(url, name, value)) {
        return Failure{
            "unknown parameter " + name +
            "; only socket, tls=true, ca_file, cert_file, key_file and trusted_binlog_readers are supported"};
      }
    }
  } catch (const Poco::Exception&) {
    return Failure{std::string("malformed URL; expected mysql://user@host:port/database")};
  }

  if (url.user.empty()) {
    return Failure{std::string("no user specified; expected mysql://user@host:port/database")};
  }
  if (url.database.empty()) {
    return Failure{std::string("no database specified; expected mysql://user@host:port/database")};
  }
  return url;
}

}  // namespace

std::optional<DatabaseUrl::Kind> database_kind(std::string_view text) {
  if (text.starts_with("postgresql://") || text.starts_with("postgres://"))
    return DatabaseUrl::Kind::postgres;
  if (text.starts_with("mysql://") || text.starts_with("mariadb://")) return DatabaseUrl::Kind::mysql;
  if (text.starts_with("sqlite:")) return DatabaseUrl::Kind::sqlite;
  return std::nullopt;
}

Result<DatabaseUrl, std::string> parse_database_url(const std::string& text) {
  const auto kind = database_kind(text);
  if (!kind) return Failure{std::string(unknown_scheme_message)};
  if (has_at_sign_in_path(text)) {
    return Failure{std::string("write / in a password as %2F, and @ in a database's name as %40")};
  }
  if (*kind == DatabaseUrl::Kind::postgres && has_at_sign_in_password(text)) {
    return Failure{std::string("write @ in a user name or a password as %40")};
  }

  DatabaseUrl url;
  url.redacted = without_password_parameter(without_password(text));

  url.kind = *kind;
  if (url.kind == DatabaseUrl::Kind::mysql) return parse_mysql(text, std::move(url));
  if (url.kind == DatabaseUrl::Kind::postgres) {
    url.connection_uri = text;
    return url;
  }

  const std::string_view scheme = text.starts_with("sqlite://") ? "sqlite://" : "sqlite:";
  url.path = text.substr(scheme.size());
  if (url.path.empty()) return Failure{std::string("no file specified; expected sqlite:PATH")};
  return url;
}

Result<PostgresLogin, std::string> split_postgres_password(const std::string& uri) {
  try {
    return split_login(uri);
  } catch (const Poco::Exception&) {
    return Failure{std::string("the URL has a malformed escape; write % as %25")};
  }
}

std::string with_uri_parameter(const std::string& uri, const std::string& parameter) {
  if (uri.ends_with('?') || uri.ends_with('&')) return uri + parameter;
  return uri + (uri.find('?') == std::string::npos ? '?' : '&') + parameter;
}

std::string read_password_file(const std::string& path) {
  std::ifstream file(path);
  std::string password;
  std::getline(file, password);
  if (password.ends_with('\r')) password.pop_back();
  if (password.empty()) throw std::runtime_error("the password_file is unreadable or empty");
  return password;
}

}  // namespace vow
