package vow;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.sql.Statement;
import java.util.List;
import java.util.Set;
import vow.database.Branch;
import vow.database.Database;
import vow.database.SqlText;
import vow.database.SqlText.SavepointCommand;
import vow.database.SqlText.SavepointCommand.Kind;
import vow.internal.Errors;

/**
 * The connection that the application sees. A statement runs only if the handle belongs to the thread's transaction, or
 * if neither has one. A handle to a branch cannot end the branch.
 *
 * <p>A branch that has only read is rolled back instead of prepared, so the handle must not miss a write. Once the
 * application has obtained an object of the driver that can run statements unseen, the branch counts as written.
 */
final class ConnectionHandle implements InvocationHandler {
  private static final Set<String> ROW_CHANGES = Set.of("insertRow", "updateRow", "deleteRow");

  private final Vow vow;
  private final Database database;
  private final Connection target;
  private final Transaction owner; // null outside a transaction, as is the branch
  private final Branch branch;
  private final Connection handle = newProxy(Connection.class, this);
  private boolean isClosed;

  private ConnectionHandle(Vow vow, Database database, Connection target, Transaction owner, Branch branch) {
    this.vow = vow;
    this.database = database;
    this.target = target;
    this.owner = owner;
    this.branch = branch;
  }

  static Connection inBranch(Transaction owner, Branch branch) {
    return new ConnectionHandle(owner.vow, branch.database(), branch.connection(), owner, branch).handle;
  }

  static Connection outsideTransaction(Vow vow, Database database, Connection connection) {
    return new ConnectionHandle(vow, database, connection, null, null).handle;
  }

  @Override
  public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
    if (Statement.class.isAssignableFrom(method.getReturnType())) {
      SqlText.Findings text = check(arguments);
      var statement = (Statement) forward(proxy, target, method, arguments);
      return newProxy(method.getReturnType(),
          (wrapper, called, values) -> invokeStatement((Statement) wrapper, statement, text, called, values));
    }
    if (owner == null) {
      return forward(proxy, target, method, arguments);
    }

