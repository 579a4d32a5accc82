#include "agent/serving/served_database.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/types/xid.h"
#include "database-tools/participant_database.h"
#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/databases/mysql/binlog_tools.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/periodic_task.h"

namespace vow {
namespace {

constexpr std::chrono::seconds agent_monitor_interval{1};
constexpr std::chrono::seconds agent_withdrawal_delay{5};
constexpr std::chrono::seconds binlog_search_interval{5};

bool is_about_binlog_tools(const finding& item) {
  return item.code == mysql::working_tables_code || item.code == mysql::unknown_readers_code;
}

// Returns true if the finding prevents serving. Without prepared transactions, the agent still has tables to
// create and rows to expire.
bool prevents_serving(const finding& item) {
  if (is_about_binlog_tools(item)) return false;  // Unfinished branches would not make a cut-over safer.
  if (!item.missing_table.empty()) return item.level != severity::info;  // This user cannot create it.
  return item.level == severity::error && item.code != "VOW-5114";
}

// Returns true if the finding should be logged when the database opens.
bool deserves_warning(const finding& item) {
  // The periodic search logs the tools that it finds, but not the privileges that it lacks.
  if (is_about_binlog_tools(item)) return item.level == severity::info;

  // An agent holds no locks of its own, so it does not need the privilege to detect deadlocks.
  return item.level != severity::info && item.code != "VOW-5127";
}

class AgentDatabase final : public ServedDatabase, private sdk::AgentResource {
 public:
  AgentDatabase(client& owner, std::string resource_name, const DatabaseUrl& url,
                const ServingOptions& options);
  ~AgentDatabase() override;

  [[nodiscard]] ServingStatus status() const override;

 private:
  [[nodiscard]] Condition condition() const override;
  [[nodiscard]] std::optional<wire::BinlogReport> binlog_report() const override;
  [[nodiscard]] bool is_served_in(std::uint32_t cluster_id) const override;
  [[nodiscard]] bool has_commits(std::uint32_t cluster_id) override { return store_.has_commits(cluster_id); }
  void on_scan(std::uint32_t cluster_id, std::int64_t table_id,
               const rpc::CallResult<wire::ReconcileResponse>& response) override;
  void finish(const wire::Command& command, const preparation& id) override;

  void finish_missing(const wire::Command& command, const preparation& id, std::uint32_t cluster_id);
  // Returns whether the resource's participants have confirmed this table ID. Throws if the leader rejects it.
  [[nodiscard]] bool ask_leader(std::uint32_t cluster_id, std::int64_t table_id);

  void check_database();
  // Checks the settings and creates the tables. Returns the table ID.
  [[nodiscard]] std::int64_t set_up();
  void search_binlog_tools();
  void log_finding(const finding& item) const;
  void set_condition(const Condition& current);
  // Serves the resource in a cluster if `rejection` is empty, and otherwise withdraws it.
  void set_rejection(std::uint32_t cluster_id, std::int64_t table_id, const std::string& rejection);
  [[nodiscard]] std::string describe(const std::string& cause) const {
    return fmt::format("cannot serve {} in {}: {}", name_, url_, cause);
  }

  const std::shared_ptr<sdk::ClientCore> core_;
  const std::string name_;
  const std::string url_;  // without the password
  const bool allows_replica_;
  const std::vector<std::string> trusted_binlog_readers_;
  const ServerAccess server_;
  database* const adapter_ = server_.adapter.get();
  sql::Store& store_ = dynamic_cast<sql::Store&>(*adapter_->records());
  sdk::Actions no_actions_{nullptr};
  const std::atomic<bool> has_actions_{false};

  std::atomic<std::uint64_t> commits_{0};
  std::atomic<std::uint64_t> rollbacks_{0};
  std::atomic<std::uint64_t> failures_{0};

  mutable std::mutex mutex_;  // guards the next three members; never held during a call of the client
  Condition condition_;
  std::optional<mysql::BinlogTools> binlog_tools_;  // absent unless the latest search has succeeded
  // By cluster ID, for the clusters that have responded to a scan with the current table ID. The resource is
  // served where the string is empty.
  std::map<std::uint32_t, std::string> rejections_;

