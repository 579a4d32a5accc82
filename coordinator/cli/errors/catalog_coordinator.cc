// The entries of the catalogue.
#include <vector>

#include "coordinator/cli/errors/catalog.h"
#include "coordinator/cli/errors/catalog_databases.h"

namespace vow::cli {
namespace {

constexpr std::string_view starting = "Starting";
constexpr std::string_view verdicts = "What is said of a transaction";
constexpr std::string_view reasons = "Why a transaction was rolled back";
constexpr std::string_view refusals = "Why a request about a transaction was refused";
constexpr std::string_view problems = "Why a request was not carried out";
constexpr std::string_view commands = "The command line";
constexpr std::string_view participants = "The participant SDK";

const Explanation entries[] = {
    {starting, "VOW-1001", "unreadable configuration", "A line of the configuration file cannot be read.",
     "The file is not valid TOML, a value has an unsupported type, or a key is set twice.",
     "Correct the line; `vow config validate FILE` checks the whole file."},
    {starting, "VOW-1002", "unknown key", "A key, flag or variable is not known.",
     "The name is misspelled, or belongs to another version. Vow does not start with a setting that would "
     "have no effect.",
     "Use the name that the message suggests, or look in docs/configuration.md."},
    {starting, "VOW-1003", "value not allowed", "A value is of the wrong form or out of bounds.",
     "Each key has a kind and bounds. Durations and sizes need a unit: `10s`, `64MB`.",
     "Use a value as the message describes it."},
    {starting, "VOW-1004", "contradicting settings", "Two settings contradict each other.",
     "For example, a founder's own address is missing from its cluster.initial. Or a node listens on all "
     "interfaces, and no address is set by which others can reach it.",
     "Change one of the settings that the message names."},
    {starting, "VOW-1005", "no data directory", "The node has no directory in which to store its data.",
     "node.data is not set, and it has no default.",
     "Set node.data to a directory on a persistent disk. To try Vow out, run `vow serve --dev`."},
    {starting, "VOW-1006", "data directory not usable",
     "The data directory cannot be created, read or written.",
     "The user has no right to write there, the file system is read-only or full, or the path is a file.",
     "Correct the rights for the user that runs vow, or choose another directory."},
    {starting, "VOW-1007", "data directory in use", "Another process has the data directory open.",
     "Two nodes in one directory would destroy its data, so the first one locks it.",
     "Stop the other process, or give this node a directory of its own."},
    {starting, "VOW-1008", "damaged store", "Data on the disk is damaged or missing.",
     "A checksum does not match, or acknowledged writes are missing. The disk may be failing, or a file was "
     "copied or truncated. Starting anyway could lose commits that were acknowledged.",
     "Keep the directory. If the cluster has other members, they have the same data: remove this member, "
     "start a node with an empty directory and cluster.join = true, and add it. A single-node cluster has no "
     "safe restore yet. Never start it from an earlier copy of its directory: it would report commits that "
     "are newer than the copy as rolled back, and participants would roll back their prepared branches. With "
     "the node still down, list the prepared branches (`vow doctor --orphans --offline`) and finish "
     "each manually: commit it if another database has committed its transaction or the application was told "
     "that it committed, and otherwise roll it back. Then start with an empty directory, which bootstraps a "
     "new cluster. Running sagas and locks are lost."},
    {starting, "VOW-1009", "store of a newer version", "The disk was last written by a newer version of Vow.",
     "An older program cannot read the newer records, and must not ignore them.",
     "Start the newer version on this directory."},
    {starting, "VOW-1010", "address in use", "An address to listen on is taken.",
     "Another process, often another vow, listens there already.",
     "Stop it, or choose other ports with client.listen, peer.listen and http.listen."},
    {starting, "VOW-1011", "cell formed without this node",
     "The members of cluster.initial have founded their cluster, and this node's data directory does not "
     "belong to it.",
     "The directory is new, or was emptied. A node's identity is stored there, so this one counts as a new "
     "node.",
     "Remove the old member (`vow cluster remove`), start this node with cluster.join = true and no "
     "cluster.initial, "
     "and add it (`vow cluster add`)."},
    {starting, "VOW-1012", "founders disagree", "The founding members have different lists of each other.",
     "cluster.initial must be the same on all of them; otherwise two clusters could be founded.",
     "Give each founder the same list, then start them again."},
    {starting, "VOW-1013", "two nodes with one identity",
     "Another process has the same node id, and remains the member.",
     "The data directory was copied, for example with a restored machine or a cloned volume. Both processes "
     "could vote in one election, so only the one that answers at the member's address is accepted.",
     "Start the refused node with a new, empty directory and cluster.join = true, and add it (`vow cluster "
     "add`). To move a member to another machine, stop it before you start it there."},

    {verdicts, "VOW-2004", "forgotten", "The transaction is so old that its outcome is no longer stored.",
     "Some time after all branches have confirmed, only one bit of a transaction is kept, and the oldest "
     "bits are dropped when memory.committed_bits is full. A branch that asks so late comes from a database "
     "that was restored from a backup.",
     "Ask `vow tx show XID`: a node may still have the transaction in its history. Then end the branch in "
     "its "
     "database by hand."},
    {verdicts, "VOW-2008", "outcome unknown",
     "The transaction may have been committed, or may still be committed.",
     "The leader lost leadership while it replicated the decision, or no coordinator answered in time.",
     "Ask again, for example with `vow tx watch XID`: the next leader knows the outcome."},
    {verdicts, "VOW-2010", "not_ours", "The transaction belongs to another cluster.",
     "Its xid names another cell, or an incarnation from which this one was not restored.",
     "Ask the cluster that began it; check which cluster the service is configured for."},

    {reasons, "VOW-2101", "asked", "The initiator, or an operator, asked for the rollback.",
     "The business code failed or chose not to commit.",
     "Nothing, if this was intended. Otherwise see the service's log."},
    {reasons, "VOW-2102", "past_deadline", "The transaction did not reach its end before its deadline.",
     "A service was slow or died, or the time-out is too short. Without a deadline, locks could be held for "
     "ever.",
     "See which branch was slow in `vow tx show XID`; repeat the transaction, or give it a longer time-out."},
    {reasons, "VOW-2103", "vote_refused", "A branch said that it cannot commit.",
     "Its database refused to prepare: a constraint, a deadlock, a lost connection, or prepared transactions "
     "are "
     "switched off.",
     "The participant's log says what its database said. For PostgreSQL, max_prepared_transactions must not "
     "be 0."},
    {reasons, "VOW-2104", "vote_missing", "Commit named a branch that had not voted.",
     "The vote was lost or late, or the branch belongs to a call that failed.", "Repeat the transaction."},
    {reasons, "VOW-2105", "vote_not_named", "A branch had voted, but the commit request did not name it.",
     "A called service did its work, but its answer was lost, so the initiator does not know of the branch. "
     "A commit without it would be incomplete.",
     "Repeat the transaction."},
    {reasons, "VOW-2106", "vote_differs",
     "A branch voted twice, with different votes or for different preparations.",
     "A request was repeated while its first delivery was still working.", "Repeat the transaction."},
    {reasons, "VOW-2107", "outcome_asked",
     "A prepared branch asked for the outcome before its vote had arrived.",
     "The participant restarted, or its vote was lost. The coordinator then rolls the transaction back, so "
     "that nothing stays locked.",
     "Repeat the transaction."},
    {reasons, "VOW-2108", "earlier_term", "Leadership changed before the transaction was decided.",
     "A node failed, was restarted or was cut off. Votes are only in the leader's memory, so the next leader "
     "does not have them.",
     "Repeat the transaction; the SDK's run() does so by itself. If it is frequent, see why leaders change: "
     "`vow cluster status`."},
    {reasons, "VOW-2109", "enlistment_differs", "A branch that several calls share was lost and made anew.",
     "Its process or its connection failed between the calls, and a part of the work was lost.",
     "Repeat the transaction."},
    {reasons, "VOW-2110", "another_preparation", "The transaction committed, but not with this preparation.",
     "A late duplicate of a request prepared the branch once more. The first preparation counts; the "
     "duplicate is "
     "undone.",
     "Nothing."},
    {reasons, "VOW-2111", "voted_after_commit",
     "A branch voted after the commit request, which had not named it.", "A late or stray request.",
     "Nothing. Only that branch is rolled back."},
    {reasons, "VOW-2112", "only_read", "No branch had anything to commit.", "All of them only read.",
     "Nothing."},
    {reasons, "VOW-2113", "only_bit_left",
     "The transaction is committed, but this node no longer knows with which preparations.",
     "All branches had confirmed, so the full decision was dropped some time after the deadline. A branch "
     "that asks now was restored from a backup, or is a "
     "late duplicate.",
     "Ask `vow tx show XID`: a node may still have the preparations in its history. "
     "Compare the branch with what the other databases hold, and end it by hand."},
    {reasons, "VOW-2114", "too_many_rolled_back",
     "The transaction's session had rolled back too many transactions.",
     "Rolled back transactions are remembered until their deadline, at most transactions.marks_max. A "
     "session that has too many of them has all of its transactions rolled back in which no branch has "
     "voted. Other sessions are not affected.",
     "Repeat the transaction. Find out why so many are rolled back (`vow tx list --state rolled_back`); a "
     "shorter time-out makes room sooner."},
    {reasons, "VOW-2115", "step_not_wanted",
     "The transaction was a step of a saga, and the saga does not want that step any more.",
     "Another attempt at the step was committed before, or the saga has turned back meanwhile.",
     "Nothing: a step takes effect once. `vow saga show` says how far the saga is."},

    {refusals, "VOW-2120", "from_the_future", "The xid contains a start time in the future.",
     "The client's clock jumped, or the client made up the xid.",
     "Open a new session, and check the clocks of the client and the leader."},
    {refusals, "VOW-2121", "timeout_too_long", "The time-out is longer than transactions.timeout_max.",
     "Rolled back transactions are remembered until their deadline, so longer time-outs need more memory.",
     "Ask for a shorter time-out, or raise transactions.timeout_max."},
    {refusals, "VOW-2122", "session_unknown", "No session with that number was opened in this term.",
     "The client made up the xid, or confused its sessions.", "Open a session and begin again."},
    {refusals, "VOW-2123", "too_many_branches",
     "The transaction has more branches than transactions.branches_max.",
     "A decision is one record and its size is bounded.",
     "Do more work in one branch (a shared branch), or raise the limit."},
    {refusals, "VOW-2124", "not_enlisted", "The vote is for an enlistment that is not known.",
     "The branch was never enlisted, or another instance enlisted it.", "Repeat the transaction."},
    {refusals, "VOW-2125", "names_differ", "Commit was called twice with different preparations.",
     "The first call determined which preparations are committed. The caller must not name others in a "
     "second call.",
     "Ask for the outcome instead of calling commit with another set."},

    {refusals, "VOW-2126", "name_of_a_step",
     "A branch has a name such as -0_1, which only steps of sagas have.", "A client made up the name.",
     "Choose names of branches without '-' at the beginning."},

    {refusals, "VOW-2130", "too_many_open", "The limit transactions.open_max is reached.",
     "Too many transactions are open, preparing or being decided. Or this session uses as much of the limit "
     "as it leaves for all others; then only this session is refused. Usually a service begins transactions "
     "and does not end them.",
     "Try again later. `vow tx list --state open` shows whose they are; a shorter time-out ends them "
     "sooner."},
    {refusals, "VOW-2132", "too_many_undelivered", "The limit transactions.undelivered_max is reached.",
     "Too many committed transactions have a branch that has not confirmed, because a participant is down or "
     "slow.",
     "Try again later. `vow participants` shows which resource has the backlog."},
    {refusals, "VOW-2133", "too_many_resources", "The limit transactions.resources_max is reached.",
     "Decisions on record name so many different resources that no new name can be taken.",
     "Name resources after databases, not after processes or pods. Names are free again once the decisions "
     "that mention them are dropped; or raise the limit."},
    {refusals, "VOW-2134", "backlog_full", "The limit delivery.backlog_max is reached for this resource.",
     "Its instances end their branches more slowly than transactions are decided.",
     "Try again later. Start more instances, or find what slows their database (`vow participants`)."},
    {refusals, "VOW-2135", "too_many_decisions", "The limit transactions.decisions_max is reached.",
     "Committed transactions stay on record until transactions.grace after their deadline. There are too "
     "many of them. Or this session uses as much of the limit as it leaves for all others; then only this "
     "session is refused. Usually its time-outs are hours, while its transactions take milliseconds.",
     "Give transactions a time-out that fits them: run_options::timeout, or transactions.timeout_default. Or "
     "raise the limit: a decision takes some 250 bytes on each node."},
    {refusals, "VOW-2136", "too_many_sagas",
     "There is no room for another saga (sagas.bytes_max), or none for one that needs the same service or "
     "comes from "
     "the same client.",
     "Too many sagas run, because a service that they wait for is down or slow, or they carry large inputs.",
     "Try again later. The leader's log names the service, and vow_sagas_waiting_bytes says how much waits "
     "for it. Pass "
     "large data by reference."},
    {refusals, "VOW-2137", "members_too_old",
     "A member of the cell runs a program that does not know sagas yet, so none can begin.",
     "The cell is being upgraded.",
     "Install the same version everywhere: `vow cluster versions` shows whose is old."},

    {problems, "VOW-3001", "ask_leader", "Another node leads.", "Only the leader answers this.",
     "Ask the leader; `vow` does so by itself when the leader is known."},
    {problems, "VOW-3002", "not_ready", "Nobody leads yet, or the leader is still starting.",
     "An election is under way, or a majority of the nodes cannot be reached.",
     "Wait some seconds and try again. If it lasts, `vow cluster status` shows who is missing."},
    {problems, "VOW-3003", "overloaded", "A limit is reached.",
     "There are too many open transactions, a participant does not confirm, or a disk is slow. The request "
     "had no effect.",
     "Try again later. `vow participants` shows a growing backlog; /metrics shows which limit it is."},
    {problems, "VOW-3004", "invalid", "The request is not one that can be carried out.",
     "The answer says what is wrong.", "Correct the request."},
    {problems, "VOW-3005", "no_session", "The session was never opened in this term, or has expired.",
     "The client was silent for longer than sessions.expires_after, or for a second after its connection "
     "closed, or the leader changed.",
     "Open another session; the SDK does so by itself."},
    {problems, "VOW-3006", "not_found", "There is no such transaction, branch or member.",
     "It never was, or it is finished and no longer remembered.",
     "Check the xid; `vow tx list` and `vow cluster status` show what there is, `vow history` what has "
     "ended."},
    {problems, "VOW-3007", "unknown", "The change was proposed, and may or may not take effect.",
     "The leader lost leadership before the change was known to be durable.",
     "Look at the transaction or the cluster again before you repeat it."},

    {commands, "VOW-4001", "no node answers", "None of the nodes that were asked can be reached.",
     "They are not running, or listen elsewhere: a node's HTTP address is 127.0.0.1:7480 unless http.listen "
     "says "
     "otherwise.",
     "Start one (`vow serve --dev`), or name others with --endpoints or VOW_ENDPOINTS, several with commas "
     "between them."},
    {commands, "VOW-4002", "no reason given", "A change was asked for without saying why.",
     "Manual changes are recorded with the operator's name and the reason, so that they can be understood "
     "later.",
     "Add --reason \"...\"."},
    {commands, "VOW-4003", "answer lost", "The request was sent and no answer came.",
     "The node or the connection failed in between. The request may have been carried out.",
     "Look at the transaction or the cluster again before you repeat it."},
    {commands, "VOW-4004", "answer not understood",
     "A node answered something that this program cannot read.",
     "It is another program, or a version of Vow that is much older or newer than this one.",
     "Check the address; compare `vow version` on both sides."},
    {commands, "VOW-4005", "wrong arguments", "The command line cannot be read.",
     "A verb, a flag or an argument is missing, unknown or not allowed.",
     "`vow VERB --help` shows what there is, with an example."},
    {commands, "VOW-4006", "cell is not dead",
     "What a cell has prepared was not rolled back, because the cell still answers.",
     "The cell may have decided to commit. As long as it runs, only it may decide how its transactions end.",
     "Start a process that serves the resource; it ends the branches. `vow participants` shows which "
     "processes serve it."},
    {commands, "VOW-4010", "orphan",
     "A branch is still prepared in a database and locks its rows, although its transaction is decided. Or "
     "the branch belongs to another cell than the one that was asked.",
     "No process serves the resource. Or none can end the branch, because another role prepared it or the "
     "server has not closed a lost connection yet. Or its coordinator is gone.",
     "Start a process that serves the resource, and read its log. If the branch's cell is lost for ever, "
     "`vow doctor --orphans --cluster-id ID --reason TEXT` rolls back what it has prepared."},
    {commands, "VOW-4011", "half done",
     "One branch of a committed transaction is committed in its database, and another one is still prepared.",
     "The causes are those of an orphan (VOW-4010). Until the branch is ended, the databases contradict each "
     "other.",
     "Start a process that serves the resource, and read its log. `vow tx show` has the branch's last "
     "error."},
    {commands, "VOW-4012", "leaked lock",
     "Writers of a SQLite database are refused by guard triggers, though no branch is prepared.",
     "The triggers read the table vow_branch, which is missing: somebody dropped it, or restored a part of "
     "the file.",
     "`vow doctor --fix` makes the table. If no branch shall be prepared in this file again, drop the "
     "triggers named vow_guard_... instead."},
    {commands, "VOW-4013", "effects disagree",
     "The record of a branch in its database contradicts the outcome of its transaction.",
     "Somebody ended it by hand, changed the table vow_branch, or restored the database or the coordinator.",
     "`vow tx show` says what was decided. Correct the rows in the database accordingly. The record in "
     "vow_branch stays as it is."},
    {participants, "VOW-5001", "no coordinator",
     "A transaction could not begin: no coordinator that leads was found within its timeout.",
     "The cluster is down or has no majority, the addresses are wrong, or the network does not reach it.",
     "Check with `vow cluster status` that the cluster runs, and that client_options::coordinators or "
     "VOW_ENDPOINTS name its members.",
     true},
    {participants, "VOW-5002", "stopped",
     "A transaction did not begin, because a stop was requested through its stop token.",
     "The program stops, or gave up waiting.", "Nothing. The transaction had no effect."},
    {participants, "VOW-5003", "client of another process", "A client was used after fork(), in the child.",
     "The client's threads and connections belong to the process that made it.",
     "Make a client in the child."},
    {participants, "VOW-5004", "invalid options", "A client or resource was made with invalid options.",
     "The message names the option.", "Correct it."},
    {participants, "VOW-5005", "transaction over",
     "Work was to begin in a transaction that has ended, or is being ended.",
     "A tx was kept beyond the function given to run().",
     "Do all work in that function; let no tx and nothing that an enlist() returned outlive it."},
    {participants, "VOW-5006", "work after the deadline",
     "Work on a resource was to begin, or to be prepared, after the deadline.",
     "No commit is possible after the deadline, so the work would hold its locks in vain.",
     "Raise run_options::timeout, or do less in the transaction.", true},
    {participants, "VOW-5007", "call without answer",
     "A transaction called another service, and was to commit before the answer was known.",
     "The branches that the service prepared are not known here, so the commit would leave them out.",
     "Pass every response to call::answered(), and throw if a call failed.", true},
    {participants, "VOW-5008", "no context",
     "A request was to be served as part of a transaction, but does not say which one.",
     "The header vow-context is missing, was changed on its way, or is of another version.",
     "Send the headers of tx::call() with the request; let proxies pass them."},
    {participants, "VOW-5009", "answer without branches",
     "A service that was called answered without saying what it prepared.",
     "The header vow-branches is missing or changed, or the service did not use client::serve().",
     "Send the headers of the reply with the answer; let proxies pass them."},
    {participants, "VOW-5010", "action not known",
     "A branch of an action is to be committed or rolled back, but this process has no action of that name.",
     "The action is not added yet, is no longer part of the program, or has another name now.",
     "Add the action when the process starts, under its old name. Vow then tries again by itself."},
    {participants, "VOW-5012", "attempted already", "This branch of an action was attempted already.",
     "A request was repeated, while its first delivery was at work or after it.",
     "Wait for the response to the first request. Nothing was done twice.", true},
    {participants, "VOW-5013", "cancelled before its attempt",
     "A branch of an action was cancelled before it was done.",
     "Its transaction was rolled back while the request was on its way, or while its prepare ran.",
     "Nothing is left of the branch.", true},
    {participants, "VOW-5014", "committed already", "This branch of an action is committed already.",
     "A request was repeated after its transaction had ended.",
     "Nothing is to be done: the first request did the work."},
    {participants, "VOW-5015", "late by the database's clock",
     "An action was to begin after its transaction's deadline, by the database's clock.",
     "The transaction took too long, or the clocks of the database and of the coordinator differ.",
     "Raise run_options::timeout, and compare the clocks.", true},
    {participants, "VOW-5016", "nothing on record to commit",
     "A branch is to be committed, but the table vow_branch does not have it as prepared.",
     "The database was replaced or restored, or its rows were removed.",
     "Check whether the branch's work is in the database, and add it if it is missing. Then record the "
     "outcome with `vow tx resolve`."},
    {participants, "VOW-5017", "committed, not to be rolled back",
     "A branch is to be rolled back, but the table vow_branch has it as committed.",
     "This should never happen.", "Keep the database as it is and report it."},
    {participants, "VOW-5018", "shared branch in use",
     "Another call of the same transaction is at work in the branch that they share.",
     "A transaction called the service twice at the same time, with run_options::share.",
     "Let a transaction make the calls that share a branch one after the other."},
    {participants, "VOW-5019", "attempt in doubt",
     "An action was attempted, but it is not known whether its local transaction is committed.",
     "The connection to the database was lost in its COMMIT.",
     "If the try was committed, Vow cancels it: immediately if the database responds, otherwise in recovery "
     "after the deadline.",
     true},
    {participants, "VOW-5020", "service did not do it",
     "A service that was called within a transaction says that it did not do its part.",
     "The message has the service's own words. If the status is 409, 429, 502, 503 or 504, or the service "
     "says so, a new attempt may succeed. Other failures will happen again.",
     "The transaction is rolled back. run() repeats it if a new attempt may succeed. Otherwise correct the "
     "request or the service."},
    {participants, "VOW-5021", "service did not answer",
     "A service that was called within a transaction did not answer, however often it was asked.",
     "It is down, too slow, or out of reach; or the transaction's deadline came first.",
     "Check whether the service runs, or give the transaction or the session more time. Work that the "
     "service may have done is rolled back.",
     true},
    {participants, "VOW-5022", "answer not kept",
     "A request was repeated, but the answer to the first one was not kept.",
     "Answers of more than 64 KiB are not kept for repetitions.",
     "Let services return shorter responses within transactions.", true},
    {participants, "VOW-5023", "work may succeed later",
     "Work that was done for a caller failed in a way that may not happen again.",
     "The database ended it to resolve a deadlock, or a lock was not given in time.",
     "If it is frequent, reduce lock contention in the database.", true},
    {participants, "VOW-5024", "served elsewhere",
     "A request was repeated, and reached another process of the service than the first time.",
     "The first one's answer was lost, and only the process that gave it can give it again.",
     "If it is frequent, route the requests of one transaction to the same process.", true},
    {participants, "VOW-5025", "served for too long",
     "A request was repeated, and the first one of the same call was still being served.",
     "The first one waits for something, perhaps for a lock or for another service.",
     "Find out what the first request waits for.", true},
    {participants, "VOW-5026", "row changed",
     "A transaction relied on a row, by expect() or advance(), and another one has changed it meanwhile.",
     "Both worked with the row at the same time, and only one of them can be right about what it holds.",
     "run() begins again by itself, and locks the row first this time. If work ends with this error all the "
     "same, its version comes from outside of it: read the row again, and show the user what has changed."},
    {participants, "VOW-5027", "row held",
     "A row could not be locked in time, or the database has ended the wait to resolve a deadlock.",
     "Another transaction holds the row. PostgreSQL says which, if the role may know.",
     "Lock rows late and in one order: lock_all() does.", true},
    {participants, "VOW-5028", "row not found by its name",
     "lock(), expect() or advance() named a table or a column that the database does not have, or no key.",
     "The table has no column `version`, perhaps, or the role may not lock its rows.",
     "Correct the names. For versions, add a column: alter table T add version bigint not null default 0."},
    {participants, "VOW-5029", "gave way in a deadlock",
     "Transactions waited for each other's locks in different databases, and this one was rolled back to end "
     "it.",
     "They take the databases in different orders. Who began first goes on; who is run again keeps its age, "
     "so that "
     "its turn comes.",
     "run() begins again by itself. If it happens often, let all transactions take the databases in the same "
     "order."},
    {participants, "VOW-5030", "saga's step not known",
     "The coordinator asked a process to do or undo a step of a saga that this process does not have.",
     "The step was renamed or removed while sagas that name it were running.",
     "Add it again with saga_step(), under the name that the sagas call. They go on by themselves."},
    {participants, "VOW-5031", "saga's step cannot be undone",
     "A saga has turned back and waits for a step to be undone, but the step was registered without a "
     "function "
     "for that.",
     "A newer version of the program has dropped the function while sagas were running.",
     "Give saga_step() the function again. Until then the saga stays as it is."},
    {participants, "VOW-5032", "saga's step returned too much",
     "A step's output had more than 64 KiB. The step was rolled back, and is tried again like after any "
     "error.",
     "Outputs are replicated, so they have to be small.",
     "Keep the data in the database, and return what it can be found by."},
    {participants, "VOW-5033", "saga's step in doubt",
     "The work of a saga's step ended its local transaction by itself. What it did before that is committed, "
     "and what "
     "came after may be missing.",
     "It ran COMMIT or ROLLBACK, or a change of tables, which commits in MariaDB and MySQL.",
     "Take that out of the step. Look into the database, bring the step about by hand or undo it, and tell "
     "its saga with "
     "`vow saga skip`."},
    {participants, "VOW-5034", "saga turned back",
     "The saga that a program ran cannot be done. What was done is undone, or will be.",
     "A step was refused or failed too often, its time was up, its process was away for too long, or an "
     "operator "
     "turned it back.",
     "`vow saga show` says why, and how far the undoing is."},
    {participants, "VOW-5035", "saga in doubt",
     "No coordinator has said in time how far the saga is. It may be done, or may yet be.",
     "None could be reached, or the program asked to stop waiting.",
     "Ask `vow saga show`, or client::wait_for_saga(). If the program that ran it is gone, the saga turns "
     "back by "
     "itself."},
    {participants, "VOW-5036", "saga request refused",
     "The coordinator knows no such saga, or the step cannot be added to it.",
     "The id is wrong or the saga ended long ago; or the step's name or call is not valid, or the saga is "
     "too large.",
     "Correct the program; the message says what was wrong."},
    {participants, "VOW-5040", "lock unavailable", "No coordinator has taken the request for a named lock.",
     "None that leads answered in time, or a limit is reached.",
     "The message says which. The request is withdrawn, and can be made again."},
    {participants, "VOW-5041", "lock timeout", "A named lock was not granted within the time to wait.",
     "Others hold it or asked for it earlier. The locks of a process that has died are free when its lease "
     "ends.",
     "`vow lock list` shows who holds it and who waits. Wait longer, or take it away with `vow lock "
     "release`."},
    {participants, "VOW-5042", "lock deadlock",
     "Waiting for a named lock would never end, so it was refused.",
     "Its holder is the caller itself, or waits for a lock that the caller holds.",
     "Release the other locks and begin again; run() does so for those of a transaction. Take locks in the "
     "same order everywhere."},
    {participants, "VOW-5043", "lock lost",
     "Work went on under a named lock that may be somebody else's by now.",
     "The process stood still or was cut off for longer than its lease, or an operator has released the "
     "lock.",
     "Take the lock anew, and read again what was read under the old one. If it happens often, choose a "
     "longer lease."},
    {participants, "VOW-5044", "lock without transaction",
     "A transaction ended while it asked for a named lock.",
     "The leader changed, its deadline passed, or somebody rolled it back.",
     "Nothing: run() retries automatically.", true},
    {participants, "VOW-5045", "fence table missing", "A SQLite file has no table vow_fence yet.",
     "The first fence() came after the transaction had begun its work there, when the schema cannot change.",
     "Nothing: the next attempt of run() creates the table.", true},
};

}  // namespace

std::span<const Explanation> explanations() {
  static const std::vector<Explanation> all = [] {
    std::vector<Explanation> joined(std::begin(entries), std::end(entries));
    for (const auto others : {database_explanations(), branch_explanations()})
      joined.insert(joined.end(), others.begin(), others.end());
    return joined;
  }();
  return all;
}

}  // namespace vow::cli
