// The agent commits or rolls back a prepared branch on the leader's command.
//
// If the statement succeeds, the branch was here, and nothing else needs proof. If the branch is missing, there are
// two explanations: another process has finished it, or it is prepared in another database, because the agent's URL
// is wrong. A probe of the branch's marker cannot tell them apart, since the wrong database has no marker either.
// The agent would confirm a rollback, the leader would forget the transaction, and the real branch would keep its
// locks. So the agent probes only with evidence that this is the right database: the branch's own marker, or the
// leader's statement that the resource's participants have reported the same table ID.
#include <stdexcept>

#include <fmt/format.h>

#include "agent/serving/served_database.h"
#include "common/errors/codes.h"
#include "common/types/xid.h"

namespace vow::agent {

bool ServedDatabase::try_execute(const wire::Command& command, wire::Report& report) {
  const preparation id{command.xid, command.preparation.branch,
                       static_cast<std::uint64_t>(command.preparation.nonce)};
  const bool commits = command.action == wire::Action::commit;

  // After a failure, the leader should try another process, which may have another database or role.
  report.reassign = true;

  // A leader that does not know agents sends every command of the resource.
  const bool is_phase_two = commits || command.action == wire::Action::rollback;
  if (!is_phase_two || id.nonce == 0 || id.is_barrier()) {
    throw std::runtime_error("an agent finishes only prepared xa branches: upgrade the coordinator");
  }

  try {
    finish_branch(id, commits);
  } catch (const std::exception&) {
    ++counters_.failures;
    throw;
  }

  ++(commits ? counters_.commits : counters_.rollbacks);
  report.reassign = false;
  return true;
}

void ServedDatabase::finish_branch(const preparation& id, bool commits) {
  // The leader may have sent the command before the resource was withdrawn. The database can since have become a
  // replica or a copy, whose branch is not the one that the command means.
  const std::uint32_t cluster_id = txn::parse_xid(id.xid).value().cluster_id;
  if (!is_served_in(cluster_id)) throw std::runtime_error("this agent no longer serves " + name_);

  const bool is_finished = server_.adapter->finish_listed(id, commits);
  if (!is_finished) finish_missing_branch(id, commits);
}

void ServedDatabase::finish_missing_branch(const preparation& id, bool commits) {
  const std::int64_t table_id = monitor_.condition().table_id;
  if (!is_confirmed_by_leader(id, table_id) && !tables_.has_marker(id)) {
    throw error(
        {.code = codes::wrong_database,
         .message = fmt::format("{} is not prepared in {}, and that database is behind, or no participant of "
                                "{} has reported it: {}",
                                id.name(), url_, name_,
                                commits ? "it is elsewhere, or lost" : "its rollback cannot be confirmed"),
         .remedy = "see `vow status`, and compare the agent's url for this resource with the service's",
         .xid = id.xid,
         .outcome = outcome::unknown});
  }

  // The evidence is about this table ID, and the URL may lead to another database by the time of the probe.
  tables_.require_table_id(table_id);
  if (commits) {
    server_.adapter->commit_prepared(id);
  } else {
    server_.adapter->rollback_prepared(id);
  }
}

// Asks again, because the last scan may be from before a move of the resource, for example if this process was frozen.
bool ServedDatabase::is_confirmed_by_leader(const preparation& id, std::int64_t table_id) {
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
  sdk::CoordinatorSession* const session = core_->clusters().of(id.xid);
  const auto response = session->request_idempotent<wire::ReconcileResponse>(
      call, core_->clock().now() + options.call_timeout, std::stop_token());

  if (!response) throw std::runtime_error("the leader has not confirmed the database of " + name_);
  if (table_id == 0 || response->wrong_database)
    throw std::runtime_error("this agent no longer serves " + name_);
  return response->table_id_confirmed;
}

}  // namespace vow::agent
