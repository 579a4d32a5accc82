// The checks of `vow doctor`. Those that found nothing are shown too, so that nobody thinks they were
// skipped.
#pragma once

#include <string>
#include <vector>

#include "coordinator/cli/inspect/database_url.h"

#include "vow/doctor.h"

namespace vow::cli {

struct Check {
  std::string code;
  std::string about;             // "max_prepared_transactions"
  std::vector<finding> found{};  // empty if all is well
};

// All checks of that kind of database in the order of their codes, with what was found.
[[nodiscard]] std::vector<Check> checklist(DatabaseUrl::Kind kind, const std::vector<finding>& found);

}  // namespace vow::cli
