#include "database/database.h"

#include <stdexcept>

namespace shop {

std::unique_ptr<Database> open_database(vow::client& client, const std::string& name, const std::string& url,
                                        const std::string& schema) {
  constexpr std::string_view sqlite = "sqlite:";
  if (url.starts_with(sqlite)) return open_sqlite(client, name, url.substr(sqlite.size()), schema);
  if (url.starts_with("postgresql:")) return open_postgres(client, name, url, schema);
  if (url.starts_with("mysql:")) return open_mysql(client, name, url, schema);
  throw std::invalid_argument("invalid database URL '" + url + "': expected sqlite:, postgresql: or mysql:");
}

std::vector<vow::sql::parameter> to_parameters(const Values& values) {
  std::vector<vow::sql::parameter> parameters;
  for (const Value& value : values) {
    std::visit([&](const auto& held) { parameters.emplace_back(held); }, value);
  }
  return parameters;
}

Rows to_rows(const vow::sql::query_result& result) {
  Rows rows;
  for (const auto& row : result.rows) {
    auto& fields = rows.emplace_back();
    for (const auto& field : row) fields.push_back(field.value_or(""));
  }
  return rows;
}

}  // namespace shop
