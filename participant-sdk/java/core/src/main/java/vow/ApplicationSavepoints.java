package vow;

import java.util.ArrayList;
import java.util.List;
import vow.database.SqlText.SavepointCommand;

/**
 * The savepoints that the application has set in one branch, with SQL or through JDBC. A return to one cannot revert
 * the work of a later call, and so must prevent the commit.
 */
final class ApplicationSavepoints {
  private record Entry(Object name, int callsWithWork) {}

  private final Transaction transaction;
  private final List<Entry> stack = new ArrayList<>();

  ApplicationSavepoints(Transaction transaction) {
    this.transaction = transaction;
  }

  /** Follows a command. After a failure, any part of a script may have run, so only a return counts. */
  void apply(SavepointCommand command, boolean hasSucceeded) {
    int position = stack.stream().map(Entry::name).toList().lastIndexOf(command.name());

    // A savepoint that the SDK has not seen may precede every call.
    boolean isReturn = command.kind() == SavepointCommand.Kind.ROLLBACK;
    if (isReturn && transaction.calls.mayHaveWorkSince(position < 0 ? 0 : stack.get(position).callsWithWork())) {
      transaction.branches.failToRevert("a call, a TCC action or a fence");
    }
    if (!hasSucceeded) {
      return;
    }

    if (command.kind() == SavepointCommand.Kind.SET) {
      stack.add(new Entry(command.name(), transaction.calls.countWithWork()));
    } else if (position >= 0) {
      stack.subList(isReturn ? position + 1 : position, stack.size()).clear();
    }
  }
}
