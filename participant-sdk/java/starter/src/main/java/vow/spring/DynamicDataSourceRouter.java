package vow.spring;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import javax.sql.DataSource;
import org.springframework.aop.support.AopUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import vow.Transaction;
import vow.internal.Errors;

/**
 * The router of baomidou's dynamic-datasource, which selects its target by the annotation {@code @DS}. Spring keeps the
 * first connection of a data source until the transaction ends, so that one connection has to follow the annotation.
 */
final class DynamicDataSourceRouter implements Router {
  static final String TYPE = "com.baomidou.dynamic.datasource.DynamicRoutingDataSource";

  private final Object router;
  private final Method selectedName;
  private final Method ownTransaction;

  DynamicDataSourceRouter(Object router) {
    this.router = router;
    selectedName = staticMethod("toolkit.DynamicDataSourceContextHolder", "peek");
    ownTransaction = staticMethod("tx.TransactionContext", "getXID");
  }

  @Override
  public Map<String, DataSource> targets() {
    return Router.call(router, "getDataSources");
  }

  @Override
  public Connection connect(Transaction transaction, Function<String, DataSource> wrappers) {
    var handler = new Switch(transaction, wrappers);
    return (Connection) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Connection.class}, handler);
  }

  private Method staticMethod(String className, String name) {
    String qualified = "com.baomidou.dynamic.datasource." + className;
    return ClassUtils.getMethod(ClassUtils.resolveClassName(qualified, router.getClass().getClassLoader()), name);
  }

  private final class Switch implements InvocationHandler {
    private final Transaction transaction;
    private final Function<String, DataSource> wrappers;
    /** By the value of the annotation. A group would otherwise choose another of its members for each statement. */
    private final Map<String, Connection> connections = new HashMap<>();
    private boolean isClosed;

    Switch(Transaction transaction, Function<String, DataSource> wrappers) {
      this.transaction = transaction;
      this.wrappers = wrappers;
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
      return switch (method.getName()) {
        case "equals" -> proxy == arguments[0];
        case "hashCode" -> System.identityHashCode(proxy);
        case "toString" -> "the connections of '" + transaction.name() + "'";
        case "isClosed" -> isClosed;
        case "getAutoCommit" -> false;
        case "close" -> close();
        default -> AopUtils.invokeJoinpointUsingReflection(selected(), method, arguments);
      };
    }

    private Connection selected() throws SQLException {
      // That annotation would commit or roll back nothing, because the statements bypass its connections.
      if (ReflectionUtils.invokeMethod(ownTransaction, null) instanceof String id && !id.isEmpty()) {
        throw transaction.fail(Errors.BAD_OPTIONS.with("cannot use @DSTransactional inside '" + transaction.name() + "'",
            "replace it with @VowTransactional, which also covers several databases"));
      }

      String key = (String) ReflectionUtils.invokeMethod(selectedName, null);
      if (!connections.containsKey(key)) {
        connections.put(key, wrappers.apply(nameOf(Router.call(router, "determineDataSource"))).getConnection());
      }
      return connections.get(key);
    }

    private String nameOf(DataSource pool) {
      return targets().entrySet().stream().filter(target -> target.getValue() == pool).findAny().orElseThrow().getKey();
    }

    private Void close() throws SQLException {
      isClosed = true;
      for (Connection connection : connections.values()) {
        connection.close();
      }
      return null;
    }
  }
}
