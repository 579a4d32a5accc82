// Database-independent access to Vow's tables: the barrier rows of vow/record.h, the markers of prepared
// branches, and the scans of the outbox and the inbox.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/databases/sql/dialect.h"
#include "participant-sdk/cpp/databases/sql/schema.h"

#include "vow/record.h"
#include "vow/sql.h"

namespace vow::sql {

// Throws misuse if the name is malformed. Valid names need no SQL escaping.
void validate_name(const preparation& id);

// Function that runs a statement. Its exceptions propagate to the caller.
using RunFunction = std::function<query_result(const std::string& sql)>;

// Returns the xid of a marker of the last five minutes for each scope that has one. Older commits may come from
// services that no longer exist. `now` is an expression for the Unix time in milliseconds.
[[nodiscard]] std::map<std::int64_t, std::string> recent_writers(const RunFunction& run,
                                                                 std::string_view now);

// Implementation of record::rows for PostgreSQL, MariaDB and MySQL.
class RecordRows final : public record::rows {
 public:
  using AccessFunction = std::function<bool(const row_request& request)>;
  // `table` may be qualified with a schema or database.
  RecordRows(RunFunction run, const Dialect& syntax, std::string table, AccessFunction access = {})
      : run_(std::move(run)), dialect_(syntax), table_(std::move(table)), access_(std::move(access)) {}

  [[nodiscard]] bool add(const record::row& entry) override;
  [[nodiscard]] std::optional<record::row> find(const preparation& id) override;
  void update(const preparation& id, record::state new_state, std::string_view payload) override;
  [[nodiscard]] bool access_row(const row_request& request) override { return access_(request); }
  [[nodiscard]] bool has_written() const { return has_written_; }

 private:
  const RunFunction run_;
  const Dialect& dialect_;
  const std::string table_;
  const AccessFunction access_;
  bool has_written_ = false;
};

// Implements Store::list() and list_finished() for the rows that match `condition`.
[[nodiscard]] std::vector<record::store::row_summary> list_records(const RunFunction& run,
                                                                   const Dialect& syntax,
                                                                   std::string_view condition, bool finished,
                                                                   std::size_t limit);

// Returns the SQL values of the primary key of a branch's marker.
[[nodiscard]] std::string marker_key(const std::string& resource, const preparation& id);

// Returns the table ID and the position of a resource in a cluster. Throws if vow_branch is missing.
[[nodiscard]] record::store::identity read_identity(const RunFunction& run, std::string_view resource_literal,
                                                    std::uint32_t cluster_id);

class Store : public record::store {
 public:
  Store(const Dialect& syntax, std::chrono::milliseconds retention)
      : dialect_(syntax), retention_(retention) {}

  [[nodiscard]] std::vector<row_summary> list(std::size_t limit,
                                              std::optional<std::uint32_t> cluster_id) final;
  // Returns finished rows, newest first, on the caller's connection.
  [[nodiscard]] std::vector<row_summary> list_finished(const RunFunction& run,
                                                       const finished_query& query) const;
  void create_table_id(std::uint64_t id) final;
  [[nodiscard]] std::int64_t table_id() final;
  [[nodiscard]] bool has_identity() const final { return has_standbys(); }
  [[nodiscard]] identity identify(std::uint32_t cluster_id) final;
  void on_new_connection(const std::function<void(const identity_reader&)>& check) final {
    connection_check_ = check;
  }
  // Passes a new connection to that function. `run` must leave no transaction open.
  void check_connection(const RunFunction& run);
  // Returns a query for whether the server accepts writes.
  [[nodiscard]] virtual const char* writable_query() const { return "select 1"; }
  // Sets the role of `found`, on a server that distinguishes roles.
  virtual void read_role(identity& /*found*/) {}
  [[nodiscard]] std::string holder_key(const std::string& candidate) override;
  [[nodiscard]] bool has_committed_branch(const std::string& xid) final;
  // Examines up to 10,000 rows in the order of the primary key, in which the rows of a cluster are adjacent.
  // The rows of other clusters, which may never expire, therefore cost nothing.
  bool remove_expired(const expiry_scope& scope, const saga_filter& finished_sagas) final;
  bool remove_expired_markers(const expiry_scope& scope) final;
  [[nodiscard]] bool is_below_expiry_bound(const preparation& id) final;
  [[nodiscard]] std::optional<outbox_summary> summarize_outbox() final;
  bool remove_expired_inbox_rows() final;

