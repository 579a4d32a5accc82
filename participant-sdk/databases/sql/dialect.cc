#include "participant-sdk/databases/sql/dialect.h"

#include <fmt/format.h>

#include "participant-sdk/databases/sql/values.h"

namespace vow::sql {
namespace {

// Quotes a table name, which may be qualified as "schema.table".
std::string table_of(std::string_view name, char quote) {
  const std::size_t dot = name.find('.');
  if (dot == std::string_view::npos) return in_quotes(name, quote);
  return in_quotes(name.substr(0, dot), quote) + '.' + in_quotes(name.substr(dot + 1), quote);
}

std::string condition_of(const row_key& key, const dialect& in) {
  std::string all;
  for (const auto& [column, held] : key)
    all +=
        fmt::format("{}{} = {}", all.empty() ? "" : " and ", in_quotes(column, in.quote), in.literal(held));
  return all;
}

}  // namespace

std::string with(std::string_view words, std::string_view part) {
  return fmt::format(fmt::runtime(words), part);
}

std::string place_of(const row_request& about, const dialect& in) {
  return table_of(about.table, in.quote) + " where " + condition_of(about.key, in);
}

std::string statement_for(const row_request& about, const dialect& in, const std::string& version_column) {
  if (about.is == row_request::kind::fence)
    return fmt::format("insert into {} (name, token) values ({}, {}) {}", table_of(about.table, in.quote),
                       in.literal(about.key.at("name")), about.version.text(), in.raising);
  if (!about.has_version())
    return fmt::format("select 1 from {}{}", place_of(about, in),
                       about.is == row_request::kind::lock ? in.locking : in.keeping);
  const std::string version = in_quotes(version_column, in.quote);
  const std::string is_same = fmt::format("{} = {}", version, in.literal(about.version));
  if (about.is == row_request::kind::expect)
    return fmt::format("select 1 from {} and {}{}", place_of(about, in), is_same, in.keeping);
  return fmt::format("update {} set {} = {} + 1 where {} and {}", table_of(about.table, in.quote), version,
                     version, condition_of(about.key, in), is_same);
}

}  // namespace vow::sql