    switch (method.getName()) {
      case "close" -> isClosed = true;
      case "isClosed" -> {
        return isClosed || !owner.isActive();
      }
      case "getAutoCommit" -> {
        return false;
      }
      case "setAutoCommit" -> rejectIf((Boolean) arguments[0], "setAutoCommit(true)");
      case "commit" -> rejectIf(true, "commit()");
      case "rollback" -> {
        rejectIf(arguments == null, "rollback()");
        return execute(target, method, arguments, List.of(new SavepointCommand(Kind.ROLLBACK, arguments[0])));
      }
      case "releaseSavepoint" -> {
        forwardInBranch(proxy, method, arguments);
        owner.branches.savepointsOf(branch).apply(new SavepointCommand(Kind.RELEASE, arguments[0]), true);
      }
      case "setSavepoint" -> {
        Object savepoint = forwardInBranch(proxy, method, arguments);
        owner.branches.savepointsOf(branch).apply(new SavepointCommand(Kind.SET, savepoint), true);
        return savepoint;
      }
      case "setTransactionIsolation" -> owner.requireIsolation((Integer) arguments[0]);
      case "setReadOnly" -> { } // only a hint
      default -> {
        return forwardInBranch(proxy, method, arguments);
      }
    }
    return null;
  }

  private Object forwardInBranch(Object proxy, Method method, Object[] arguments) throws Throwable {
    // Afterwards the connection belongs to the pool. Libraries still read its warnings when they clean up.
    if (!owner.isActive() && method.getName().endsWith("Warnings")) {
      return null;
    }
    if (method.getDeclaringClass() != Object.class) {
      owner.requireActive(database.name());
    }
    return watch(forward(proxy, target, method, arguments), proxy, method, null);
  }

  /** {@code prepared} is the text of a prepared statement in a transaction, and otherwise null. */
  private Object invokeStatement(Statement proxy, Statement statement, SqlText.Findings prepared, Method method,
      Object[] arguments) throws Throwable {
    String name = method.getName();
    if (name.equals("getConnection")) {
      return handle;
    }

    boolean isExecution = name.startsWith("execute");
    SqlText.Findings own = isExecution || name.equals("addBatch") ? check(arguments) : null;
    if (owner == null) {
      return forward(proxy, statement, method, arguments);
    }

    // The statements of a batch count when they are added, and as writes.
    if (name.equals("addBatch")) {
      owner.branches.beforeStatement(branch, null);
      followSavepoints(own == null ? List.of() : own.savepoints(), false);
    }
    if (!isExecution) {
      return watch(forward(proxy, statement, method, arguments), proxy, method, proxy);
    }

    SqlText.Findings text = own != null ? own : prepared;
    owner.branches.beforeStatement(branch, text);
    Object result = execute(statement, method, arguments, text == null ? List.of() : text.savepoints());
    return watch(result, proxy, method, proxy);
  }

  /**
   * Returns the result of a method of the driver, in a form through which no write can pass unseen.
   *
   * @param statement the proxy of the statement that the receiver belongs to, or null
   */
  private Object watch(Object result, Object receiver, Method method, Statement statement) {
    // A local branch can get a second party only if it is read-only, or on PostgreSQL, which reports its writes.
    if (result == null || result == receiver || branch.hasWritten() || owner.isLocal() || !owner.isActive()) {
      return result;
    }

    if (method.getName().equals("unwrap") || result instanceof Connection) {
      owner.branches.onWrite(branch);
    } else if (result instanceof Statement && statement != null) {
      return statement;
    } else if (result instanceof Statement) {
      owner.branches.onWrite(branch);
    } else if (result instanceof ResultSet) {
      return newWatchedProxy(ResultSet.class, result, statement);
    } else if (result instanceof DatabaseMetaData) {
      return newWatchedProxy(DatabaseMetaData.class, result, null);
    }
    return result;
  }

  private Object newWatchedProxy(Class<?> type, Object original, Statement statement) {
    return newProxy(type, (proxy, method, arguments) -> {
      if (ROW_CHANGES.contains(method.getName())) {
        check(null);
        owner.branches.beforeStatement(branch, null);
      }
      return watch(forward(proxy, original, method, arguments), proxy, method, statement);
    });
  }

  /**
   * Throws unless the thread may run a statement. The first argument may be its text. Returns the findings in that
   * text, or null without one, or outside a transaction.
   */
  private SqlText.Findings check(Object[] arguments) {
    Transaction current = vow.bound();
    if (owner != null) {
      owner.requireActive(database.name());
    }

    if (current != owner) {
      VowException error = current == null
          ? Errors.OTHER_THREAD.with("a connection to " + database.name(), owner.name())
          : current.fail(Errors.EARLIER_SESSION.with(database.name()));
      throw owner == null ? error : owner.fail(error);
    }

    if (owner == null || arguments == null || !(arguments[0] instanceof String sql)) {
      return null;
    }

    // A local transaction may still get a second party, which must know what it has done so far.
    SqlText.Findings text = SqlText.scan(database, sql);
    if (!owner.isLocal()) {
      owner.check(() -> text.requireAllowed(database));
    }
    return text;
  }

  private Object execute(Object receiver, Method method, Object[] arguments, List<SavepointCommand> savepoints)
      throws Throwable {
    try {
      if (receiver instanceof Statement statement) {
        admit(statement);
      }

      Object result = forward(null, receiver, method, arguments);
      followSavepoints(savepoints, true);
      owner.branches.onSuccess(branch);
      return result;
    } catch (SQLException error) {
      owner.branches.onError(branch, error);
      followSavepoints(savepoints, false);
      throw branch.isCancelled() ? new SQLTimeoutException(error.getMessage(), error) : error;
    } finally {
      branch.setRunning(null);
      if (branch.isCancelled()) { // On MySQL, a cancelled statement can succeed.
        owner.fail(Errors.DEADLINE_PASSED.with(database.name(), "finish a statement"));
      }
    }
  }

  private void followSavepoints(List<SavepointCommand> commands, boolean hasSucceeded) {
    commands.forEach(command -> owner.branches.savepointsOf(branch).apply(command, hasSucceeded));
  }

  private void admit(Statement statement) throws SQLException {
    branch.setRunning(statement);
    owner.check(() -> owner.requireTime(database.name(), "run a statement"));

    if (!owner.isLocal()) {
      branch.limitLockWaits();
    }
  }

  private void rejectIf(boolean endsBranch, String call) {
    if (endsBranch) {
      owner.fail(Errors.BAD_OPTIONS.with("cannot call " + call + " on " + database.name() + " in a transaction",
          "let the transaction manager end the work; run independent work with Vow.withoutTransaction()"));
      throw owner.failure(); // A library that rolls back after an earlier error must not hide it.
    }
  }

  private static Object forward(Object proxy, Object receiver, Method method, Object[] arguments) throws Throwable {
    if (method.getName().equals("equals")) {
      return proxy == arguments[0];
    }
    if (method.getName().equals("unwrap") && ((Class<?>) arguments[0]).isInstance(proxy)) {
      return proxy;
    }

    try {
      return method.invoke(receiver, arguments);
    } catch (InvocationTargetException error) {
      throw error.getCause();
    }
  }

  private static <T> T newProxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(ConnectionHandle.class.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
