// A database whose resource an agent serves: phase two, scans and expiry (docs/operate/agent.md).
//
//                 settings and tables are in order          a cluster accepts a scan
//     unusable ─────────────────────────────────▶ usable ────────────────────────────▶ served
//        ▲                                         │  ▲                                 │  │
//        │                                         │  └── wrong_database, or no grant ──┘  │
//        └─────────────────────────────────────────┴───────────────────────────────────────┘
//                       writes have failed for 5 s, the table ID has changed, or it is a replica
//
// Each database has its own threads and connections, so its failure delays no other.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "database-tools/database_url.h"
#include "database-tools/serving_options.h"

#include "vow/client.h"

namespace vow {

struct ServingStatus {
  std::string error{};          // why the resource is not served in every cluster; otherwise empty
  std::uint64_t commits = 0;    // completed commands, including repetitions
  std::uint64_t rollbacks = 0;  // the same
  std::uint64_t failures = 0;   // failed commands
};

// Thread-safe. It must be destroyed before its client.
class ServedDatabase {
 public:
  ServedDatabase() = default;
  ServedDatabase(const ServedDatabase&) = delete;
  ServedDatabase& operator=(const ServedDatabase&) = delete;
  virtual ~ServedDatabase() = default;

  [[nodiscard]] virtual ServingStatus status() const = 0;
};

// Starts to serve a resource in PostgreSQL, MySQL or MariaDB, and does not wait for the database. The client
// must have client_options::is_agent.
[[nodiscard]] std::unique_ptr<ServedDatabase> serve_database(client& owner, const std::string& resource_name,
                                                             const DatabaseUrl& url,
                                                             const ServingOptions& options);

}  // namespace vow
