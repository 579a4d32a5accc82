// Searches the history on the disk of an old member for the outcomes of transactions in doubt.
#pragma once

#include <string>

#include "cli/recovery/evidence.h"

namespace vow::cli {

// Adds the logged outcomes to `evidence.transactions`, and a note for each damaged file. `directory` is the
// data directory of a stopped member. Throws CommandFailed if it has no readable history.
void search_old_history(const std::string& directory, Evidence& evidence);

}  // namespace vow::cli
