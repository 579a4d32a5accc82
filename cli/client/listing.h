// Runs a query on every cluster in the endpoints and prints the combined results.
//
// With several clusters, each table gains the column CLUSTER, and the JSON output is
//
//    {"partial": false, "clusters": [{"name": "a", "result": {...}}, {"name": "b", "error": {...}}]}
//
// where `result` is the output for that cluster alone, and `partial` is true if any entry has an `error`.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/client/context.h"
#include "cli/format/table.h"

namespace vow::cli {

// The result of a query on one cluster.
struct Listing {
  json::Value json;
  std::vector<Table> tables{};  // the same for every cluster, except for their rows
  std::string if_empty{};       // replaces the tables if none has a row
  std::string notes{};          // lines after the tables
  Exit exit = Exit::ok;         // or Exit::degraded
};

// Returns Exit::degraded if a result is degraded or missing, and Exit::error if all are missing.
[[nodiscard]] Exit print_listing(const Context& context, const std::function<Listing(const Context&)>& query);

}  // namespace vow::cli
