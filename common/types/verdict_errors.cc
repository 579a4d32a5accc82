// Code generated from common/errors by `./dev generate`. DO NOT EDIT.
// clang-format off
#include "common/types/verdict.h"

namespace vow::txn {

// NOLINTNEXTLINE(readability-function-size): a table
VerdictError verdict_error(Verdict verdict, Reason reason) {
  switch (reason) {
    case Reason::requested:
      return {"VOW-2101", false,
              "If this was not intended, see `vow tx show XID` and the application's log."};
    case Reason::deadline_exceeded:
      return {"VOW-2102", true,
              "Find the slow branch with `vow tx show XID`. Retry the transaction, with a longer timeout if needed."};
    case Reason::vote_refused:
      return {"VOW-2103", true,
              "See the participant's log for the error. On PostgreSQL, max_prepared_transactions must not be 0."};
    case Reason::vote_missing:
      return {"VOW-2104", true,
              "Retry the transaction. If a service is frozen between requests, set its option `share` to false, so that it prepares before it responds."};
    case Reason::vote_not_listed:
      return {"VOW-2105", false,
              "Retry the transaction. If a proxy or an HTTP client has repeated a request, disable its retries."};
    case Reason::vote_mismatch:
      return {"VOW-2106", true,
              "Retry the transaction."};
    case Reason::outcome_queried:
      return {"VOW-2107", true,
              "Retry the transaction."};
    case Reason::leader_changed:
      return {"VOW-2108", true,
              "Retry the transaction. If this is frequent, check `vow cluster status` and the nodes' logs."};
    case Reason::enlistment_mismatch:
      return {"VOW-2109", true,
              "Different services cannot share a branch, so call those in the mode separate. Otherwise retry the transaction. If this is frequent, let the service's instances reach each other directly, and set VOW_INSTANCE_URL if an instance cannot discover its own address. If several processes share one port, keep connections alive, or let the proxy hash the xid."};
    case Reason::preparation_mismatch:
      return {"VOW-2110", false,
              "No action is needed. The duplicate is rolled back."};
    case Reason::voted_after_commit:
      return {"VOW-2111", false,
              "No action is needed. Only that branch is rolled back."};
    case Reason::all_read_only:
      return {"VOW-2112", false,
              "No action is needed."};
    case Reason::decision_compacted:
      return {"VOW-2113", false,
              "Run `vow tx show XID`; the history may still have the preparations. Commit the branch manually only if its changes are missing from its database. Roll it back if the history has another nonce for it, or if an operator has resolved it and repaired the data. Without the history, check the application's data: a duplicate's changes are already there."};
    case Reason::too_many_tombstones:
      return {"VOW-2114", true,
              "Retry the transaction. Investigate the rollbacks with `vow tx list --state rolled_back`. Shorter timeouts free tombstones sooner."};
    case Reason::step_obsolete:
      return {"VOW-2115", false,
              "No action is needed; a step takes effect at most once. `vow saga show` shows the saga's state."};
    case Reason::session_retired:
      return {"VOW-2116", true,
              "Retry the transaction. If the process was alive, look for long pauses and for network failures."};
    case Reason::history_lost:
      return {"VOW-2117", false,
              "Do not finish the branches manually. Follow docs/operate/runbooks/restore.md, in which `vow recover resolve` finds the outcome in the databases. If the cluster was started from a copy, stop it and restore from that copy with `vow backup restore`."};
    case Reason::forced:
      return {"VOW-2118", false,
              "`vow tx show XID` shows the admin and the reason."};
    case Reason::duplicate_key:
      return {"VOW-2119", false,
              "No action is needed; all of these requests return the same saga."};
    case Reason::begin_time_in_future:
      return {"VOW-2120", true,
              "Open a new session, and check the clocks of the client and the leader."};
    case Reason::timeout_too_long:
      return {"VOW-2121", false,
              "Use a shorter timeout, or raise transactions.max_timeout."};
    case Reason::unknown_session:
      return {"VOW-2122", true,
              "Open a session and begin a new transaction."};
    case Reason::too_many_branches:
      return {"VOW-2123", false,
              "Combine work in fewer calls, or raise the limit."};
    case Reason::not_enlisted:
      return {"VOW-2124", false,
              "Retry the transaction."};
    case Reason::commit_mismatch:
      return {"VOW-2125", false,
              "Query the outcome instead of committing a different set."};
    case Reason::reserved_branch_name:
      return {"VOW-2126", false,
              "Use branch names that do not start with '-'."};
    case Reason::unknown_destination:
      return {"VOW-2127", false,
              "Correct the definition, or configure the service, host or header on every node. `vow saga start` with the same definition names the step and the setting."};
    case Reason::registered_transaction:
      return {"VOW-2128", false,
              "Prepare a separate branch in each request. Start sagas from a native transaction."};
    case Reason::resource_unserved:
      return {"VOW-2129", true,
              "See `vow status`. Start `vow agent` with `serve = true` for the resource. If an agent is running, its log names the database that it cannot use. If it serves the resource, compare its url and its role with the participant's."};
    case Reason::too_many_open:
      return {"VOW-2130", true,
              "Retry later. Find the source with `vow tx list --state open`. Shorter timeouts free capacity sooner."};
    case Reason::too_many_undelivered:
      return {"VOW-2132", true,
              "Retry later. `vow participants` shows which resource has the backlog."};
    case Reason::too_many_resources:
      return {"VOW-2133", true,
              "Name resources after databases, not after processes or pods, or raise the limit. A name is freed when the decisions that use it are compacted."};
    case Reason::backlog_full:
      return {"VOW-2134", true,
              "Retry later. Start more instances, or find out why the database is slow. See `vow participants`."};
    case Reason::state_quota_full:
      return {"VOW-2135", true,
              "Retry later; admission resumes automatically. Lower the transactions' timeout or transactions.default_timeout, or raise memory.budget on all nodes. A decision with two branches uses about 100 bytes."};
    case Reason::too_many_sagas:
      return {"VOW-2136", true,
              "Retry later. The leader's log names the service, and the metric vow_sagas_waiting_bytes shows its backlog. Pass large data by reference."};
    case Reason::members_too_old:
      return {"VOW-2137", true,
              "Finish the upgrade. `vow cluster versions` shows which members are behind."};
    case Reason::none:
      break;
  }

  switch (verdict) {
    case Verdict::rolled_back:
      return {"VOW-2101", false,
              "If this was not intended, see `vow tx show XID` and the application's log."};
    case Verdict::forgotten:
      return {"VOW-2004", false,
              "Find the outcome before you touch the branch. `vow tx show XID` may have it from the history. A row of that xid in any database also proves a commit, if it is in vow_xa with a nonzero nonce, or in vow_branch with the state committed. Missing rows prove nothing, because they expire; compare the application's data instead. Then roll the branch back manually if the transaction did not commit. If it did, follow `vow explain VOW-2113`."};
    case Verdict::wrong_cluster:
      return {"VOW-2010", false,
              "Query the cluster that began the transaction, and check the service's endpoints. Never finish its branches manually: the transaction may have committed in other databases. If that cluster is permanently lost, restore it with `vow backup restore`, or without a backup with `vow backup restore --empty --cluster-id ID`. Then run `vow recover resolve` (docs/operate/runbooks/restore.md). If a new cluster has taken its place, first stop the incoming requests, let the new cluster finish its transactions and sagas, and keep its data directories."};
    case Verdict::denied:
      return {"VOW-2013", false,
              "Fix the credentials, or have an admin run the `vow grant` command in the message. Prepared branches stay prepared until their process can query the outcome."};
    case Verdict::overloaded:
      return {"VOW-3003", true,
              "Retry later. `vow participants` shows backlogs, and /metrics shows which limit is reached."};
    case Verdict::invalid:
      return {"VOW-3004", false,
              "Correct the request."};
    default:
      return {};
  }
}

}  // namespace vow::txn
