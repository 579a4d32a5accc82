#include "agent/serving/database_monitor.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::agent {
namespace {

// Writes may fail for this long, as in a failover, before the database counts as unusable.
constexpr std::chrono::seconds withdrawal_delay{5};
constexpr std::chrono::seconds binlog_search_interval{5};

bool is_about_binlog_tools(const finding& item) {
  return item.code == codes::gh_ost_or_spirit || item.code == codes::unknown_reader_of_the_binary_log;
}

// Returns true if the finding prevents serving. Without prepared transactions, the agent still has tables to
// create and rows to expire.
bool prevents_serving(const finding& item) {
  if (is_about_binlog_tools(item)) return false;  // Unfinished branches would not make a cut-over safer.
  if (!item.missing_table.empty()) return item.level != severity::info;  // This user cannot create it.
  return item.level == severity::error && item.code != codes::postgresql_max_prepared_transactions;
}

// Returns true if the finding should be logged when the database opens.
bool deserves_warning(const finding& item) {
  // The periodic search logs the tools that it finds, but not the privileges that it lacks.
  if (is_about_binlog_tools(item)) return item.level == severity::info;

  // An agent holds no locks of its own, so it does not need the privilege to detect deadlocks.
  return item.level != severity::info && item.code != codes::database_access_denied;
}

}  // namespace

DatabaseMonitor::DatabaseMonitor(sdk::ClientCore& core, std::string resource, const DatabaseUrl& url,
                                 const ServingOptions& options, const ServerAccess& server,
                                 AgentTables& tables)
    : core_(core),
      resource_(std::move(resource)),
      url_(url),
      options_(options),
      server_(server),
      tables_(tables) {}

void DatabaseMonitor::start(std::function<void()> after_check) {
  checks_.emplace(options_.check_interval, [this, after_check = std::move(after_check)] {
    check_database();
    after_check();
  });

  if (url_.kind == DatabaseUrl::Kind::mysql) {
    binlog_search_.emplace(binlog_search_interval, [this] { search_binlog_tools(); });
  }
}

void DatabaseMonitor::stop() {
  binlog_search_.reset();
  checks_.reset();
}

std::string DatabaseMonitor::describe(const std::string& cause) const {
  return fmt::format("cannot serve {} in {}: {}", resource_, url_.redacted, cause);
}

DatabaseMonitor::Condition DatabaseMonitor::condition() const {
  const std::lock_guard lock(mutex_);
  return condition_;
}

std::optional<wire::BinlogReport> DatabaseMonitor::binlog_report() const {
  const std::lock_guard lock(mutex_);
  if (!binlog_tools_) return std::nullopt;

  wire::BinlogReport report;
  report.working_tables = sanitize_utf8(binlog_tools_->working_tables);
  report.readers = sanitize_utf8(binlog_tools_->readers);
  return report;
}

void DatabaseMonitor::check_database() {
  try {
    if (found_table_id_ == 0) found_table_id_ = set_up();
  } catch (const std::exception& cause) {
    set_condition({.setup_error = describe(sdk::without_retry_advice(cause))});
    return;
  }

  const auto began_at = std::chrono::steady_clock::now();
  try {
    // A primary can become a replica without closing its connections.
    if (!options_.allows_replica)
      tables_.inspect([&](const sql::RunFunction& run) { is_replica_ = server_.is_replica(run); });

    if (is_replica_) {
      set_condition({.setup_error = describe(writable_replica().what()), .is_replica = true});
    } else if (!tables_.update_table_id_row(found_table_id_)) {
      found_table_id_ = 0;
      set_condition({.setup_error = describe("its table vow_branch has been dropped or replaced")});
    } else if (!tables_.has_marker_table()) {
      // Keep the table ID. Another set_up() would create an empty table, and so hide the loss of the markers.
      set_condition({.setup_error = describe("vow_xa has been dropped; run `vow doctor --fix`")});
    } else {
      set_condition({.table_id = found_table_id_});
    }
    failing_since_.reset();
  } catch (const std::exception& cause) {
    // One check can wait for a frozen primary for the whole delay, although its successor already accepts writes. A
    // withdrawal would then stop the stateless participants until the next scan.
    const bool is_first_failure = !failing_since_;
    if (is_first_failure) failing_since_ = began_at;
    if (is_first_failure || std::chrono::steady_clock::now() < *failing_since_ + withdrawal_delay) return;

    set_condition({.write_error = describe("writes fail: " + sdk::without_retry_advice(cause)),
                   .is_replica = is_replica_});
  }
}

std::int64_t DatabaseMonitor::set_up() {
  server_.adapter->records()
      ->detect_table();  // First, because unlike diagnose() it gives up on a frozen server.
  const std::vector<finding> findings = server_.adapter->diagnose();
  for (const finding& item : findings) {
    if (!prevents_serving(item)) continue;
    throw misuse({.code = item.code, .message = item.message, .remedy = item.remedy, .xid = {}});
  }

  const std::int64_t id = tables_.create(core_.random_nonce());

  for (const finding& item : findings) {
    if (deserves_warning(item)) log_finding(item);
  }
  return id;
}

void DatabaseMonitor::search_binlog_tools() {
  std::optional<mysql::BinlogTools> found;
  try {
    tables_.inspect([&](const sql::RunFunction& run) {
      found = mysql::find_binlog_tools(run, url_.trusted_binlog_readers);
    });
  } catch (const std::exception& cause) {
    // The monitor reports a database that is unusable altogether.
    if (condition().table_id != 0) {
      core_.log(log_level::warning, fmt::format("cannot look for readers of the binary log of {}: {}",
                                                resource_, sdk::without_retry_advice(cause)));
    }
  }

  std::unique_lock lock(mutex_);
  const std::optional<mysql::BinlogTools> previous = std::exchange(binlog_tools_, found);
  lock.unlock();
  if (!found || found == previous) return;

  for (const finding& item : mysql::to_findings(*found)) log_finding(item);
  core_.on_connected();  // Starts a scan, which reports the change.
}

void DatabaseMonitor::log_finding(const finding& item) const {
  core_.log(
      item.level == severity::error ? log_level::error : log_level::warning,
      fmt::format("{} in {}: {} ({}); {}", resource_, url_.redacted, item.message, item.code, item.remedy));
}

void DatabaseMonitor::set_condition(Condition current) {
  std::unique_lock lock(mutex_);
  const bool is_other_table = current.table_id != condition_.table_id;
  current.generation = condition_.generation + (is_other_table ? 1 : 0);
  const Condition previous = std::exchange(condition_, current);
  lock.unlock();

  const std::string problem = current.error();
  if (!problem.empty() && problem != previous.error()) core_.log(log_level::error, problem);

  // Withdraw the resource, and start a scan, which reports the error or offers the database.
  if (is_other_table || previous.error().empty() != problem.empty()) {
    core_.resources().announce();
    core_.on_connected();
  }
}

}  // namespace vow::agent
