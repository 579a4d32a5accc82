package vow.spring;

import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.TransactionManager;
import org.springframework.util.ClassUtils;
import vow.Transaction;
import vow.Vow;
import vow.internal.Errors;

/**
 * Wraps the application's data sources. Those in {@code vow.resources} take part in any transaction, and the others in
 * local ones. Without a wrapper, a statement in a {@code @Transactional} method would commit immediately.
 *
 * @hidden
 */
public final class DataSources implements BeanPostProcessor, SmartInitializingSingleton {
  private static final Logger LOG = LoggerFactory.getLogger(DataSources.class);
  private static final String INCREMENTER = "org.springframework.jdbc.support.incrementer.MySQLMaxValueIncrementer";
  private static final boolean HAS_BATCH =
      ClassUtils.isPresent("org.springframework.batch.core.BatchStatus", DataSources.class.getClassLoader());

  private interface ConnectionSource {
    /** {@code login} is empty, or has a user and a password. */
    Connection get(Object[] login) throws SQLException;
  }

  private final ConfigurableListableBeanFactory beans;
  private final Supplier<Vow> vow;
  private final VowProperties properties;
  private final EscapeGuard guard;
  private final Set<Object> managed = Collections.synchronizedSet(Collections.newSetFromMap(new IdentityHashMap<>()));
  /** A later post-processor, such as one that logs statements, may wrap these beans again. */
  private final Set<String> managedNames = ConcurrentHashMap.newKeySet();

  /** The wrappers of the pools beneath the routers, by their names. */
  private final Map<String, DataSource> targets = new ConcurrentHashMap<>();
  private volatile Object switchingSource; // null without dynamic-datasource

  DataSources(ConfigurableListableBeanFactory beans, Supplier<Vow> vow, VowProperties properties, EscapeGuard guard) {
    this.beans = beans;
    this.vow = vow;
    this.properties = properties;
    this.guard = guard;
  }

  /** {@return whether the connections of the data source belong to the thread's transaction} */
  public boolean isManaged(DataSource source) {
    return managed.contains(source)
        || source != null && managedNames.stream().anyMatch(name -> beans.getSingleton(name) == source)
        || source instanceof DelegatingDataSource outer && isManaged(outer.getTargetDataSource());
  }

  /** Throws if an ORM would send its changes to whichever database is selected at the time of its flush. */
  public void rejectOrm(DataSource source) {
    if (source == switchingSource) {
      throw Errors.BAD_OPTIONS.with("JPA cannot follow @DS, because it sends its changes later",
          "give each database a DataSource bean and an EntityManagerFactory, or use MyBatis or JdbcTemplate");
    }
  }

  /** Throws if a second manager would commit the work on this data source. */
  public void rejectManager(String name, DataSource source) {
    if (isManaged(source)) {
      throw Errors.BAD_OPTIONS.with("the transaction manager '" + name + "' competes with Vow's",
          "remove that bean, because Vow's manager covers its data source; or list the data source in vow.exempt");
    }
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!(bean instanceof DataSource pool) || ScopedProxyUtils.isScopedTarget(name)
        || properties.exempt().contains(name)) {
      return bean;
    }

    if (isInstance(pool, DynamicDataSourceRouter.TYPE)) {
      switchingSource = wrapRouter(pool, name, new DynamicDataSourceRouter(pool));
      return switchingSource;
    }

    // Without a resource beneath it, ShardingSphere keeps its own local transactions.
    if (isShardingSphere(pool) && !properties.resources().isEmpty()) {
      var router = new ShardingSphereRouter(pool, beans.getBeanClassLoader());
      Set<String> listed = properties.resources().keySet();
      if (listed.contains(name) || !Collections.disjoint(listed, router.targets().keySet())) {
        return wrapRouter(pool, name, router);
      }
    }

    String resource = properties.resources().get(name);
    boolean isBuiltOnOthers =
        isManaged(pool) || Stream.of(beans.getDependenciesForBean(name)).anyMatch(this::isManagedBean);
    if (resource == null && isBuiltOnOthers) {
      managed.add(bean);
      managedNames.add(name);
      return bean;
    }
    if (resource == null) {
      return wrapPool(pool, name, vow.get().localResource(name, pool));
    }

