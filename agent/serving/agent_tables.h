// The statements that only an agent runs on Vow's tables. docs/internals/participant-sql.md specifies them.
//
// The address of a database can begin to lead to another one at any time, for example after a change of DNS. A check
// of the table ID that precedes a statement would therefore prove nothing. Each statement that depends on the
// database's identity contains the table ID as a condition instead.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "thrift/gen/client/client_types.h"

namespace vow::agent {

// Thread-safe.
class AgentTables {
 public:
  // `store` must not be in use yet.
  AgentTables(sql::Store& store, std::string resource);

  // Creates the missing tables and the table ID. Returns the table ID. `new_id` is used if there is none.
  [[nodiscard]] std::int64_t create(std::uint64_t new_id);
  // Makes later probes fail in a database that has another table ID.
  void require_table_id(std::int64_t id) { required_table_id_ = id; }
  // Inserts the resource's row into vow_resource, unless it exists. Throws if the database has another table ID.
  void register_resource(std::uint32_t cluster_id, std::int64_t id);
  // Binds the outbox to a development cluster, if it is unused or belongs to another development cluster.
  void bind_outbox_for_development(std::uint32_t cluster_id);
  // Commits a change to the row of the table ID. Returns false if the database has another ID, or none.
  [[nodiscard]] bool update_table_id_row(std::int64_t id);
  // Returns true if vow_xa exists. Reads only the catalog, and so waits for no table lock.
  [[nodiscard]] bool has_marker_table();
  // Stores the cluster's next position, unless the database is another one or is behind. Returns the identity after
  // that, which the synchronous standbys then have too.
  [[nodiscard]] record::store::identity advance_position(const wire::CheckDatabaseResponse& cluster);
  // Returns true if vow_xa shows a recent commit of this resource in the cluster. Throws if the table is missing.
  [[nodiscard]] bool has_commits(std::uint32_t cluster_id);
  // Returns true if vow_xa shows a commit of the branch, which only a probe can prove. Throws as above.
  [[nodiscard]] bool has_marker(const preparation& id);

  // Calls `use` with one of the adapter's connections.
  void inspect(const sql::Store::TableUse& use) { store_.with_table("checking the server", use); }

 private:
  // Returns an expression that yields the resource's scope only in the database with the required table ID.
  [[nodiscard]] std::string probe_scope(std::uint32_t cluster_id);
  [[nodiscard]] bool has_marker_where(const std::string& condition);

  sql::Store& store_;
  const std::string resource_;
  std::atomic<std::int64_t> required_table_id_ = 0;
};

}  // namespace vow::agent
