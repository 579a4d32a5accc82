// The words in which the SQL of databases differs, and the statements that answer what a transaction asks of a row (vow/row.h).
#pragma once

#include <string>
#include <string_view>

#include "vow/row.h"

namespace vow::sql {

// Each adapter defines one.
struct dialect {
  std::string_view now;  // milliseconds since 1970, by the database's clock and in any time zone
  // A literal of what the hexadecimal digits `{}` say.
  std::string_view text;
  std::string_view bytes{};
  // The column `{}` as hexadecimal digits.
  std::string_view text_of{};
  std::string_view bytes_of{};
  std::string_view from_no_table{};  // stands between values and WHERE
  // Ends an INSERT into the table `{}` that changes nothing if the row is there. The answer to it has no inserted_id if the
  // row was added.
  std::string_view unless_there{};

  char quote;  // stands around names
  std::string (*literal)(const column_value& of);
  std::string_view locking{};  // ends a SELECT that locks its rows for writing
  std::string_view keeping{};  // ends one that lets nobody change them
  // Ends an INSERT into vow_fence: a row that is there is locked, and keeps its token if that is higher.
  std::string_view raising =
      "on conflict (name) do update set token = excluded.token where vow_fence.token <= excluded.token";
};

// `words`, with this in place of its `{}`.
[[nodiscard]] std::string with(std::string_view words, std::string_view part);

// Names are quoted, and values are literals whatever they contain: nothing in a request becomes SQL. The statement
// finds or changes the row, or does neither if there is none like that.
[[nodiscard]] std::string statement_for(const row_request& about, const dialect& in,
                                        const std::string& version_column);
// The table and the condition of the row's key, as they stand after FROM.
[[nodiscard]] std::string place_of(const row_request& about, const dialect& in);

}  // namespace vow::sql
