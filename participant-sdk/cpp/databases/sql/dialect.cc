#include "participant-sdk/cpp/databases/sql/dialect.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::sql {
namespace {

// Quotes a table name, which may be qualified as "schema.table".
std::string quote_table(std::string_view name, char quote) {
  const std::size_t dot = name.find('.');
  if (dot == std::string_view::npos) return sql_quote(name, quote);
  return sql_quote(name.substr(0, dot), quote) + '.' + sql_quote(name.substr(dot + 1), quote);
}

std::string key_predicate(const row_key& key, const Dialect& syntax) {
  std::string predicate;
  for (const auto& [column, value] : key) {
    predicate += fmt::format("{}{} = {}", predicate.empty() ? "" : " and ", sql_quote(column, syntax.quote),
                             syntax.literal(value));
  }
  return predicate;
}

// Inserts into vow_outbox or vow_inbox. Hexadecimal literals do not depend on the session's character set or
// on its rules for escaping.
std::string message_statement(const row_request& request, const Dialect& syntax) {
  std::string columns = "created_at";
  std::string values(syntax.now);
  const auto add = [&](const std::string& column, std::string_view value) {
    columns += ", " + column;
    values += ", " + substitute(column == "payload" ? syntax.bytes : syntax.text, to_hex(value));
  };
  for (const auto& [column, value] : request.key) add(column, value.text());
  for (const auto& [column, value] : request.values) add(column, value);

  const std::string table = quote_table(request.table, syntax.quote);
  if (request.operation == row_request::kind::publish) {
    return fmt::format("insert into {} ({}) values ({})", table, columns, values);
  }
  return fmt::format("insert into {} ({}, duplicates) values ({}, 0) {}", table, columns, values,
                     syntax.inbox_upsert);
}

}  // namespace

std::string substitute(std::string_view pattern, std::string_view argument) {
  return fmt::format(fmt::runtime(pattern), argument);
}

std::string from_clause(const row_request& request, const Dialect& syntax) {
  return quote_table(request.table, syntax.quote) + " where " + key_predicate(request.key, syntax);
}

std::string update_statement(const row_request& request, const Dialect& syntax,
                             const std::string& assignment) {
  return fmt::format("update {} set {} where {}", quote_table(request.table, syntax.quote), assignment,
                     key_predicate(request.key, syntax));
}

std::string statement_for(const row_request& request, const Dialect& syntax,
                          const std::string& version_column) {
  if (request.operation == row_request::kind::fence || request.operation == row_request::kind::lock_key) {
    return fmt::format("insert into {} (name, token) values ({}, {}) {}",
                       quote_table(request.table, syntax.quote), syntax.literal(request.key.at("name")),
                       request.version.text(), syntax.fence_upsert);
  }
  if (request.is_message()) return message_statement(request, syntax);

  if (!request.has_version()) {
    return fmt::format(
        "select 1 from {}{}", from_clause(request, syntax),
        request.operation == row_request::kind::lock ? syntax.exclusive_lock : syntax.shared_lock);
  }

  const std::string version = sql_quote(version_column, syntax.quote);
  const std::string version_matches = fmt::format("{} = {}", version, syntax.literal(request.version));
  if (request.operation == row_request::kind::expect) {
    return fmt::format("select 1 from {} and {}{}", from_clause(request, syntax), version_matches,
                       syntax.shared_lock);
  }
  return update_statement(request, syntax, fmt::format("{0} = {0} + 1", version)) + " and " + version_matches;
}

}  // namespace vow::sql
