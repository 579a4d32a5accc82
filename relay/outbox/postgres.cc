// The relay's statements for PostgreSQL (docs/internals/relay.md).
#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/errors.h"
#include "relay/outbox/adapters.h"

namespace vow::postgres {
namespace {

// Precedes every statement, because a pooler keeps no settings. The statistics of a queue are rarely right,
// so only index scans are allowed.
constexpr const char* outbox_settings =
    "set transaction isolation level read committed; set local enable_seqscan = off; "
    "set local enable_bitmapscan = off; set local jit = off; set local lock_timeout = 2000; "
    "set local statement_timeout = 60000; ";

// How often a poll ignores the floor, and so finds rows that an operator has changed or restored.
constexpr std::chrono::seconds full_poll_interval{30};

// The place where a poll may start. A prepared branch keeps VACUUM from removing deleted rows, and a poll
// from the beginning would read them all.
//
// A row that is visible now either was visible to the previous poll, or belongs to a transaction that its
// snapshot did not see. So no row lies below both the oldest row of that poll and the oldest such arrival.
struct Floor {
  std::string oldest_routed = "null";    // seq of the sink's oldest row, postponed or not
  std::string oldest_eligible = "null";  // seq of the oldest row that met the condition `eligible`
  std::string eligible{};
  std::string arrivals = "-9223372036854775807";  // an expression; initially below all rows
};

// Returns an expression for the lowest seq of the transactions that `snapshot` (XMIN:XMAX:XIP) did not see.
// With a plain min(seq), the planner would walk the primary key.
std::string arrivals_since(const std::string& snapshot) {
  const std::vector<std::string_view> parts = split_at(snapshot, ':');
  return fmt::format(
      "least((select min(seq + 0) from vow_outbox where txid >= {}), "
      "(select min(seq + 0) from vow_outbox where txid = any ('{{{}}}'::bigint[])))",
      parts.at(1), parts.at(2));
}

class PostgresOutbox final : public sql::ServerOutbox {
 public:
  PostgresOutbox(std::unique_ptr<Session> conn, std::string durable_sql, bool has_encoding,
                 const std::stop_token& stop)
      : ServerOutbox(syntax_for(has_encoding), std::move(conn), stop), durable_sql_(std::move(durable_sql)) {}

 private:
  // A database without an encoding may contain invalid UTF-8, whose conversion would fail the whole poll.
  static Syntax syntax_for(bool has_encoding) {
    return {
        .dialect = dialect,
        .as_bytes = has_encoding ? "convert_to({}, 'UTF8')" : "convert_to({}, 'SQL_ASCII')",
        .length = "octet_length({})",
        .share_lock = " for share",
        .server = "(select (extract(epoch from pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint)",
        .has_tables =
            "select to_regclass('vow_outbox') is not null and to_regclass('vow_fence') is not null"};
  }

  sql::query_result read(const std::string& statement) override {
    return session().run(outbox_settings + statement);
  }
  sql::query_result write(const std::string& statement) override {
    return session().run_replicated(outbox_settings + durable_sql_ + statement);
  }

  // A row lock is written to the log, so its commit waits for the standbys. Unlike an update, it leaves no
  // dead row.
  bool touch_fence(const std::string& condition) override {
    return !write(fmt::format("select 1 from vow_fence where {} for share", condition)).rows.empty();
  }

  void require_ordered_seq() override {
    const sql::query_result cached = read(
        "select seqrelid::regclass from pg_catalog.pg_sequence "
        "where seqrelid = pg_get_serial_sequence('vow_outbox', 'seq')::regclass and seqcache <> 1");
    if (cached.rows.empty()) return;

    const std::string sequence = sql::text(cached.rows[0].at(0));
    throw sdk::relay_sequence_cached(sequence, sequence);
  }

  sql::query_result select(const Poll& query) override {
    const auto now = std::chrono::steady_clock::now();
    if (now >= next_full_poll_) {
      floor_ = {};
      next_full_poll_ = now + full_poll_interval;
    }

    sql::query_result result = scan(outbox_settings + poll_statement(query));
    raise_floor(query, result);
    return result;
  }

  // Returns the rows, and one more with the sink's oldest seq and the snapshot.
  [[nodiscard]] std::string poll_statement(const Poll& query) const {
    // Postponed rows may be skipped only while the same keys are postponed.
    const std::string& start =
        query.eligible == floor_.eligible ? floor_.oldest_eligible : floor_.oldest_routed;

    std::string padding;
    for (std::size_t column = 2; column < poll_columns; ++column) padding += ", null";

    return fmt::format(R"(
        with arrivals as (select {0}::bigint as first)
        (select {1} from vow_outbox where seq >= (select least(first, {2}) from arrivals) and {3} and {4}
          order by seq limit {5})
        union all
        select (select seq from vow_outbox where seq >= (select least(first, {6}) from arrivals) and {3}
                 order by seq limit 1), pg_catalog.txid_current_snapshot()::text{7})",
                       floor_.arrivals, query.columns, start, query.routed, query.eligible, query.limit,
                       floor_.oldest_routed, padding);
  }

  // Removes the extra row from the result, and computes the next floor from it.
  void raise_floor(const Poll& query, sql::query_result& result) {
    const auto extra = std::ranges::find_if(result.rows, [](const auto& fields) { return !fields.back(); });
    floor_.oldest_routed = extra->at(0).value_or("null");
    floor_.arrivals = arrivals_since(sql::text(extra->at(1)));
    result.rows.erase(extra);

    const std::vector<std::int64_t> seqs = sql::numbers(result);
    floor_.oldest_eligible = seqs.empty() ? "null" : std::to_string(std::ranges::min(seqs));
    floor_.eligible = query.eligible;
  }

  const std::string durable_sql_;
  Floor floor_;
  sql::Instant next_full_poll_{};
};

}  // namespace

std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop) {
  auto* const server = dynamic_cast<Server*>(&db);
  if (server == nullptr) return nullptr;

  std::unique_ptr<Session> conn = server->connections().open(sql::Role::control, /*must_be_writable=*/true);
  const bool has_encoding = conn->run("show server_encoding").rows.at(0).at(0) != "SQL_ASCII";
  std::string durable_sql = conn->durable_sql();
  return std::make_shared<PostgresOutbox>(std::move(conn), std::move(durable_sql), has_encoding, stop);
}

}  // namespace vow::postgres