  // Only the monitor's thread uses the next three members.
  bool is_replica_ = false;          // as of the last check that has succeeded
  std::int64_t found_table_id_ = 0;  // 0 until set_up() has succeeded
  std::optional<std::chrono::steady_clock::time_point> failing_since_;
  std::optional<sdk::PeriodicTask> monitor_;

  // It has its own thread, so that a slow search never delays the monitor.
  std::optional<sdk::PeriodicTask> binlog_search_;
};

AgentDatabase::AgentDatabase(client& owner, std::string resource_name, const DatabaseUrl& url,
                             const ServingOptions& options)
    : core_(owner.core()),
      name_(std::move(resource_name)),
      url_(url.redacted),
      allows_replica_(options.allows_replica),
      trusted_binlog_readers_(url.trusted_binlog_readers),
      server_(url.kind == DatabaseUrl::Kind::mysql ? mysql_database(url, options)
                                                   : postgres_database(url, options)) {
  adapter_->attach(name_, [core = core_.get()] { core->on_connected(); });
  core_->add({name_, *adapter_, no_actions_, has_actions_, this});

  monitor_.emplace(agent_monitor_interval, [this] {
    check_database();

    // A session is denied as a whole if the grant lacks one of its resources. After a session without any,
    // the scans find out which ones remain.
    for (const sdk::CoordinatorSession& session : core_->clusters().sessions()) {
      const std::string denial = session.denial();
      if (denial.empty() || !is_served_in(session.cluster_id())) continue;
      set_rejection(session.cluster_id(), found_table_id_, describe(denial));
    }
  });

  if (url.kind == DatabaseUrl::Kind::mysql) {
    binlog_search_.emplace(binlog_search_interval, [this] { search_binlog_tools(); });
  }
}

AgentDatabase::~AgentDatabase() {
  binlog_search_.reset();
  monitor_.reset();
  core_->remove(name_);
  adapter_->detach();
}

ServingStatus AgentDatabase::status() const {
  std::unique_lock lock(mutex_);
  const Condition current = condition_;
  const std::map<std::uint32_t, std::string> rejections = rejections_;
  lock.unlock();

  std::string problem = current.setup_error + current.write_error;  // at most one is set
  for (const sdk::CoordinatorSession& session : core_->clusters().sessions()) {
    if (!problem.empty()) break;
    if (!session.is_connected()) {
      problem = describe("no session with the cluster: " + session.last_error());
    } else if (const auto found = rejections.find(session.cluster_id()); found != rejections.end()) {
      problem = found->second;
    } else {
      problem = describe("the first scan has not finished");
    }
  }
  return {.error = problem, .commits = commits_, .rollbacks = rollbacks_, .failures = failures_};
}

sdk::AgentResource::Condition AgentDatabase::condition() const {
  const std::lock_guard lock(mutex_);
  return condition_;
}

std::optional<wire::BinlogReport> AgentDatabase::binlog_report() const {
  const std::lock_guard lock(mutex_);
  if (!binlog_tools_) return std::nullopt;

  wire::BinlogReport report;
  report.working_tables = sanitize_utf8(binlog_tools_->working_tables);
  report.readers = sanitize_utf8(binlog_tools_->readers);
  return report;
}

bool AgentDatabase::is_served_in(std::uint32_t cluster_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = rejections_.find(cluster_id);
  return found != rejections_.end() && found->second.empty();
}

// Commands

void AgentDatabase::finish(const wire::Command& command, const preparation& id) {
  const bool commits = command.action == wire::Action::commit;
  try {
    // A command may have been sent before the withdrawal.
    const std::uint32_t cluster_id = txn::parse_xid(id.xid).value().cluster_id;
    if (!is_served_in(cluster_id)) throw std::runtime_error("this agent no longer serves " + name_);

    // The statement's own success needs no other evidence, and waits for no table.
    const bool is_finished = adapter_->finish_listed(id, commits);
    if (!is_finished) finish_missing(command, id, cluster_id);
  } catch (const std::exception&) {
    ++failures_;
    throw;
  }
  ++(commits ? commits_ : rollbacks_);
}

// A probe speaks only for the database that it runs in, where a branch that is prepared elsewhere looks rolled
// back or lost. So it needs the word of the resource's participants that they use this database, or the branch's own marker.
void AgentDatabase::finish_missing(const wire::Command& command, const preparation& id,
                                   std::uint32_t cluster_id) {
  const bool commits = command.action == wire::Action::commit;
  const std::int64_t table_id = condition().table_id;
  const bool is_confirmed = ask_leader(cluster_id, table_id);
  store_.require_table_id(table_id);

  if (!is_confirmed && !store_.has_marker(id)) {
    throw error(
        {.code = "VOW-5170",
         .message = fmt::format(
             "{} is not prepared in {}, and no participant of {} has reported that database: {}", id.name(),
             url_, name_, commits ? "it is elsewhere, or lost" : "its rollback cannot be confirmed"),
         .remedy = "compare the agent's url for this resource with the service's, or start the service",
         .xid = id.xid,
         .outcome = outcome::unknown});
  }

  if (commits) {
    adapter_->commit_prepared(id);
  } else {
    adapter_->rollback_prepared(id);
  }
}

// The last scan may be from before a move of the resource, for example if this process was frozen.
bool AgentDatabase::ask_leader(std::uint32_t cluster_id, std::int64_t table_id) {
  const client_options& options = core_->options();
  wire::ReconcileRequest request;
  request.resource = name_;
  request.process = options.process;
  request.page = 0;
  request.interval_ms = options.recovery_interval.count();
  request.table_id = table_id;
  request.__set_is_agent(true);

  const auto call = [&](rpc::Client client, auto done) {
    client.reconcile(request, options.call_timeout, std::move(done));
  };
  // The session exists, because this cluster has responded to a scan.
  const auto session =
      std::ranges::find(core_->clusters().sessions(), cluster_id, &sdk::CoordinatorSession::cluster_id);
  const auto response = session->request_idempotent<wire::ReconcileResponse>(
      call, core_->clock().now() + options.call_timeout, std::stop_token());

  if (!response) throw std::runtime_error("the leader has not confirmed the database of " + name_);
  if (table_id == 0 || response->wrong_database)
    throw std::runtime_error("this agent no longer serves " + name_);
  return response->table_id_confirmed;
}

// Scans

void AgentDatabase::on_scan(std::uint32_t cluster_id, std::int64_t table_id,
                            const rpc::CallResult<wire::ReconcileResponse>& response) {
  if (!response) {
    const wire::Error* const failure = response.error().server_error();
    if (sdk::is_denial(failure)) set_rejection(cluster_id, table_id, describe(failure->message));
    return;
  }

  // Such a leader would send the agent the commands of TCC actions, and would accept it in any database.
  if (!response->__isset.wrong_database) {
    set_rejection(cluster_id, table_id, describe("the leader has release 0.1.0; upgrade all nodes first"));
    return;
  }

  if (response->wrong_database) {
    const error cause(
        {.code = "VOW-5170",
         .message = fmt::format(
             "cluster {} knows this resource in another database, or with another vow_branch", cluster_id),
         .remedy = fmt::format("correct the url; or, if the resource has moved here or vow_branch was "
                               "emptied, run `vow participants retire {} --reason ...`",
                               name_),
         .xid = {}});
    set_rejection(cluster_id, table_id, describe(cause.what()));
    return;
  }

  // Register only now, because the row lets stateless participants prepare in this database. Repeating it
  // restores a row that a failover has lost.
  store_.require_table_id(table_id);
  try {
    store_.register_resource(cluster_id, table_id);
  } catch (const std::exception& cause) {
    const std::string problem = sdk::without_retry_advice(cause);
    if (is_served_in(cluster_id)) {
      core_->log(log_level::warning, fmt::format("cannot check the registration of {}: {}", name_, problem));
    } else {
      set_rejection(cluster_id, table_id, describe("cannot register it in vow_resource: " + problem));
    }
    return;
  }
  set_rejection(cluster_id, table_id, {});
}

void AgentDatabase::set_rejection(std::uint32_t cluster_id, std::int64_t table_id,
                                  const std::string& rejection) {
  const bool was_served = is_served_in(cluster_id);
  {
    const std::lock_guard lock(mutex_);
    if (table_id != condition_.table_id) return;  // The database has failed or changed since the scan.
    rejections_[cluster_id] = rejection;
  }
  core_->resources().announce();

  if (!rejection.empty()) {
    core_->log(log_level::error, rejection);
  } else if (!was_served) {
    core_->log(log_level::info, fmt::format("serving {} in {} for cluster {}", name_, url_, cluster_id));
  }
}

// The monitor

void AgentDatabase::check_database() {
  try {
    if (found_table_id_ == 0) found_table_id_ = set_up();
  } catch (const std::exception& cause) {
    set_condition({.setup_error = describe(sdk::without_retry_advice(cause))});
    return;
  }

  // Commit a write, because a server that waits for its standby still responds to reads.
  const auto began_at = std::chrono::steady_clock::now();
  try {
    // A primary can become a replica without closing its connections.
    if (!allows_replica_)
      store_.inspect([&](const sql::RunFunction& run) { is_replica_ = server_.is_replica(run); });

    if (is_replica_) {
      set_condition({.setup_error = describe(writable_replica().what()), .is_replica = true});
    } else if (store_.update_table_id_row(found_table_id_)) {
      set_condition({.table_id = found_table_id_});
    } else {
      found_table_id_ = 0;
      set_condition({.setup_error = describe("its table vow_branch has been dropped or replaced")});
    }
    failing_since_.reset();
  } catch (const std::exception& cause) {
    if (!failing_since_) failing_since_ = began_at;
    if (std::chrono::steady_clock::now() < *failing_since_ + agent_withdrawal_delay) return;
    set_condition({.write_error = describe("writes fail: " + sdk::without_retry_advice(cause)),
                   .is_replica = is_replica_});
  }
}

std::int64_t AgentDatabase::set_up() {
  store_.detect_table();  // First, because unlike diagnose() it gives up on a frozen server.
  const std::vector<finding> findings = adapter_->diagnose();
  for (const finding& item : findings) {
    if (!prevents_serving(item)) continue;
    throw misuse({.code = item.code, .message = item.message, .remedy = item.remedy, .xid = {}});
  }

  for (const sql::TableSchema* schema : sql::table_schemas) store_.create(*schema);
  store_.detect_table();
  store_.create_table_id(core_->random_nonce());
  const std::int64_t id = store_.table_id();
  if (id <= 0) throw std::runtime_error("its table vow_branch has been dropped");

  for (const finding& item : findings) {
    if (deserves_warning(item)) log_finding(item);
  }
  return id;
}

void AgentDatabase::search_binlog_tools() {
  std::optional<mysql::BinlogTools> found;
  try {
    store_.inspect(
        [&](const sql::RunFunction& run) { found = mysql::find_binlog_tools(run, trusted_binlog_readers_); });
  } catch (const std::exception& cause) {
    // The monitor reports a database that is unusable altogether.
    if (condition().table_id != 0) {
      core_->log(log_level::warning, fmt::format("cannot look for readers of the binary log of {}: {}", name_,
                                                 sdk::without_retry_advice(cause)));
    }
  }

  std::unique_lock lock(mutex_);
  const std::optional<mysql::BinlogTools> previous = std::exchange(binlog_tools_, found);
  lock.unlock();
  if (!found || found == previous) return;

  for (const finding& item : mysql::to_findings(*found)) log_finding(item);
  core_->on_connected();  // Starts a scan, which reports the change.
}

void AgentDatabase::log_finding(const finding& item) const {
  core_->log(item.level == severity::error ? log_level::error : log_level::warning,
             fmt::format("{} in {}: {} ({}); {}", name_, url_, item.message, item.code, item.remedy));
}

void AgentDatabase::set_condition(const Condition& current) {
  std::unique_lock lock(mutex_);
  const Condition previous = std::exchange(condition_, current);
  if (previous.table_id != current.table_id) rejections_.clear();
  lock.unlock();

  const std::string problem = current.setup_error + current.write_error;
  const std::string previous_problem = previous.setup_error + previous.write_error;
  if (!problem.empty() && problem != previous_problem) core_->log(log_level::error, problem);

  // Withdraw the resource, and start a scan, which reports the error or offers the database.
  if (previous.table_id != current.table_id || previous_problem.empty() != problem.empty()) {
    core_->resources().announce();
    core_->on_connected();
  }
}

}  // namespace

std::unique_ptr<ServedDatabase> serve_database(client& owner, const std::string& resource_name,
                                               const DatabaseUrl& url, const ServingOptions& options) {
  return std::make_unique<AgentDatabase>(owner, resource_name, url, options);
}

}  // namespace vow
