// Of 52xx, 10 to 29 are PostgreSQL's, 30 to 49 and 70 to 79 those of MariaDB and MySQL, 50 to 69 SQLite's.
#include "coordinator/cli/errors/catalog_databases.h"

namespace vow::cli {
namespace {

constexpr std::string_view work = "Work in a participant's database";

const Explanation branch_entries[] = {
    {work, "VOW-5210", "no PostgreSQL connection free", "No connection to PostgreSQL was free in time.",
     "More transactions are at work at once than options::connections_max allows.",
     "Raise it, or run fewer at a time. The transaction can be run again."},
    {work, "VOW-5211", "PostgreSQL not reached", "Connecting to PostgreSQL failed.",
     "The server is down, full or out of reach, or the connection string is wrong.",
     "The message has the server's words. The transaction can be run again."},
    {work, "VOW-5212", "PostgreSQL branch at work",
     "Another request works on this branch in PostgreSQL at this moment.",
     "A request was repeated while its first delivery was still working.",
     "Repeat it when the first one is done. It then gets the first one's answer."},
    {work, "VOW-5213", "PostgreSQL branch prepared already", "This branch is prepared in PostgreSQL already.",
     "The request was repeated after its first delivery had done the work.",
     "Return the answer of the first request. The branch ends with its transaction."},
    {work, "VOW-5214", "PostgreSQL cannot prepare such work",
     "PostgreSQL refused to prepare the work and rolled it back.",
     "A branch may not use temporary tables, NOTIFY, LISTEN, cursors WITH HOLD, nor export its snapshot, nor "
     "lock an object for the session and the transaction both.",
     "The message names the cause, if it is known. Avoid it in branches."},
    {work, "VOW-5215", "PostgreSQL has no room to prepare",
     "PostgreSQL's room for prepared transactions is used up; the work is rolled back.",
     "max_prepared_transactions is less than what is at work at once, or prepared transactions were left "
     "behind.",
     "Raise it at least to max_connections, and restart the server; look into pg_prepared_xacts. The "
     "transaction can be run again."},
    {work, "VOW-5216", "PostgreSQL did not prepare",
     "Preparing in PostgreSQL failed, and the work is rolled back.",
     "One of its statements failed, or a deferred constraint, or it conflicts with another transaction.",
     "The message has the server's words. Correct what they name, or run the transaction again."},
    {work, "VOW-5217", "PostgreSQL work ended itself",
     "The branch has no transaction in PostgreSQL any more.",
     "Its work ran COMMIT, ROLLBACK or PREPARE TRANSACTION by itself.",
     "Take those statements out. What it committed by itself stays, and must be looked at."},
    {work, "VOW-5218", "PostgreSQL connection lost",
     "The connection to PostgreSQL was lost, or the statement cancelled, before the branch was prepared. Its "
     "work is rolled back.",
     "The server or the network failed, or somebody cancelled it.", "Run the transaction again."},
    {work, "VOW-5219", "PostgreSQL prepare in doubt",
     "The connection to PostgreSQL was lost while the branch was being prepared, and it could not be found "
     "out in time whether it is prepared.",
     "The server did not answer for options::doubt_timeout, or another server answers now.",
     "Run the transaction again: the branch has not voted, so it is rolled back. Until recovery has done so, "
     "its locks may be held."},
    {work, "VOW-5220", "PostgreSQL branch not begun",
     "Beginning a branch in PostgreSQL failed; nothing was done yet.", "The server refused.",
     "The message has the server's words."},
    {work, "VOW-5221", "PostgreSQL branch not ended yet",
     "Committing or rolling back a prepared branch in PostgreSQL failed, or its answer was lost.",
     "The server could not be reached, or refused. The outcome of the transaction is not changed by that.",
     "Nothing: it is tried again until it is known to be done. If it lasts, see the server's words."},
    {work, "VOW-5222", "PostgreSQL branch ended otherwise",
     "Somebody else ended the prepared branch in PostgreSQL, against its transaction's outcome.",
     "Usually COMMIT PREPARED or ROLLBACK PREPARED by hand.",
     "Find out who did. This database now contradicts the others of the transaction, and must be corrected."},
    {work, "VOW-5223", "end of a PostgreSQL branch not known",
     "The transaction is committed, but the prepared branch is gone, and the server cannot say whether it "
     "was committed.",
     "This is not the server that prepared it: after a failover or a restore a prepared branch may be lost. "
     "A branch that was "
     "committed around a failover, and whose report was lost, looks the same. Or it ended so long ago that "
     "the server has forgotten it.",
     "Check whether the branch's work is in the database, and add it if it is missing. Then record the "
     "outcome with `vow tx resolve`."},
    {work, "VOW-5224", "PostgreSQL not read",
     "PostgreSQL could not be asked which branches are prepared, or how they ended.",
     "The server could not be reached, or refused.",
     "Nothing: it is tried again by itself. If it lasts, see the server's words."},
    {work, "VOW-5225", "PostgreSQL action not done",
     "The local transaction of an action failed in PostgreSQL. It had no effect.",
     "A deadlock, a lock that was not given in time, a lost connection or a server without room.",
     "Run the transaction again. If a branch was being ended, Vow tries again by itself."},
    {work, "VOW-5226", "PostgreSQL commit in doubt",
     "The connection was lost during the COMMIT of an action's local transaction.",
     "The server or the network failed at that moment.",
     "Nothing. When the branch is ended, Vow reads in vow_branch whether it was committed."},
    {work, "VOW-5227", "PostgreSQL commit too late",
     "The only branch of a transaction was to be committed in PostgreSQL after the deadline.",
     "The transaction took too long, or the clocks of the database and of the coordinator differ.",
     "Give it more time (run_options::timeout), and compare the clocks. It is rolled back and can be run "
     "again."},
    {work, "VOW-5228", "PostgreSQL commit not known",
     "The connection was lost during a COMMIT in PostgreSQL, and its outcome could not be found out in time.",
     "The server failed at that moment and is not back yet. The branch was the only one of its transaction, "
     "so the coordinator does not know the outcome.",
     "Do not run the transaction again before client::wait() has returned its outcome. Call that in a "
     "process that has this resource: only the database knows."},

    {work, "VOW-5230", "MySQL connection lost",
     "The connection to MariaDB or MySQL was lost, or could not be made.",
     "The server or the network failed, or a statement took too long.",
     "Run the transaction again. If it is frequent, look at the server's log and at the network."},
    {work, "VOW-5231", "MySQL lock wait",
     "Another transaction holds a row in MariaDB or MySQL for longer than this one may wait.",
     "Long transactions use the same row. options::lock_wait limits the wait.",
     "Run the transaction again. If it is frequent, shorten the transactions that use this row."},
    {work, "VOW-5232", "MySQL deadlock",
     "MariaDB or MySQL chose this transaction to end a deadlock, and rolled its work back.",
     "Two transactions take the same rows in different order.",
     "Run the transaction again. Taking rows in the same order everywhere avoids it."},
    {work, "VOW-5233", "MySQL rolled back", "MariaDB or MySQL has rolled the branch back by itself.",
     "Usually because of a deadlock, which an earlier statement reported.", "Run the transaction again."},
    {work, "VOW-5234", "MySQL has no connection left",
     "The MariaDB or MySQL server gives no more connections.",
     "All programs together, or this user, have as many as the server allows.",
     "Raise max_connections of the server, or lower options::connections_max. The transaction can be run "
     "again."},
    {work, "VOW-5235", "no MySQL connection free",
     "All connections of the resource to MariaDB or MySQL are in use.",
     "More branches are at work than options::connections_max; each holds its connection until its "
     "transaction is ended.",
     "Run the transaction again; raise connections_max if it is frequent."},
    {work, "VOW-5236", "MySQL session holds it",
     "A session of MariaDB or MySQL holds the prepared branch, and nobody else can end it until that session "
     "closes.",
     "The program that prepared it is still there, or is gone and the server has not noticed.",
     "Nothing: it is tried again by itself. If the program is gone, KILL of its session helps at once and "
     "loses nothing."},
    {work, "VOW-5237", "another MySQL server",
     "XA COMMIT found no such branch, and this is not the MariaDB or MySQL server that prepared it.",
     "A replica that never had the branch was promoted, or the address leads to another server.",
     "Check whether the branch's work is in the database. If so, start this program again. If not, add it, "
     "and record the outcome with `vow tx resolve`."},
    {work, "VOW-5238", "MySQL session reset",
     "The session of MariaDB or MySQL has left the branch, and its work is lost.",
     "The program reset or reconnected the connection, changed its user, or ended the XA transaction.",
     "Do none of that in a transaction. It is rolled back."},
    {work, "VOW-5239", "MySQL prepare in doubt",
     "The connection to MariaDB or MySQL was lost during XA PREPARE, and it could not be found out whether "
     "the branch is prepared.",
     "The server did not answer in time, or another one answers now.",
     "Run the transaction again. What may be left of this one is rolled back once the server answers."},
    {work, "VOW-5240", "MySQL statement not in a branch",
     "MariaDB or MySQL refused a statement that would end the transaction or begin another.",
     "Schema changes, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and the like cannot be part of a branch.",
     "Run it outside the transaction."},
    {work, "VOW-5241", "MySQL rows left",
     "The connection to MariaDB or MySQL still has rows of an earlier statement.",
     "A result was neither fetched to its end nor freed.",
     "Fetch or free each result before the next statement, and before the transaction ends."},
    {work, "VOW-5242", "MySQL takes no changes", "The MariaDB or MySQL server does not take changes now.",
     "It is a replica, or was set to read_only.", "Connect to the primary, or see why it is read_only."},
    {work, "VOW-5243", "MySQL has no room", "The MariaDB or MySQL server has no room left.",
     "Its disk, or a table, is full.", "Make room on the server's disk."},
    {work, "VOW-5244", "MySQL access denied", "MariaDB or MySQL denied access to this user.",
     "The user, its password or its privileges are wrong.",
     "Correct them; the message has the server's words."},
    {work, "VOW-5245", "MySQL name not valid",
     "A preparation with an invalid name was to be used in MariaDB or MySQL.",
     "The program made up the preparation.", "Use the preparation that the transaction provides."},
    {work, "VOW-5246", "MySQL connector returned nothing",
     "The function that connects to MariaDB or MySQL returned null.",
     "The function failed without throwing an exception.",
     "Let it return an open connection, or throw an exception that says what went wrong."},
    {work, "VOW-5247", "MySQL branch not at work",
     "A branch in MariaDB or MySQL was used at a time when that is not possible.",
     "A statement was run after the branch was prepared or over, or it was ended twice.",
     "Run statements before the transaction ends, and end it once."},
    {work, "VOW-5248", "MySQL branch there already",
     "This branch is prepared in MariaDB or MySQL already, or being worked on by another session.",
     "A request was repeated.", "Wait for the answer to the first one, or run the transaction again."},
    {work, "VOW-5249", "MySQL refused", "MariaDB or MySQL refused a statement.",
     "A constraint, a mistake in the statement, or anything else that has no code of its own.",
     "The message has the server's number and words."},

    {work, "VOW-5250", "SQLite busy",
     "No write to the SQLite database could begin in time. Other programs get this code from the guard "
     "triggers (vow_guard_...), while a branch is prepared.",
     "A branch is prepared there and waits for its outcome, or another branch or program writes.",
     "Run the transaction again. If it fails repeatedly, the message and the table vow_branch name the "
     "prepared branch, and `vow tx show` says what its transaction waits for."},
    {work, "VOW-5251", "SQLite did not prepare",
     "The branch could not be prepared in SQLite, and its work is rolled back.",
     "The disk is full or failing, or SQLite refused to store the prepared changes.",
     "Correct what the message names, and run the transaction again."},
    {work, "VOW-5252", "SQLite statement failed", "A statement in a SQLite branch failed. It had no effect.",
     "A constraint, or a mistake in the statement.", "The transaction can continue or be rolled back."},
    {work, "VOW-5253", "SQLite foreign keys",
     "The work in SQLite violates deferred foreign keys. It is rolled back.",
     "Rows that are referred to are missing at the end of the branch.",
     "Insert them before the transaction commits."},
    {work, "VOW-5254", "SQLite branch over before",
     "The branch in SQLite was rolled back before its work began.",
     "Its transaction ended first; this is a late request.", "Nothing: the transaction is over."},
    {work, "VOW-5255", "SQLite branch prepared already", "The branch is prepared in SQLite already.",
     "The request was repeated after its first delivery had done the work.",
     "Vote for that preparation; do not repeat the work."},
    {work, "VOW-5256", "SQLite branch committed already", "The branch is committed in SQLite already.",
     "An earlier request for it did the work.", "Nothing: do not repeat the work."},
    {work, "VOW-5257", "SQLite branch past its deadline",
     "A branch in SQLite cannot begin, since its transaction's deadline is past.",
     "The transaction took too long, or the clocks of this machine and of the coordinator differ.",
     "Run it again with a longer timeout; compare the clocks."},
    {work, "VOW-5258", "SQLite knows no such branch",
     "A branch is to be committed, but SQLite has no record of it.",
     "It was committed so long ago that its row is cleaned away, or the file was replaced or restored from a "
     "backup.",
     "Check whether the branch's work is in the file, and add it if it is missing. Then record the outcome "
     "with `vow tx resolve`."},
    {work, "VOW-5259", "SQLite branch not to be committed",
     "A branch is to be committed, but SQLite has recorded it as rolled back, or with another preparation.",
     "This should never happen.", "Keep the file and report it."},
    {work, "VOW-5260", "SQLite changed while held",
     "A branch that is prepared in SQLite is not committed: rows that it needs were changed while it was "
     "held.",
     "A writer bypassed the guard triggers: it dropped them, or wrote to the file by other means.",
     "Find that writer, and restore what it changed; then the commit succeeds by itself."},
    {work, "VOW-5261", "SQLite branch not to be rolled back",
     "A branch is to be rolled back, but SQLite has recorded it as committed.", "This should never happen.",
     "Keep the file and report it."},
    {work, "VOW-5262", "SQLite rolled back", "SQLite has rolled back the work of the branch by itself.",
     "A statement or trigger failed with ROLLBACK as its conflict clause, or there was no room.",
     "Use ABORT in its place, which undoes the statement alone, or make room; run the transaction again."},
    {work, "VOW-5263", "SQLite branch not ended yet",
     "A prepared branch could not be ended in SQLite now, or those that are prepared could not be listed.",
     "Another branch or program writes to the database, or SQLite failed.",
     "Nothing while others write: Vow tries again by itself. Otherwise correct what the message names."},
    {work, "VOW-5264", "SQLite record not readable",
     "The changes that a prepared branch has stored in SQLite cannot be read.",
     "Another version of Vow prepared it, or the row was changed.",
     "End it with the version of Vow that prepared it."},
    {work, "VOW-5265", "SQLite action beside its own branch",
     "An action in SQLite cannot run, because a branch of the same transaction is writing to the database.",
     "SQLite allows one writer at a time. A branch is that writer from its first statement on.",
     "Use the actions of a transaction before the first statement of its branch in the same file, or keep "
     "them in another file."},
    {work, "VOW-5266", "SQLite action not done",
     "The local transaction of an action's step failed in SQLite. It had no effect.",
     "The message has SQLite's words.",
     "Correct what they name, and run the transaction again. If a branch was being ended, Vow tries again by "
     "itself."},
    {work, "VOW-5267", "SQLite commit in doubt",
     "COMMIT of an action's local transaction failed in SQLite, and it is not known whether the changes are "
     "on the disk.",
     "SQLite could not write or sync its file.",
     "Nothing. When the branch is ended, Vow reads in vow_branch whether it was committed. Check the disk."},
    {work, "VOW-5268", "SQLite commit too late",
     "The only branch of a transaction was to be committed in SQLite after the deadline.",
     "The transaction took too long, or the clocks of this machine and of the coordinator differ.",
     "Give it more time (run_options::timeout), and compare the clocks. It is rolled back and can be run "
     "again."},
    {work, "VOW-5269", "SQLite commit not known",
     "COMMIT of a transaction's only branch failed in SQLite, and it is not known whether the changes are on "
     "the disk.",
     "SQLite could not write or sync its file. The coordinator does not know the outcome of such a "
     "transaction.",
     "Do not run the transaction again before client::wait() has returned its outcome. Call that in a "
     "process that has this resource: only the database knows. Check the disk."},

    {work, "VOW-5270", "MySQL commit in doubt",
     "COMMIT of an action's local transaction failed in MariaDB or MySQL, and it is not known whether it is "
     "committed.",
     "Usually the connection was lost or the server failed.",
     "Nothing. When the branch is ended, Vow reads in vow_branch whether it was committed."},
    {work, "VOW-5271", "MySQL action ended itself",
     "The local transaction of an action's step in MariaDB or MySQL ended before the step did.",
     "The step ran COMMIT, ROLLBACK, BEGIN or a change of tables, or went on after a deadlock, for which the "
     "server had rolled it back.",
     "Remove such statements from the step, and do not catch errors of the others. What the step committed "
     "by itself stays committed, and must be checked. What it did after that is rolled back."},
    {work, "VOW-5272", "MySQL commit too late",
     "The only branch of a transaction was to be committed in MariaDB or MySQL after the deadline.",
     "The transaction took too long, or the clocks of the database and of the coordinator differ.",
     "Give it more time (run_options::timeout), and compare the clocks. It is rolled back and can be run "
     "again."},
    {work, "VOW-5273", "MySQL commit not known",
     "The connection was lost during an XA COMMIT in MariaDB or MySQL, and its outcome could not be found "
     "out in time.",
     "The server failed at that moment, or has not noticed yet that the connection is gone. The branch was "
     "the only one of its transaction, so the coordinator does not know the outcome.",
     "Do not run the transaction again before client::wait() has returned its outcome. Call that in a "
     "process that has this resource: only the database knows."},
};

}  // namespace

std::span<const Explanation> branch_explanations() { return branch_entries; }

}  // namespace vow::cli
