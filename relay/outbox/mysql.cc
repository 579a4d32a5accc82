// The relay's statements for MariaDB and MySQL (docs/internals/relay.md).
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/databases/mysql/server.h"
#include "relay/outbox/adapters.h"

namespace vow::mysql {
namespace {

// Returns a join that looks up each row by its key. For `seq IN (...)`, InnoDB may scan a range, even with an
// index hint, and then waits for the rows of prepared branches.
std::string join_outbox_rows(const std::vector<std::int64_t>& seqs) {
  return fmt::format(
      "(SELECT {} AS n) AS numbers STRAIGHT_JOIN vow_outbox FORCE INDEX (PRIMARY) ON seq = numbers.n",
      fmt::join(seqs, " AS n UNION ALL SELECT "));
}

class MysqlOutbox final : public sql::ServerOutbox {
 public:
  MysqlOutbox(std::unique_ptr<Session> conn, const std::stop_token& stop)
      : ServerOutbox(
            Syntax{.dialect = dialect,
                   .as_bytes = "{}",
                   .length = "LENGTH({})",
                   .share_lock = " LOCK IN SHARE MODE",
                   .server = "CRC32(CONCAT_WS(':', @@hostname, @@port, @@server_id))",
                   .has_tables = "SELECT COUNT(*) = 2 FROM information_schema.tables WHERE table_schema = "
                                 "DATABASE() AND table_name IN ('vow_outbox', 'vow_fence')"},
            std::move(conn), stop) {}

 private:
  sql::query_result read(const std::string& statement) override { return session().run(statement); }
  sql::query_result write(const std::string& statement) override {
    return session().run_replicated(statement);
  }

  // Only a change reaches the binary log, and so waits for a semisynchronous replica.
  bool touch_fence(const std::string& condition) override {
    return write("UPDATE vow_fence SET uses = uses + 1 WHERE " + condition).affected_rows > 0;
  }

  // Chooses the rows in a subquery, because InnoDB would otherwise load the payloads of those that it skips.
  sql::query_result select(const Poll& query) override {
    return scan(fmt::format(
        "SELECT {} FROM (SELECT seq AS n FROM vow_outbox WHERE {} AND {} ORDER BY seq LIMIT {}) AS numbers "
        "STRAIGHT_JOIN vow_outbox FORCE INDEX (PRIMARY) ON seq = numbers.n",
        query.columns, query.routed, query.eligible, query.limit));
  }

  [[nodiscard]] std::string delete_statement(const std::vector<std::int64_t>& seqs) const override {
    return fmt::format("DELETE vow_outbox FROM {} WHERE TRUE", join_outbox_rows(seqs));
  }
  [[nodiscard]] std::string update_statement(const std::vector<std::int64_t>& seqs,
                                             const std::string& assignment) const override {
    return fmt::format("UPDATE {} SET {} WHERE TRUE", join_outbox_rows(seqs), assignment);
  }
};

}  // namespace

std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop) {
  auto* const server = dynamic_cast<Server*>(&db);
  if (server == nullptr) return nullptr;

  return std::make_shared<MysqlOutbox>(
      server->connections().open(sql::Role::control, /*must_be_writable=*/true), stop);
}

}  // namespace vow::mysql
