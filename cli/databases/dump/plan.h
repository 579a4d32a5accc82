// How each kind of database opens its snapshot for a dump, and how that snapshot becomes a file.
#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "coordinator/server/config/config.h"
#include "database-tools/database_url.h"

#include "vow/snapshot.h"

namespace vow::cli {

struct DumpRequest {
  DatabaseUrl url;
  std::string path;  // of the file to write
  config::Environment environment;
  std::stop_token stop;
};

struct DumpPlan {
  // Begins the database's part of an attempt to open the snapshot.
  read_function begin_reading{};
  // Completes the file, given the result of read_transaction::begin_work(). Returns the tool's warnings.
  std::function<std::string(void* handle)> write_file{};
  std::string server_version{};
  // Tables that have no snapshot, so that the file has their rows of a later moment.
  std::vector<std::string> uncovered_tables{};
};

// These check the database and its tool, without a hold. They and the plan's functions throw vow::error if the
// failure has a code, and otherwise the driver's std::exception.
[[nodiscard]] DumpPlan plan_postgres_dump(const DumpRequest& request);
[[nodiscard]] DumpPlan plan_mysql_dump(const DumpRequest& request);
[[nodiscard]] DumpPlan plan_sqlite_dump(const DumpRequest& request);

}  // namespace vow::cli
