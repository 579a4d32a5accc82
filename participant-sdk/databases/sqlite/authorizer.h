// What the statements of a branch may do: read everything, and write rows of ordinary tables in the main
// database. All else is refused before it runs, since a branch could not undo it and do it again later:
// changes of the schema, other databases, virtual tables, the transaction itself, settings that are written
// to the file, and tables of Vow and of SQLite. Temporary tables are refused too: they are not part of the
// database, so their rows would be lost with the work at prepare().
#pragma once

#include <string>

#include "participant-sdk/databases/sqlite/tables.h"

namespace vow::sqlite {

// Why the statement is refused; empty if it is permitted. Takes the arguments of an SQLite authorizer.
[[nodiscard]] std::string refusal(const tables& known, int action, const char* first, const char* second,
                                  const char* in);

}  // namespace vow::sqlite
