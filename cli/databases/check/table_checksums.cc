#include "cli/databases/check/table_checksums.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include <fmt/format.h>
#include <fnmatch.h>

#include "common/base/checksum.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

// Returns a query for each table's schema (empty for the default one), name, expression in a FROM clause, and
// whether it has transactions.
const char* table_listing_query(DatabaseUrl::Kind kind) {
  if (kind == DatabaseUrl::Kind::postgres) {
    return R"(
        select nullif(nspname, 'public'), relname, format('only %I.%I', nspname, relname), true
          from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = relnamespace
         where relkind in ('r', 'm') and relispopulated and nspname !~ '^(pg_|information_schema$)')";
  }
  if (kind == DatabaseUrl::Kind::mysql) {
    return R"(
        SELECT '', table_name, CONCAT('`', REPLACE(table_name, '`', '``'), '`'), e.transactions = 'YES'
          FROM information_schema.tables t LEFT JOIN information_schema.engines e ON e.engine = t.engine
         WHERE table_schema = DATABASE() AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED'))";
  }
  // A virtual table has no root page. Its rows are in ordinary tables, and this process may lack its module.
  return R"(
      SELECT '', name, printf('"%w"', name), 1
        FROM sqlite_master WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*')";
}

// Returns the sorted checksums of a query's rows, or nullopt if a transaction has locked the table.
std::optional<std::vector<std::uint64_t>> read_row_checksums(ParticipantDatabase& database,
                                                             std::string query) {
  // Without row_security, PostgreSQL fails instead of hiding rows.
  if (database.kind() == DatabaseUrl::Kind::postgres) {
    query.insert(0, "set local lock_timeout = 1000; set local row_security = off; ");
  }

  sql::query_result result;
  try {
    result = database.query(query);
  } catch (const sql::failure& cause) {
    if (cause.info().sqlstate == "55P03") return std::nullopt;
    throw;
  }

  std::vector<std::uint64_t> rows;
  for (const auto& row : result.rows) {
    std::uint64_t sum = 0;
    for (const auto& value : row) sum = checksum(value ? '=' + *value : "null", sum);
    rows.push_back(sum);
  }
  std::ranges::sort(rows);
  return rows;
}

void add_checksums(ParticipantDatabase& database, const std::vector<std::string>& ignored,
                   const Checksums& if_locked, Checksums& all) {
  const sql::query_result listed = with_database("list the tables", database, [&] {
    // The session may be in READ UNCOMMITTED, which would show the rows of prepared branches.
    if (database.kind() == DatabaseUrl::Kind::mysql) {
      database.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    }
    return database.query(table_listing_query(database.kind()));
  });

  for (const auto& row : listed.rows) {
    const std::string schema = sql::text(row.at(0));
    const std::string name = sql::text(row.at(1));
    const std::string full_name = schema.empty() ? name : fmt::format("{}.{}", schema, name);
    const bool is_outbox = name == sql::outbox_schema.name;
    const bool is_internal = std::ranges::count(sql::table_schemas, name, &sql::TableSchema::name) > 0;
    const bool is_ignored = std::ranges::any_of(ignored, [&](const std::string& pattern) {
      return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0 ||
             ::fnmatch(pattern.c_str(), full_name.c_str(), 0) == 0;
    });
    if (is_ignored || (is_internal && !is_outbox)) continue;

    const auto unreadable = [&](const std::string& cause) {
      return CommandFailed({"cannot read table " + sanitize(full_name), database.redacted_url(), cause,
                            "Connect as a user that can read all its rows, or add --ignore-table.",
                            codes::invalid_arguments});
    };
    std::optional<std::vector<std::uint64_t>> rows;
    try {
      // A relay updates other columns of the outbox.
      rows = read_row_checksums(
          database, fmt::format("select {} from {}", is_outbox ? "id" : "*", sql::text(row.at(2))));
    } catch (const std::exception& exception) {
      throw unreadable(error_message(exception));
    }

    const Checksums::key_type key(database.redacted_url(), full_name);
    if (!rows && !if_locked.contains(key)) throw unreadable("a transaction has locked it");
    if (!rows) rows = if_locked.at(key).rows;

    TableChecksums& table = all[key];
    table.rows = *std::move(rows);
    if (is_outbox) table.kind = TableKind::outbox;
    if (!sql::is_true(row.at(3))) table.kind = TableKind::without_transactions;
  }
}

}  // namespace

Checksums read_checksums(const Databases& databases, const std::vector<std::string>& ignored,
                         const Checksums& if_locked) {
  Checksums all;
  for (const auto& database : databases) {
    Checksums own;
    add_checksums(*database, ignored, if_locked, own);
    if (own.empty()) {
      throw CommandFailed({"the database has no tables to compare", database->redacted_url(), "",
                           "Check the URL, the user's privileges and --ignore-table.",
                           codes::invalid_arguments});
    }
    all.merge(own);
  }
  return all;
}

TableChanges compare_checksums(const Checksums& before, const Checksums& after) {
  // A table that only one side has counts as empty on the other.
  Checksums earlier = before;
  Checksums later = after;
  for (const auto& [key, table] : before) later.try_emplace(key, TableChecksums{table.kind});

  TableChanges changes;
  for (const auto& [key, table] : later) {
    const std::vector<std::uint64_t>& old_rows = earlier[key].rows;
    std::vector<std::uint64_t> kept;
    std::ranges::set_intersection(old_rows, table.rows, std::back_inserter(kept));

    // A relay may delete older messages at any time.
    const std::size_t appeared = table.rows.size() - kept.size();
    const std::size_t disappeared = table.kind == TableKind::outbox ? 0 : old_rows.size() - kept.size();
    if (appeared + disappeared == 0) continue;

    const std::size_t changed = std::min(appeared, disappeared);
    changes.push_back(
        {key.first, key.second, table.kind, appeared - changed, changed, disappeared - changed});
  }
  return changes;
}

}  // namespace vow::cli
