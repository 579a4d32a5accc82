#include "participant-sdk/sqlite/rows.h"

#include "participant-sdk/sql/rows.h"

#include "vow/sql.h"

namespace vow::sqlite {
namespace {

// SQLite takes an unknown name in double quotes for a text.
constexpr sql::row_words row_words{
    .quote = '`',
    .literal = [](const column_value& of) { return of.is_number() ? of.text() : in_quotes(of.text(), '\''); },
    .locking = "",
    .keeping = ""};

}  // namespace

bool answer_row(const database& in, sqlite3* on, const row_request& about) {
  try {
    statement asked(on, sql::statement_for(about, row_words, in.how().version_column));
    const bool is_there = asked.step();
    const bool changes = about.is == row_request::kind::advance || about.is == row_request::kind::fence;
    return changes ? api->changes(on) > 0 : is_there;
  } catch (const engine_error& why) {
    const int kind = why.code & 0xff;
    if (kind != SQLITE_ERROR && kind != SQLITE_AUTH) throw;  // the request is right; the file is not
    const bool is_refused = kind == SQLITE_AUTH && !in.refusal().empty();
    throw sql::failure({.sqlstate = {}, .words = is_refused ? in.refusal() : why.what()});
  }
}

}  // namespace vow::sqlite
