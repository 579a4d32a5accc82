package vow;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.sql.Statement;
import vow.database.Branch;
import vow.database.Database;
import vow.database.SqlText;
import vow.internal.Errors;

/**
 * The connection that the application sees. A statement runs only if the handle belongs to the thread's transaction, or
 * if neither has one. A handle to a branch cannot end the branch.
 */
final class ConnectionHandle implements InvocationHandler {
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
      check(arguments);
      Object statement = forward(proxy, target, method, arguments);
      return newProxy(
          method.getReturnType(), (wrapper, called, values) -> invokeStatement(wrapper, statement, called, values));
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
        return execute(target, method, arguments);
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
    return forward(proxy, target, method, arguments);
  }

  private Object invokeStatement(Object proxy, Object statement, Method method, Object[] arguments) throws Throwable {
    String name = method.getName();
    if (name.equals("getConnection")) {
      return handle;
    }
    if (name.equals("addBatch")) {
      check(arguments);
    }
    if (!name.startsWith("execute")) {
      return forward(proxy, statement, method, arguments);
    }

    check(arguments);
    return owner == null ? forward(proxy, statement, method, arguments) : execute(statement, method, arguments);
  }

  /** Throws unless the thread may run a statement. The first argument may be its text. */
  private void check(Object[] arguments) {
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

    if (owner != null && !owner.isLocal() && arguments != null && arguments[0] instanceof String sql) {
      owner.guarded(() -> {
        SqlText.check(database, sql);
        return null;
      });
    }
  }

  private Object execute(Object receiver, Method method, Object[] arguments) throws Throwable {
    try {
      if (receiver instanceof Statement statement) {
        admit(statement);
      }

      Object result = forward(null, receiver, method, arguments);
      owner.branches.onSuccess(branch);
      return result;
    } catch (SQLException error) {
      owner.branches.onError(branch, error);
      throw branch.isCancelled() ? new SQLTimeoutException(error.getMessage(), error) : error;
    } finally {
      branch.setRunning(null);
      if (branch.isCancelled()) { // On MySQL, a cancelled statement can succeed.
        owner.fail(Errors.DEADLINE_PASSED.with(database.name(), "finish a statement"));
      }
    }
  }

  private void admit(Statement statement) throws SQLException {
    branch.setRunning(statement);
    owner.guarded(() -> {
      owner.requireTime(database.name(), "run a statement");
      return null;
    });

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
