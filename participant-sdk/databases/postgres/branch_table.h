// The vow_branch table in PostgreSQL, and local transactions that update it with the application's work.
#pragma once

#include <mutex>
#include <string>
#include <string_view>

#include "participant-sdk/databases/sql/branch_table.h"

namespace vow::postgres {

class server;
class session;

extern const sql::dialect dialect;

// Runs `statement` unless the table exists.
void make_table(session& on, std::string_view name, std::string_view statement);

// Thread-safe. The table is located through the session's search_path.
class record_book final : public sql::book {
 public:
  record_book(server& in, std::chrono::milliseconds retention) : book(dialect, retention), in_(in) {}

  void make() override;
  void look_for_table() override;
  [[nodiscard]] bool is_there() const override { return !table().empty(); }
  void transact(const preparation& as, const transaction& work) override;

  // Returns the schema-qualified name, since the application may change search_path. Returns an empty string
  // if the table is missing or inaccessible.
  [[nodiscard]] std::string table() const;

  static constexpr std::string_view table_sql =
      "create table if not exists vow_branch (xid text not null, branch text not null, "
      "nonce bigint not null, kind text not null, action text not null, state text not null, payload bytea, "
      "created_at bigint not null, deadline bigint not null, primary key (xid, branch)); "
      "create index if not exists vow_branch_state on vow_branch (state, created_at)";

 private:
  void with_table(const std::string& doing, const table_use& use) override;

  server& in_;
  mutable std::mutex mutex_;
  std::string table_;  // guarded by mutex_
};

}  // namespace vow::postgres
