package vow.database;

import com.fasterxml.jackson.databind.node.ObjectNode;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Response;

/**
 * A branch whose work is durable, and awaits the outcome: a prepared transaction, or a try of TCC.
 *
 * <p>After a failure, this process would rather roll back than leave that to recovery, but it is not always safe.
 * Suppose that it sends its vote, the coordinator commits the transaction, and the response is lost. A rollback after
 * that timeout would revert this branch while the others commit. So the process may roll back only before its vote
 * leaves ({@link #takeVote}), or after the coordinator has responded that the transaction is rolled back
 * ({@link #onRolledBack}).
 */
public interface Voter {
  Names.Preparation preparation();

  /** Returns the vote. From now on, only the verdict rolled_back permits a rollback. */
  ObjectNode takeVote();

  /** Returns whether the coordinator may count this branch's vote. */
  boolean hasVoted();

  /** Records that the coordinator will never commit this branch. */
  void onRolledBack(Response response);

  /** Rolls back the branch if that is permitted. Recovery finishes it in any other case, or after an error. */
  void rollBackPrepared();

  static ObjectNode vote(Names.Preparation preparation, Database database, long tableId) {
    return Json.object()
        .put("branch", preparation.branch())
        .put("nonce", preparation.nonce())
        .put("resource", database.name())
        .put("vote_kind", "prepared")
        .put("is_stateless", true)
        .put("table_id", tableId);
  }
}
