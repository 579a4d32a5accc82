// The statements that answer what a transaction asks of a row (vow/row.h).
#pragma once

#include <string>
#include <string_view>

#include "vow/row.h"
#include "vow/sql.h"

namespace vow::sql {

// What differs between databases.
struct row_words {
  char quote;  // stands around names
  std::string (*literal)(const column_value& of);
  std::string_view locking;  // ends a SELECT that locks its rows for writing
  std::string_view keeping;  // ends one that lets nobody change them
  // Ends an INSERT into vow_fence: a row that is there is locked, and keeps its token if that is higher.
  std::string_view raising =
      "on conflict (name) do update set token = excluded.token where vow_fence.token <= excluded.token";
};

// Names are quoted, and values are literals whatever they contain: nothing in a request becomes SQL. The statement
// finds or changes the row, or does neither if there is none like that.
[[nodiscard]] std::string statement_for(const row_request& about, const row_words& in,
                                        const std::string& version_column);
// The table and the condition of the row's key, as they stand after FROM.
[[nodiscard]] std::string place_of(const row_request& about, const row_words& in);

}  // namespace vow::sql
