package vow.spring;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.function.Function;
import javax.sql.DataSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import vow.Transaction;

/**
 * A data source that passes each statement on to one of several databases. The router is no resource, but its targets
 * are. Its library is reached by reflection, so that the starter does not depend on it.
 */
interface Router {
  /** Returns the pools beneath the router, by the names that the application has given them. */
  Map<String, DataSource> targets();

  /** Returns a connection for the thread's transaction. It takes those of the targets from the given wrappers. */
  Connection connect(Transaction transaction, Function<String, DataSource> wrappers) throws SQLException;

  /** Calls a public method without parameters. */
  @SuppressWarnings("unchecked")
  static <T> T call(Object receiver, String method) {
    return (T) ReflectionUtils.invokeMethod(ClassUtils.getMethod(receiver.getClass(), method), receiver);
  }
}