  // Sets the name under which markers and bounds are stored. Must precede all concurrent use.
  void set_resource(std::string name) { resource_ = std::move(name); }
  // Creates a table if it is missing. Returns its qualified name, since the application may change the
  // default schema.
  virtual std::string create(const TableSchema& schema) = 0;
  // Same as create(), but only the first call accesses the database.
  std::string table(const TableSchema& schema);

  // Returns whether a write to the table would wait for a statement such as VACUUM FULL. Does not wait for it.
  [[nodiscard]] virtual bool is_locked(const TableSchema& /*schema*/) { return false; }
  // Creates vow_xa and vow_expiry if they are missing. Throws unless this user may change them. Skips a locked table.
  void require_marker_tables();
  // Returns the last statement of a branch. `nonce` is an expression.
  [[nodiscard]] std::string insert_marker_sql(const preparation& id, std::string_view nonce);
  // Handles a branch that phase two did not find. Throws unless it durably has the requested outcome.
  void confirm_missing(const preparation& id, bool is_commit, const RunFunction& run_replicated);

  // Returns an expression for the scope of a marker in a cluster. If it yields null, the probe fails.
  using ProbeScope = std::function<std::string(std::uint32_t cluster_id)>;
  // Replaces the scope in the probes of confirm_missing(). Must precede all concurrent use.
  void set_probe_scope(ProbeScope scope) { probe_scope_ = std::move(scope); }
  [[nodiscard]] const Dialect& syntax() const { return dialect_; }

  // with_table() calls `use` outside a transaction, possibly more than once. A missing table is a no-op.
  using TableUse = std::function<void(const RunFunction& run)>;
  virtual void with_table(const std::string& operation, const TableUse& use) = 0;
  // Same as with_table(), but each statement succeeds only once the synchronous standbys have its changes.
  virtual void with_replicated_table(const std::string& operation, const TableUse& use) {
    with_table(operation, use);
  }
  // Same as with_table(), for a table that any process may create at any time. `use` also receives its
  // qualified name.
  using NamedTableUse = std::function<void(const RunFunction& run, const std::string& name)>;
  virtual void if_table_exists(const TableSchema& schema, const NamedTableUse& use) = 0;

 private:
  static constexpr int max_expiry_batches = 20;
  static constexpr std::int64_t delete_batch_rows = 1'000;
  struct ExpiryBatch {
    std::int64_t cutoff = 0;
    std::vector<std::string> xids;   // the xids of the expired rows
    std::vector<std::string> sagas;  // the xids of old steps whose sagas may still run
    std::string next;                // the xid after which the next batch starts; empty at the cluster's end
  };
  // Only the databases that can fail over have markers.
  [[nodiscard]] bool has_standbys() const { return !dialect_.probe.empty(); }
  // Inserts a row that belongs to no transaction and never expires, unless it exists. The arguments need no quoting.
  void add_permanent_row(std::string_view name, std::uint64_t nonce, std::string_view action);
  // Examines the cluster's rows after the xid `after`, or else its first rows, without locking them.
  [[nodiscard]] ExpiryBatch find_expired(const RunFunction& run, const expiry_scope& scope,
                                         const std::string& after) const;
  // Counts the rows of the next Dialect::delete_oldest, which must delete exactly that many. With a higher
  // limit, InnoDB would wait for the next row, which may be prepared.
  [[nodiscard]] static std::int64_t count_batch(const RunFunction& run, const std::string& name,
                                                const std::string& condition);
  [[nodiscard]] std::int64_t now_ms(const RunFunction& run) const;
  // Returns the time before which rows have expired.
  [[nodiscard]] std::int64_t cutoff(const RunFunction& run, const expiry_scope& scope) const;
  // Stores the expiry bound, and then runs the statement. A repeated commit thus finds either its row or the
  // bound.
  void delete_below(std::uint32_t cluster_id, std::int64_t cutoff, const std::string& statement);

  const Dialect& dialect_;
  const std::chrono::milliseconds retention_;
  std::string resource_;
  std::function<void(const identity_reader&)> connection_check_;
  ProbeScope probe_scope_;   // may be null
  std::mutex tables_mutex_;  // guards tables_
  std::map<std::string_view, std::string> tables_;
  std::mutex expiry_mutex_;                                // held during remove_expired()
  std::map<std::uint32_t, std::string> expiry_positions_;  // the last `next`, by cluster id
};

}  // namespace vow::sql
