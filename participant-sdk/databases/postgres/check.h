// Checks whether a PostgreSQL database can keep branches prepared, and says how to correct it if not. Used by
// resources when they start, and by `vow doctor`. It only reads.
#pragma once

#include <vector>

#include "vow/doctor.h"
#include "vow/postgres/options.h"
#include "vow/sql.h"

namespace vow::postgres {

// Checks how the server is set up. `beside` is a second connection that was made the same way. It reveals a
// pooler that gives the statements of one session to several sessions of the server.
[[nodiscard]] std::vector<finding> check(sql::connection& on, const options& allowed = {},
                                         sql::connection* beside = nullptr);
// Opens the connections for it, and closes them.
[[nodiscard]] std::vector<finding> check(const sql::connect_function& connect, const options& allowed = {});
// As check(), and also examines what Vow has in the database.
[[nodiscard]] std::vector<finding> examine(const sql::connect_function& connect, const options& how = {});

// Throws if a finding means that votes cannot be relied on.
void refuse_if_unfit(const std::vector<finding>& found);

}  // namespace vow::postgres
