#include "participant-sdk/mysql/rows.h"

#include "participant-sdk/mysql/errors.h"
#include "participant-sdk/mysql/records.h"
#include "participant-sdk/sql/cells.h"
#include "participant-sdk/sql/rows.h"

namespace vow::mysql {
namespace {

// MariaDB lets go of shared locks when it prepares, so what is to stay as it is is locked for writing.
// A fence always changes its row: after a crash, a prepared branch has only the locks of rows that it has changed.
constexpr sql::row_words row_words{
    .quote = '`',
    .literal = [](const column_value& of) { return dialect.text(sql::in_hex(of.text())); },
    .locking = " for update",
    .keeping = " for update",
    .raising = "on duplicate key update token = greatest(token, values(token)), uses = uses + 1"};

}  // namespace

bool answer_row(session& on, const std::string& version_column, const row_request& about) {
  sql::answer found;
  auto problem = on.try_run(sql::statement_for(about, row_words, version_column), &found);
  // The count of changed rows does not tell a higher token from an equal one.
  if (!problem && about.is == row_request::kind::fence)
    return answer_row(on, "token", {row_request::kind::expect, about.table, about.key, about.version});
  if (!problem) return found.changed > 0 || !found.rows.empty();
  const bool is_too_slow = problem->number == 1969 || problem->number == 3024;  // for MariaDB, and for MySQL
  if (is_too_slow) problem->number = number::lock_wait_timeout;
  throw sql::failure(*problem);
}

}  // namespace vow::mysql
