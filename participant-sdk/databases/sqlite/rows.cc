// SQLite's dialect, and what a transaction asks of a row.
#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/database.h"

namespace vow::sqlite {

const sql::dialect dialect{.now = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)",
                           .text = "CAST(x'{}' AS TEXT)",
                           .quote = '`',  // SQLite takes an unknown name in double quotes for a text
                           .literal = [](const column_value& of) {
                             return of.is_number() ? of.text() : in_quotes(of.text(), '\'');
                           }};

bool database::ask(const row_request& about) const {
  try {
    statement asked(connection_, sql::statement_for(about, dialect, how_.version_column));
    const bool is_there = asked.step();
    const bool changes = about.is == row_request::kind::advance || about.is == row_request::kind::fence;
    return changes ? api->changes(connection_) > 0 : is_there;
  } catch (const engine_error& why) {
    if (why.code != SQLITE_ERROR && why.code != SQLITE_AUTH) throw;  // the request is right; the file is not
    const bool is_refused = why.code == SQLITE_AUTH && !refusal_.empty();
    throw sql::failure({.sqlstate = {}, .words = is_refused ? refusal_ : why.what()});
  }
}

}  // namespace vow::sqlite
