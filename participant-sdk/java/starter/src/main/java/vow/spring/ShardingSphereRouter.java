package vow.spring;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import javax.sql.DataSource;
import org.springframework.beans.BeanUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import vow.Transaction;
import vow.internal.Errors;

/**
 * The router of ShardingSphere-JDBC. It cannot parse or route the statements of a branch, so those must run beneath it.
 * It has no hook for that, but each of its connections has a private map of the pools, which this class changes.
 */
final class ShardingSphereRouter implements Router {
  static final String TYPE = "org.apache.shardingsphere.driver.jdbc.core.datasource.ShardingSphereDataSource";
  static final String URL_PREFIX = "jdbc:shardingsphere:";
  private static final String CONNECTION = "org.apache.shardingsphere.driver.jdbc.core.connection.ShardingSphereConnection";

  private final String database;
  private final Object context;
  private final Constructor<?> newConnection;
  private final Field pools;
  private final Map<String, DataSource> targets = new HashMap<>();

  /** {@code source} may also be a pool of ShardingSphere's connections. */
  ShardingSphereRouter(DataSource source, ClassLoader loader) {
    try (Connection pooled = source.getConnection()) {
      Class<?> type = ClassUtils.forName(CONNECTION, loader);
      Object connection = pooled.unwrap(type);

      database = Router.call(connection, "getCurrentDatabaseName");
      context = Router.call(connection, "getContextManager");
      newConnection = type.getConstructor(String.class, context.getClass());
      pools = Router.call(connection, "getDatabaseConnectionManager").getClass().getDeclaredField("dataSourceMap");
      pools.setAccessible(true);
      poolsOf(connection).forEach((key, pool) -> targets.put(nameOf(key), pool));
    } catch (ReflectiveOperationException | SQLException | IllegalStateException error) {
      throw Errors.BAD_OPTIONS.with(
          "cannot reach the databases beneath ShardingSphere: " + error, "use ShardingSphere-JDBC 5.5.2 or later");
    }
  }

  @Override
  public Map<String, DataSource> targets() {
    return targets;
  }

  /** The connection is a new one, because a pooled one keeps the sessions of its earlier users. */
  @Override
  public Connection connect(Transaction transaction, Function<String, DataSource> wrappers) throws SQLException {
    var connection = (Connection) BeanUtils.instantiateClass(newConnection, database, context);
    poolsOf(connection).replaceAll((key, pool) -> wrappers.apply(nameOf(key)));

    // With autocommit, ShardingSphere would commit a statement on several shards by itself.
    connection.setAutoCommit(false);
    return onOneThread(connection);
  }

  /**
   * ShardingSphere runs a statement on several shards in parallel, unless its transaction has a distributed type. The
   * connection's own methods, such as {@code commit}, need the local type, which passes them on to the shards.
   */
  private static Connection onOneThread(Connection connection) {
    Object manager = Router.call(connection, "getDatabaseConnectionManager");
    Object state = Router.call(Router.call(manager, "getConnectionContext"), "getTransactionContext");
    Method begin = ClassUtils.getMethod(state.getClass(), "beginTransaction", (Class<?>[]) null);

    Consumer<String> setType = type -> ReflectionUtils.invokeMethod(begin, state, type, null);
    setType.accept("BASE");

    InvocationHandler handler = (proxy, method, arguments) -> {
      setType.accept("LOCAL");
      try {
        return method.invoke(connection, arguments);
      } catch (InvocationTargetException error) {
        throw error.getCause();
      } finally {
        setType.accept("BASE");
      }
    };
    ClassLoader loader = connection.getClass().getClassLoader();
    return (Connection) Proxy.newProxyInstance(loader, new Class<?>[] {Connection.class}, handler);
  }

  @SuppressWarnings("unchecked")
  private Map<String, DataSource> poolsOf(Object connection) {
    Object manager = Router.call(connection, "getDatabaseConnectionManager");
    return (Map<String, DataSource>) ReflectionUtils.getField(pools, manager);
  }

  /** A key begins with the logical database and a dot. */
  private String nameOf(String key) {
    return key.substring(database.length() + 1);
  }
}
