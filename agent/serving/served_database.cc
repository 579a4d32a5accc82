#include "agent/serving/served_database.h"

#include <utility>

#include <fmt/format.h>

namespace vow::agent {

client make_agent_client(const client_options& options) {
  return client::from_core(std::make_shared<sdk::ClientCore>(options.resolved(), sdk::SessionKind::agent,
                                                             /*run_saga_step=*/nullptr));
}

ServedDatabase::ServedDatabase(client& owner, std::string resource_name, const DatabaseUrl& url,
                               const ServingOptions& options)
    : core_(owner.core()),
      name_(std::move(resource_name)),
      url_(url.redacted),
      is_development_(options.is_development),
      server_(url.kind == DatabaseUrl::Kind::mysql ? mysql_database(url, options)
                                                   : postgres_database(url, options)),
      monitor_(*core_, name_, url, options, server_, tables_) {
  server_.adapter->attach(name_, [core = core_.get()] { core->on_connected(); });
  core_->add({name_, *server_.adapter, no_actions_, has_actions_, *this});
  monitor_.start([this] { withdraw_where_denied(); });
  periodic_checks_.emplace(options.check_interval, [this] { check_database(/*only_unchecked=*/false); });
}

ServedDatabase::~ServedDatabase() {
  stop_checks_.request_stop();
  periodic_checks_.reset();
  monitor_.stop();
  core_->remove(name_);
  server_.adapter->detach();
}

ServingStatus ServedDatabase::status() const {
  std::string problem = monitor_.condition().error();
  for (const sdk::CoordinatorSession& session : core_->clusters().sessions()) {
    if (!problem.empty()) break;
    if (session.is_connected()) {
      problem =
          rejection_in(session.cluster_id()).value_or(monitor_.describe("the first scan has not finished"));
    } else {
      problem = monitor_.describe("no session with the cluster: " + session.last_error());
    }
  }
  return {.error = problem,
          .commits = counters_.commits,
          .rollbacks = counters_.rollbacks,
          .failures = counters_.failures};
}

bool ServedDatabase::is_served_in(std::uint32_t cluster_id) const {
  const std::optional<std::string> rejection = rejection_in(cluster_id);
  return rejection && rejection->empty();
}

std::optional<std::string> ServedDatabase::rejection_in(std::uint32_t cluster_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = verdicts_.find(cluster_id);
  if (found == verdicts_.end() || found->second.generation != monitor_.condition().generation)
    return std::nullopt;
  return found->second.rejection;
}

void ServedDatabase::set_rejection(std::uint32_t cluster_id, std::int64_t table_id,
                                   const std::string& cause) {
  const DatabaseMonitor::Condition current = monitor_.condition();
  if (table_id != current.table_id) return;  // The database has failed or changed since the scan.

  const bool was_served = is_served_in(cluster_id);
  const std::string rejection = cause.empty() ? "" : monitor_.describe(cause);
  {
    const std::lock_guard lock(mutex_);
    verdicts_[cluster_id] = {current.generation, rejection};
  }
  core_->resources().announce();

  if (!rejection.empty()) {
    core_->log(log_level::error, rejection);
  } else if (!was_served) {
    core_->log(log_level::info, fmt::format("serving {} in {} for cluster {}", name_, url_, cluster_id));
  }
}

// A session is denied as a whole if the grant lacks one of its resources. After a session without any, the scans
// find out which ones remain.
void ServedDatabase::withdraw_where_denied() {
  for (const sdk::CoordinatorSession& session : core_->clusters().sessions()) {
    const std::string denial = session.denial();
    if (denial.empty() || !is_served_in(session.cluster_id())) continue;
    set_rejection(session.cluster_id(), monitor_.condition().table_id, denial);
  }
}

}  // namespace vow::agent