    if (isOrWraps(pool, AbstractRoutingDataSource.class.getName()) || isOrWraps(pool, DynamicDataSourceRouter.TYPE)) {
      throw Errors.BAD_OPTIONS.with("cannot enlist the routing data source '" + name + "': a resource is one database",
          "make its targets beans, and enlist those");
    }
    return wrapPool(pool, name, enlist(name, pool));
  }

  @Override
  public void afterSingletonsInstantiated() {
    Set<String> known = new TreeSet<>(beans.getBeansOfType(DataSource.class).keySet());
    known.addAll(targets.keySet());
    Stream.concat(properties.resources().keySet().stream(), properties.exempt().stream())
        .filter(name -> !known.contains(name))
        .findFirst()
        .ifPresent(name -> {
          throw Errors.BAD_OPTIONS.with(
              "vow.resources or vow.exempt names '" + name + "', which is not a DataSource bean",
              "write vow.resources.BEAN=RESOURCE, where BEAN is one of " + known);
        });

    beans.getBeansOfType(TransactionManager.class).forEach((name, manager) -> {
      if (manager instanceof DataSourceTransactionManager jdbc) {
        rejectManager(name, jdbc.getDataSource());
      }
    });

    if (switchingSource != null) {
      disableSessionCaches();
    }

    // Spring's own manager takes its connection at the begin, whereas a branch begins at its first statement. If that
    // one reads from a replica, the later writes would go there too.
    DataSource primary = beans.getBeanProvider(DataSource.class).getIfUnique();
    if (primary instanceof AbstractRoutingDataSource && isManaged(primary)) {
      beans.getBean(VowTransactionManager.class).onBegin(transaction -> {
        if (transaction.isLocal()) {
          DataSourceUtils.getConnection(primary); // Spring keeps it until the transaction ends.
        }
      });
    }
  }

  private boolean isOrWraps(DataSource source, String className) {
    try {
      Class<?> type = ClassUtils.forName(className, beans.getBeanClassLoader());
      return type.isInstance(source) || source.isWrapperFor(type);
    } catch (ClassNotFoundException | SQLException | RuntimeException unknown) { // A proxy may have no target yet.
      return false;
    }
  }

  private boolean isManagedBean(String name) {
    return managedNames.contains(name) && beans.getSingleton(name) instanceof DataSource;
  }

  private boolean isInstance(DataSource source, String className) {
    ClassLoader loader = beans.getBeanClassLoader();
    return ClassUtils.isPresent(className, loader) && ClassUtils.resolveClassName(className, loader).isInstance(source);
  }

  private boolean isShardingSphere(DataSource source) {
    var bean = new BeanWrapperImpl(source);
    return isInstance(source, ShardingSphereRouter.TYPE) || Stream.of("jdbcUrl", "url")
        .filter(bean::isReadableProperty)
        .anyMatch(property -> String.valueOf(bean.getPropertyValue(property)).startsWith(ShardingSphereRouter.URL_PREFIX));
  }

  /**
   * A session of MyBatis lasts as long as the transaction. It would answer a query from the results of another
   * database.
   */
  private void disableSessionCaches() {
    String factory = "org.apache.ibatis.session.SqlSessionFactory";
    if (!ClassUtils.isPresent(factory, beans.getBeanClassLoader())) {
      return;
    }

    for (Object bean : beans.getBeansOfType(ClassUtils.resolveClassName(factory, beans.getBeanClassLoader())).values()) {
      var settings = new BeanWrapperImpl(Router.<Object>call(bean, "getConfiguration"));
      if (settings.getPropertyValue("environment.dataSource") == switchingSource) {
        settings.setPropertyValue("localCacheScope", "STATEMENT");
      }
    }
  }

  private DataSource enlist(String name, DataSource pool) {
    String resource = properties.resources().get(name);
    LOG.info("enlisted the data source '{}' as the resource '{}'", name, resource);
    return vow.get().enlist(resource, pool, properties.schemas().get(resource));
  }

  private Object wrapPool(DataSource pool, String name, DataSource resource) {
    return wrap(pool, name, login -> connect(isForIncrementer() ? pool : resource, login));
  }

  private Object wrapRouter(DataSource source, String name, Router router) {
    if (properties.resources().containsKey(name)) {
      throw Errors.BAD_OPTIONS.with("cannot enlist the routing data source '" + name + "': a resource is one database",
          "write vow.resources.TARGET=RESOURCE for its targets " + new TreeSet<>(router.targets().keySet()));
    }

    // A bean may define an action on a target before any transaction has used it.
    Function<String, DataSource> wrappers = target -> targets.computeIfAbsent(target, unused -> wrapTarget(router, target));
    router.targets().keySet().forEach(wrappers::apply);

    return wrap(source, name, login -> {
      Transaction transaction = vow.get().current().orElse(null);
      if (transaction != null && login.length > 0) {
        throw transaction.fail(Errors.BAD_OPTIONS.with(
            "cannot connect to " + name + " as another user in a transaction", "use the credentials of the pool"));
      }
      return transaction == null || isForIncrementer() ? connect(source, login) : router.connect(transaction, wrappers);
    });
  }

  private DataSource wrapTarget(Router router, String name) {
    // The application may replace a target while it runs.
    var pool = new DelegatingDataSource() {
      @Override
      public DataSource getTargetDataSource() {
        return router.targets().get(name);
      }
    };

    if (properties.exempt().contains(name)) {
      return pool;
    }
    return properties.resources().containsKey(name) ? enlist(name, pool) : vow.get().localResource(name, pool);
  }

  /**
   * On MySQL, Spring Batch draws its IDs from a table. Like a sequence, that needs a connection which commits by
   * itself.
   */
  private boolean isForIncrementer() {
    return HAS_BATCH && vow.get().current().isPresent() && StackWalker.getInstance().walk(frames -> frames
        .map(StackWalker.StackFrame::getClassName)
        .dropWhile(type -> type.startsWith("vow.") || type.startsWith("org.springframework.aop.") || type.contains("$"))
        .findFirst()
        .filter(INCREMENTER::equals)
        .isPresent());
  }

  private static Connection connect(DataSource source, Object[] login) throws SQLException {
    return login.length == 0 ? source.getConnection() : source.getConnection((String) login[0], (String) login[1]);
  }

  /** Returns a proxy with the type of the pool, which the application and Spring Boot may depend on. */
  private Object wrap(DataSource pool, String name, ConnectionSource connections) {
    var factory = new ProxyFactory(pool);
    factory.setProxyTargetClass(!Modifier.isFinal(ClassUtils.getUserClass(pool).getModifiers()));

    factory.addAdvice((MethodInterceptor) invocation -> {
      if (!invocation.getMethod().getName().equals("getConnection")) {
        return invocation.proceed();
      }
      if (vow.get().current().isEmpty()) {
        guard.check("the data source '" + name + "'");
      }
      return connections.get(invocation.getArguments());
    });

    Object proxy = factory.getProxy(beans.getBeanClassLoader());
    managed.add(proxy);
    managedNames.add(name);
    return proxy;
  }
}
