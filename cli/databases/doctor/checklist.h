// The checks of `vow doctor`. Passed checks are listed too, to show that they ran.
#pragma once

#include <string>
#include <vector>

#include "database-tools/database_url.h"

#include "vow/doctor.h"

namespace vow::cli {

struct Check {
  std::string code;
  std::string title;
  std::vector<finding> findings{};  // empty if the check passed
};

// Returns all checks for this kind of database, with their findings.
[[nodiscard]] std::vector<Check> checklist(DatabaseUrl::Kind kind, const std::vector<finding>& findings);

}  // namespace vow::cli
