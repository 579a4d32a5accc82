// Access to the connection behind an adapter from sqlite::open().
#pragma once

#include "participant-sdk/cpp/databases/sqlite/database.h"

#include "vow/database.h"

namespace vow::sqlite {

// Returns null if the adapter is for another kind of database.
[[nodiscard]] Database* database_of(vow::database& adapter);

}  // namespace vow::sqlite
