// Checks whether a server is set up so that its votes can be relied on: for `vow doctor`, and before a
// resource starts. It changes nothing.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "participant-sdk/databases/mysql/session.h"

#include "vow/doctor.h"
#include "vow/mysql/options.h"

namespace vow::mysql {

using settings = std::map<std::string, std::string>;
// What can be judged from the settings alone. `version` is what VERSION() returns.
[[nodiscard]] std::vector<finding> judge(const settings& all, const std::string& version,
                                         const options& with = {});

// `on` must be connected to the database that the branches use, as their user. Throws if the server does not
// answer.
[[nodiscard]] std::vector<finding> check(session& on, const options& with = {});
// As check(), and also examines the table vow_branch.
[[nodiscard]] std::vector<finding> examine(session& on, const options& with = {});

// Throws for the first finding that makes the server unusable and is not accepted. `database` names it.
void refuse_unusable(const std::vector<finding>& found, const options& with, const std::string& database);

}  // namespace vow::mysql
