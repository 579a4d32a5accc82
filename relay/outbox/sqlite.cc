// The relay's statements for SQLite (docs/internals/relay.md). They run on the process's one connection, between
// branches.
#include <optional>
#include <stdexcept>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/sqlite/adapter/open.h"
#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "relay/outbox/adapters.h"

namespace vow::sqlite {
namespace {

// The wait for the connection cannot be interrupted, so it is done in slices.
constexpr std::chrono::milliseconds outbox_wait_slice{100};
constexpr std::chrono::milliseconds outbox_retry_delay{2};

class SqliteOutbox final : public sql::Outbox {
 public:
  SqliteOutbox(Database& db, std::stop_token stop)
      : Outbox(Syntax{
            .dialect = dialect,
            .as_bytes = "CAST({} AS BLOB)",
            .length = "length({})",
            .share_lock = "",
            .server = "0",
            .has_tables =
                "SELECT count(*) = 2 FROM main.sqlite_schema WHERE name IN ('vow_outbox', 'vow_fence')"}),
        db_(db),
        stop_(std::move(stop)) {}

 private:
  sql::query_result read(const std::string& statement) override {
    for (;;) {
      if (auto result = try_run(statement)) return *std::move(result);
      if (stop_.stop_requested()) throw std::runtime_error("the relay has stopped");
      std::this_thread::sleep_for(outbox_retry_delay);
    }
  }
  sql::query_result write(const std::string& statement) override { return read(statement); }

  // A visible row is durable already.
  bool touch_fence(const std::string& condition) override {
    return !read("SELECT 1 FROM vow_fence WHERE " + condition).rows.empty();
  }

  sql::query_result select(const Poll& query) override {
    return read(fmt::format("SELECT {} FROM vow_outbox WHERE {} AND {} ORDER BY seq LIMIT {}", query.columns,
                            query.routed, query.eligible, query.limit));
  }

  // Returns nullopt if an active branch has the connection, or a prepared one guards the table.
  [[nodiscard]] std::optional<sql::query_result> try_run(const std::string& statement) {
    try {
      const Database::Lease lease(db_, Database::Clock::now() + outbox_wait_slice, {});
      return db_.as_adapter([&] {
        reset_statements(lease.connection());
        sql::query_result result = query_all(lease.connection(), statement);
        result.affected_rows = static_cast<std::uint64_t>(api->changes(lease.connection()));
        return result;
      });
    } catch (const rolled_back&) {
      return std::nullopt;
    } catch (const EngineError& cause) {
      const bool is_guarded =
          std::string_view(cause.what()).find(codes::sqlite_busy) != std::string_view::npos;
      if (!is_guarded) throw;
      return std::nullopt;
    }
  }

  Database& db_;
  const std::stop_token stop_;
};

}  // namespace

std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop) {
  Database* const engine = database_of(db);
  return engine != nullptr ? std::make_shared<SqliteOutbox>(*engine, stop) : nullptr;
}

}  // namespace vow::sqlite
