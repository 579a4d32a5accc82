// Catalog entries for the coordinator.
#include <vector>

#include "coordinator/cli/errors/catalog.h"

namespace vow::cli {
namespace {

const Explanation entries[] = {
    {"VOW-1001", "invalid configuration file", "The configuration file cannot be read or parsed.",
     "The file is missing or is not valid TOML, a value has an unsupported type, or a key is set twice.",
     "Fix the reported line, then check the file with `vow config validate FILE`."},
    {"VOW-1002", "unknown setting", "A configuration key or environment variable is unknown.",
     "The name is misspelled or belongs to another version. Vow rejects settings that would have no effect.",
     "Use the suggested name, or see docs/configuration.md."},
    {"VOW-1003", "invalid value", "A setting's value is malformed or out of range.",
     "Each setting has a type and a range. Durations need a unit, as in `10s`.",
     "Use a value of the form shown in the message."},
    {"VOW-1004", "conflicting settings", "The settings are inconsistent.",
     "For example, the default timeout exceeds the maximum, or the node listens on a "
     "wildcard address and has no advertised address.",
     "Change one of the settings named in the message."},
    {"VOW-1005", "no data directory", "The node has no data directory.",
     "node.data is required and is not set.",
     "Set node.data to a directory on persistent storage. For development, run `vow serve --dev`."},
    {"VOW-1006", "data directory not accessible", "The data directory cannot be created, read or written.",
     "Permission is denied, the file system is read-only or full, or the path is a file.",
     "Fix the permissions for the user that runs vow, or choose another directory."},
    {"VOW-1007", "data directory in use", "Another process has locked the data directory.",
     "A node locks its directory, because two nodes that share one would corrupt it.",
     "Stop the other process, or give this node its own directory."},
    {"VOW-1008", "corrupt data", "Data on disk is corrupt or missing.",
     "A checksum does not match, or acknowledged writes are missing. The disk may be failing, or a file was "
     "copied or truncated. Starting anyway could lose acknowledged commits.",
     "Keep the directory. If the cluster has other members, they have the same data: start this node "
     "with an empty directory, and it replaces its former self as a new member. Otherwise restore the newest "
     "backup, or an "
     "earlier copy of the directory, with `vow snapshot restore` (docs/runbooks/restore.md). Never start a "
     "node "
     "directly from a copy: it would repeat saga steps and grant locks that are held."},
    {"VOW-1009", "data from a newer version",
     "A data directory, a backup or the leader has a newer cluster version than this binary supports.",
     "An upgrade was finalized with `vow cluster finalize`. This release cannot read the newer records, and "
     "ignoring them would be unsafe, so it stopped without changing the data.",
     "Install the newer release; `vow version` shows the cluster version that a binary supports. A finalized "
     "upgrade cannot be rolled back (docs/runbooks/upgrade.md)."},
    {"VOW-1010", "cannot listen", "The node cannot listen on one of its addresses.",
     "Another process, often another Vow node, is listening on it, or the address is not local.",
     "Stop that process, or change client.listen, peer.listen and http.listen."},
    {"VOW-1011", "node not admitted", "An empty node has found a cluster, but the leader does not admit it.",
     "The leader admits a node only at a declared address, and only if the node's certificate is valid for "
     "that "
     "address. Without TLS, an admin must confirm each node.",
     "Follow the message, which the node also shows at /readyz: declare the address with `vow cluster "
     "members set`, "
     "issue a certificate for it, or confirm the node with `vow cluster add`. The node retries "
     "automatically."},
    {"VOW-1012", "initial members differ", "The initial members have different values of cluster.initial.",
     "The lists must be identical; otherwise two clusters could be bootstrapped.",
     "Set the same cluster.initial on all initial members and restart them."},
    {"VOW-1013", "duplicate node ID", "Another process has the same node ID and remains the member.",
     "The data directory was copied, for example by restoring a machine or cloning a volume. Both processes "
     "could vote in one election, so only the one at the member's registered address is accepted.",
     "Start the rejected node with an empty directory, and declare its address with `vow cluster members "
     "set`. "
     "To move a member to another machine, stop it before starting it there."},
    {"VOW-1014", "TLS required", "The node would listen beyond loopback without TLS.",
     "Without TLS there is no authentication, so anyone who reaches a port has all rights.",
     "Create certificates with `vow cert` and set tls.ca_file, tls.cert_file and tls.key_file. On an "
     "isolated "
     "network, start the node with --insecure instead."},
    {"VOW-1015", "invalid certificate", "A certificate or key cannot be created or loaded.",
     "A file is missing or malformed, the key does not belong to the certificate, or the certificate has "
     "expired or is "
     "not valid for a node.",
     "Fix the file that the message names. A running node keeps its previous certificates until the files "
     "are valid."},
    {"VOW-1016", "node removed", "The node was removed from its cluster, and stays unready.",
     "Its address was no longer declared, or a new node replaced it. A removed node never rejoins, and Vow "
     "never "
     "deletes its data.",
     "Check with `vow cluster status` that the cluster is healthy. Then stop the node and delete its data "
     "directory or "
     "volume. If its address is declared, restart it: it joins as a new member."},
    {"VOW-1017", "majority lost", "Too many voters have lost their data for a leader to be elected.",
     "New nodes respond at the addresses of these voters. Replacing a member needs a majority of the current "
     "voters, "
     "because the remaining nodes may lack acknowledged commits.",
     "Keep the data of the remaining nodes. Reattach the original volumes if they exist. Otherwise, restore "
     "the cluster "
     "from a remaining node or a backup with `vow snapshot restore`."},
    {"VOW-1018", "wrong cluster", "A client has reached another cluster than the one that it is pinned to.",
     "A client uses only the cluster in client_options::cluster_id, or else that of its first session. The "
     "endpoints "
     "lead to another cluster, or the cluster has lost all data and was initialized again. A new cluster "
     "knows "
     "neither the outcomes of prepared branches nor the holders of locks.",
     "Correct the endpoints, or restore the original cluster. To move to the new cluster, resolve the "
     "prepared "
     "branches of the old one (`vow doctor --orphans`), update VOW_CLUSTER_ID if it is set, and restart all "
     "clients."},
    {"VOW-1019", "membership change timed out",
     "`vow cluster init` or `vow cluster members set --wait` timed out.",
     "A bootstrap needs all initial members to respond and to be empty. A voter is removed only while a "
     "majority of "
     "the declared voters is healthy.",
     "Fix the cause in the message, and repeat the command; both commands are idempotent. Declared members "
     "stay in "
     "effect after a timeout."},
    {"VOW-1026", "memory budget too small", "The memory budget is below the minimum of 512 MiB.",
     "memory.budget defaults to the container's memory limit, or else to half of the physical memory.",
     "Raise the container's memory limit, or set memory.budget to memory that the node really has."},
    {"VOW-1027", "snapshot exceeds the memory budget",
     "The state in a snapshot does not fit the node's memory budget.",
     "The budget was lowered, or the leader has a larger one. The node stops instead of running out of "
     "memory.",
     "Restart the node with the budget that the message names, or with that of the other members. To lower "
     "the "
     "budget of a cluster, first reduce the load until `vow status` shows that the state fits a third of "
     "it."},
    {"VOW-1032", "service credentials unavailable",
     "The secrets or certificates of a named service cannot be loaded.",
     "A file or environment variable in services.NAME is missing or invalid, or the client certificate has "
     "expired. "
     "The node keeps the credentials that it loaded earlier. Without any, it cannot call the service as "
     "leader.",
     "Correct the file, which the node reloads within a second, or the variable, which requires a restart."},
    {"VOW-1038", "Seata listener without access control",
     "A Seata port would listen beyond loopback without a list of allowed networks.",
     "Seata participants send no credentials. An impostor could confirm phase two without executing it.",
     "Set seata.allow to the networks of the clients. For seata.listen, you can instead enable seata.tls and "
     "give each client's sidecar a certificate."},
    {"VOW-1039", "Seata client rejected", "The node has closed the connection of a Seata client.",
     "The client's address is not in seata.allow, its access key, timestamp or certificate is not accepted, "
     "it has reached a quota, or the node has no leader.",
     "The log line names the cause. Correct seata.allow or seata.access_keys_file, or the client's "
     "seata.access-key and seata.secret-key. The client reconnects by itself."},
    {"VOW-1040", "unsupported Seata client setting",
     "A Seata client uses a protocol, codec, compression or mode that Vow does not support.",
     "Vow supports Seata's TCP protocol with the seata codec, without compression, in AT, TCC and XA mode.",
     "Change the client setting that the log line names."},
    {"VOW-1041", "Seata access keys unavailable", "The file in seata.access_keys_file cannot be loaded.",
     "The file is missing, or a line is not ACCESS_KEY=SECRET_KEY. A running node keeps the keys that it "
     "loaded earlier.",
     "Correct the file, which a running node reloads within a second."},

    {"VOW-2004", "forgotten", "The transaction's outcome is no longer retained.",
     "A finished decision is compacted to one bit, and the oldest bits are dropped when "
     "budget.committed_bits is full. A branch that queries this late usually comes from a database restored "
     "from a backup.",
     "Run `vow tx show XID`; the history may still have the transaction. Then commit or roll back the branch "
     "manually in its database."},
    {"VOW-2008", "outcome unknown", "The transaction may have committed, or may still commit.",
     "The leader lost leadership while replicating the decision, no coordinator responded in time, or a "
     "request was rejected whose earlier attempt may have been accepted.",
     "Query the outcome again, for example with `vow tx watch XID`. The next leader determines it."},
    {"VOW-2010", "wrong_cluster", "The transaction belongs to another cluster.",
     "Its xid has another cluster's ID.",
     "Query the cluster that began the transaction, and check the service's endpoints. If that cluster is "
     "permanently lost, resolve its prepared branches with `vow doctor --orphans --cluster-id ID`."},
    {"VOW-2013", "denied", "The caller is not authenticated or lacks a right. The request had no effect.",
     "The message names the missing credential, role or name. The verdict says nothing about the outcome, "
     "because an earlier request may have been accepted.",
     "Fix the credentials, or have an admin run the `vow grant` command in the message. Prepared branches "
     "stay prepared until their process can query the outcome."},

    {"VOW-2101", "requested", "The initiator or an operator requested the rollback.",
     "The application failed or chose not to commit, or an operator ran `vow tx rollback`.",
     "If this was not intended, see `vow tx show XID` and the application's log."},
    {"VOW-2102", "deadline_exceeded", "The transaction was not decided before its deadline.",
     "A service was slow or crashed, or the timeout is too short. The deadline bounds how long locks are "
     "held.",
     "Find the slow branch with `vow tx show XID`. Retry the transaction, with a longer timeout if needed."},
    {"VOW-2103", "vote_refused", "A branch voted against the commit.",
     "Its database failed to prepare because of a constraint violation, a deadlock, a lost connection, or "
     "because prepared transactions are disabled.",
     "See the participant's log for the database error. On PostgreSQL, max_prepared_transactions must not be "
     "0."},
    {"VOW-2104", "vote_missing", "The commit request listed a branch that had not voted.",
     "The vote was lost or delayed, or the branch belongs to a failed call.", "Retry the transaction."},
    {"VOW-2105", "vote_not_listed", "A branch had voted, but the commit request did not list it.",
     "A called service prepared the branch, but its response was lost, so the initiator is unaware of the "
     "branch. Committing without it would violate atomicity.",
     "Retry the transaction."},
    {"VOW-2106", "vote_mismatch", "A branch voted twice, with different votes or for different preparations.",
     "A request was retried while the original was still running.", "Retry the transaction."},
    {"VOW-2107", "outcome_queried", "A prepared branch queried the outcome before its vote arrived.",
     "The participant restarted, or its vote was lost. The coordinator rolls the transaction back so that "
     "its locks are released.",
     "Retry the transaction."},
    {"VOW-2108", "leader_changed", "The leader changed before the transaction was decided.",
     "The leader failed, restarted or was partitioned. Votes are held only in the leader's memory, so the "
     "next leader does not have them.",
     "Retry the transaction; the SDK's run() does so automatically. If this is frequent, check `vow cluster "
     "status` and the nodes' logs."},
    {"VOW-2109", "enlistment_mismatch", "A shared branch was lost and recreated.",
     "Its process or connection failed between two calls, so part of its work was lost.",
     "Retry the transaction."},
    {"VOW-2110", "preparation_mismatch",
     "The transaction committed or is being decided without this preparation.",
     "A delayed duplicate request prepared the branch a second time.",
     "No action is needed. The duplicate is rolled back."},
    {"VOW-2111", "voted_after_commit", "A branch voted after a commit request that did not list it.",
     "A request was delayed or duplicated.", "No action is needed. Only that branch is rolled back."},
    {"VOW-2112", "all_read_only", "The transaction had nothing to commit.",
     "All of its branches were read-only.", "No action is needed."},
    {"VOW-2113", "decision_compacted",
     "The transaction committed, but its list of preparations is no longer retained.",
     "All branches had confirmed, so the decision was compacted after the deadline and grace period. A "
     "branch that queries now was restored from a backup or is a delayed duplicate.",
     "Run `vow tx show XID`; the history may still have the preparations. Compare the branch with the other "
     "databases, then commit or roll it back manually."},
    {"VOW-2114", "too_many_tombstones", "The transaction's session exceeded its share of abort tombstones.",
     "A rolled-back transaction leaves a tombstone until its deadline, up to budget.tombstones. "
     "When a session has too many, all of its transactions without a vote are rolled back. Other sessions "
     "are not affected.",
     "Retry the transaction. Investigate the rollbacks with `vow tx list --state rolled_back`. Shorter "
     "timeouts free tombstones sooner."},
    {"VOW-2115", "step_obsolete", "The transaction was a saga step that is no longer needed.",
     "Another attempt at the step has already committed, or the saga was aborted.",
     "No action is needed; a step takes effect at most once. `vow saga show` shows the saga's state."},
    {"VOW-2116", "session_retired", "The session in the xid closed too long ago.",
     "The leader remembers the principal of a closed session for transactions.max_timeout, and for at most "
     "100,000 sessions of each principal.",
     "Begin transactions with a current session. The SDK does so automatically."},

    {"VOW-2117", "history_lost", "The outcome is unknown, because the cluster has lost part of its history.",
     "The cluster was restored from a backup that may lack the decision, or was started from a copy of its "
     "data. The "
     "transaction may have committed, so its branches stay prepared and keep their locks.",
     "Run `vow recover list` and follow docs/runbooks/restore.md. If the cluster was started from a copy, "
     "stop it and "
     "restore from that copy with `vow snapshot restore`."},
    {"VOW-2118", "forced", "An admin chose the outcome after the transaction's history was lost.",
     "The admin ran `vow recover force-outcome`. A caller may have seen another outcome before the loss.",
     "`vow tx show XID` shows the admin and the reason."},
    {"VOW-2119", "duplicate_key", "The transaction would have started a saga whose idempotency key is taken.",
     "Several requests with one key arrived concurrently, and another one started the saga.",
     "No action is needed; all of these requests return the same saga."},
    {"VOW-2120", "begin_time_in_future", "The xid has a start time in the future.",
     "The client's clock jumped, or the xid was not generated by the SDK.",
     "Open a new session, and check the clocks of the client and the leader."},
    {"VOW-2121", "timeout_too_long", "The timeout exceeds transactions.max_timeout.",
     "Decisions and tombstones are retained until the deadline, so longer timeouts need more memory.",
     "Use a shorter timeout, or raise transactions.max_timeout."},
    {"VOW-2122", "unknown_session", "The xid refers to a session that was never opened in its term.",
     "The client constructed an invalid xid or mixed up its sessions.",
     "Open a session and begin a new transaction."},
    {"VOW-2123", "too_many_branches", "The transaction exceeds transactions.max_branches.",
     "A decision is a single record of bounded size.",
     "Combine work in a shared branch, or raise the limit."},
    {"VOW-2124", "not_enlisted", "The vote refers to an unknown enlistment.",
     "The branch was never enlisted, or another instance enlisted it.", "Retry the transaction."},
    {"VOW-2125", "commit_mismatch", "Commit was called twice with different preparations.",
     "The first call fixes the set of preparations. A retry must list the same ones.",
     "Query the outcome instead of committing a different set."},

    {"VOW-2126", "reserved_branch_name", "The branch name is reserved for saga steps.",
     "The client chose a name such as -0_1.", "Use branch names that do not start with '-'."},
    {"VOW-2127", "unknown_destination", "A saga calls an unknown service or a host that is not allowed.",
     "An HTTP step, a compensation or on_end names a service that the leader does not have in its "
     "configuration, "
     "or whose secrets it cannot load, or a host that is not in sagas.allowed_hosts.",
     "Correct the definition, or configure the service or host on every node. `vow saga start` with the same "
     "definition names the step."},
    {"VOW-2128", "registered_transaction", "A Seata transaction does not support this operation.",
     "A service that has joined the transaction enlisted a shared branch, or a commit request listed "
     "preparations, started a saga or performed a saga step.",
     "Prepare a separate branch in each request. Start sagas from a transaction of Vow's SDK."},

    {"VOW-2130", "too_many_open", "The limit budget.open is reached.",
     "Too many transactions are undecided, or this session uses as much of the limit as remains free, in "
     "which case only this session is rejected. Usually a service begins transactions without finishing "
     "them.",
     "Retry later. Find the source with `vow tx list --state open`. Shorter timeouts free capacity sooner."},
    {"VOW-2132", "too_many_undelivered", "The limit budget.undelivered is reached.",
     "Too many committed transactions have unconfirmed branches, because a participant is down or slow.",
     "Retry later. `vow participants` shows which resource has the backlog."},
    {"VOW-2133", "too_many_resources", "The limit transactions.max_resources is reached.",
     "The retained decisions refer to too many distinct resource names.",
     "Name resources after databases, not after processes or pods, or raise the limit. A name is freed when "
     "the decisions that use it are compacted."},
    {"VOW-2134", "backlog_full", "The limit budget.backlog is reached for this resource.",
     "The resource's instances finish branches more slowly than transactions are decided.",
     "Retry later. Start more instances, or find out why the database is slow. See `vow participants`."},
    {"VOW-2135", "state_quota_full", "The limit budget.state is reached, which is a third of memory.budget.",
     "Decisions, transactions, sagas and locks use 90 % of the state quota, or this principal or session "
     "uses as "
     "much as remains free, in which case only it is rejected. A decision is retained until its deadline "
     "plus "
     "transactions.grace_period, so usually the timeouts are far longer than the transactions.",
     "Retry later; admission resumes automatically. Lower run_options::timeout or "
     "transactions.default_timeout, or "
     "raise memory.budget on all nodes. A decision with two branches uses about 100 bytes."},
    {"VOW-2136", "too_many_sagas",
     "The limit budget.sagas is reached, in total or for one service or client.",
     "Sagas are accumulating because a service is down or slow, or they have large inputs.",
     "Retry later. The leader's log names the service, and the metric vow_sagas_waiting_bytes shows its "
     "backlog. Pass large data by reference."},
    {"VOW-2137", "members_too_old", "A member runs a version that does not support this request.",
     "The cluster is being upgraded.",
     "Finish the upgrade. `vow cluster versions` shows which members are behind."},

    {"VOW-3001", "not_leader", "This node is not the leader.", "Only the leader handles this request.",
     "Send the request to the leader. The command line and the SDK do so automatically."},
    {"VOW-3002", "not_ready", "The cluster has no leader, or the leader is still starting its term.",
     "An election is in progress, or a majority of the voters is unreachable.",
     "Retry in a few seconds. If the error persists, check `vow cluster status`."},
    {"VOW-3003", "overloaded", "A limit is reached. The request had no effect.",
     "There are too many open transactions, a participant is not confirming its branches, or a disk is slow.",
     "Retry later. `vow participants` shows backlogs, and /metrics shows which limit is reached."},
    {"VOW-3004", "invalid", "The request is invalid.", "See the error message.", "Correct the request."},
    {"VOW-3005", "no_session", "The session has expired or was not opened in this term.",
     "The client was idle for longer than sessions.timeout, its connection was closed for over a second, or "
     "the leader changed.",
     "Open a new session. The SDK does so automatically."},
    {"VOW-3006", "not_found", "The transaction, branch, saga, lock or member does not exist.",
     "It never existed, or it has finished and is no longer retained.",
     "Check the ID with `vow tx list`, `vow saga list`, `vow history` or `vow cluster members`."},
    {"VOW-3007", "unknown", "The change was proposed and may or may not take effect.",
     "The leader lost leadership before the change was known to be durable.",
     "Check the state of the transaction or cluster before retrying."},
    {"VOW-3008", "unauthenticated", "The credentials are missing, invalid, revoked or expired.",
     "The cluster requires a client certificate or a token. The request had no effect.",
     "Present a valid client certificate (`vow cert create-client`) or token (`vow token create`)."},
    {"VOW-3009", "forbidden", "The principal lacks a role or a name, or does not own the object.",
     "A principal has only the rights in its grant, and may use only its own sessions, transactions, leases "
     "and sagas. The request had no effect.",
     "Have an admin run the `vow grant` command in the message. `vow grant list` shows the current grants."},
    {"VOW-3010", "conflict", "The idempotency key belongs to a saga with other content.",
     "An earlier request with this key and saga name had another definition, input or timeout. The request "
     "had "
     "no effect.",
     "Repeat the first request unchanged to get its saga, or use a new key to start another one."},
    {"VOW-3011", "wrong_cluster", "Only the home cluster serves named locks, row locks and idempotency keys.",
     "The request went to another cluster, because the client's endpoints lack the home, or the cluster that "
     "a generated key names. It had no effect.",
     "Add that cluster to the endpoints; `vow cluster status` shows its ID. Point Python, Go and Seata "
     "services at the home."},
};

}  // namespace

std::span<const Explanation> explanations() {
  static const std::vector<Explanation> all = [] {
    std::vector<Explanation> joined(std::begin(entries), std::end(entries));
    for (const auto section : {client_explanations(), database_explanations(), branch_explanations()})
      joined.insert(joined.end(), section.begin(), section.end());
    return joined;
  }();
  return all;
}

}  // namespace vow::cli
