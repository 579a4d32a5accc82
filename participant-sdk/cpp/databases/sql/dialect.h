// SQL differences between databases, and the statements that implement row requests (vow/row.h).
#pragma once

#include <string>
#include <string_view>

#include "vow/row.h"

namespace vow::sql {

// SQL fragments of one database. Each adapter defines one instance.
struct Dialect {
  std::string_view now;  // Unix milliseconds by the database's clock, independent of the time zone
  // Text and binary literals built from the hexadecimal digits `{}`.
  std::string_view text;
  std::string_view bytes{};
  // Expressions that encode the column `{}` as hexadecimal digits.
  std::string_view text_to_hex{};
  std::string_view bytes_to_hex{};
  std::string_view from_dual{};  // FROM clause of a SELECT without a table
  // Suffix that makes an INSERT into the table `{}` a no-op if the row exists. The result's last_insert_id is
  // 0 if the row was inserted.
  std::string_view on_conflict_ignore = "on conflict do nothing";

  char quote;  // identifier quote
  std::string (*literal)(const column_value& value);
  std::string_view exclusive_lock{};  // SELECT suffix that locks rows for writing
  std::string_view shared_lock{};     // SELECT suffix that prevents changes to the rows
  // Suffix of an INSERT into vow_fence that locks an existing row and keeps the higher token.
  std::string_view fence_upsert =
      "on conflict (name) do update set token = excluded.token where vow_fence.token <= excluded.token";
  // Suffix of an INSERT into vow_inbox. On a server, it updates an existing row, so that the commit of a
  // duplicate waits for the standbys. The consumer could otherwise acknowledge a message whose effect a
  // failover then loses.
  std::string_view inbox_upsert = "on conflict do nothing";

  // Raises the expiry bound in the table {0} for the scope {1} to {2}.
  std::string_view raise_bound =
      "insert into {0} as e values ({1}, {2}) on conflict (scope) do update set deadline = {2} where "
      "e.deadline < {2}";
  // Yields the nonce in the table {0} under the key {1}. Empty if the database has no markers.
  std::string_view probe{};
  // Deletes the first {3} rows of the table {0} that meet the condition {1}, in the order of the column {2}.
  std::string_view delete_oldest{};
};

// Returns `pattern` with `{}` replaced by `argument`.
[[nodiscard]] std::string substitute(std::string_view pattern, std::string_view argument);

// Returns the statement for a row request. It inserts the row, or returns or updates it if one matches.
// Identifiers are quoted and values are escaped, so a request cannot inject SQL.
[[nodiscard]] std::string statement_for(const row_request& request, const Dialect& syntax,
                                        const std::string& version_column);
// Returns an UPDATE of the request's row, which ends with its WHERE clause.
[[nodiscard]] std::string update_statement(const row_request& request, const Dialect& syntax,
                                           const std::string& assignment);
// Returns "<table> where <key condition>", for use after FROM.
[[nodiscard]] std::string from_clause(const row_request& request, const Dialect& syntax);

}  // namespace vow::sql
