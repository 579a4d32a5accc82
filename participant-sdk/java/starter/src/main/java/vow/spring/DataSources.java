package vow.spring;

import java.lang.reflect.Modifier;
import java.sql.SQLException;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.TransactionManager;
import org.springframework.util.ClassUtils;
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
  private static final String BAOMIDOU_ROUTER = "com.baomidou.dynamic.datasource.ds.AbstractRoutingDataSource";

  private final ConfigurableListableBeanFactory beans;
  private final Supplier<Vow> vow;
  private final VowProperties properties;
  private final EscapeGuard guard;
  private final Set<Object> managed = Collections.synchronizedSet(Collections.newSetFromMap(new IdentityHashMap<>()));
  /** A later post-processor, such as one that logs statements, may wrap these beans again. */
  private final Set<String> managedNames = ConcurrentHashMap.newKeySet();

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

    // A transaction keeps one connection of each wrapped data source, so all its writes would reach the first target.
    if (isOrWraps(pool, BAOMIDOU_ROUTER)) {
      throw Errors.BAD_OPTIONS.with("the data source '" + name + "' of dynamic-datasource routes to several databases, "
          + "and a transaction would ignore @DS", "declare a DataSource bean for each database, and enlist those; or "
          + "list this one in vow.exempt");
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
      return wrap(pool, name, vow.get().localResource(name, pool));
    }

    if (isOrWraps(pool, AbstractRoutingDataSource.class.getName())) {
      throw Errors.BAD_OPTIONS.with("cannot enlist the routing data source '" + name + "': a resource is one database",
          "make its targets beans, and enlist those");
    }
    LOG.info("enlisted the data source '{}' as the resource '{}'", name, resource);
    return wrap(pool, name, vow.get().enlist(resource, pool, properties.schemas().get(resource)));
  }

  @Override
  public void afterSingletonsInstantiated() {
    Set<String> known = beans.getBeansOfType(DataSource.class).keySet();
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

  /** Returns a proxy with the type of the pool, which the application and Spring Boot may depend on. */
  private Object wrap(DataSource pool, String name, DataSource resource) {
    var factory = new ProxyFactory(pool);
    factory.setProxyTargetClass(!Modifier.isFinal(ClassUtils.getUserClass(pool).getModifiers()));

    factory.addAdvice((MethodInterceptor) invocation -> {
      if (!invocation.getMethod().getName().equals("getConnection")) {
        return invocation.proceed();
      }
      if (vow.get().current().isEmpty()) {
        guard.check("the data source '" + name + "'");
      }

      Object[] login = invocation.getArguments();
      return login.length == 0 ? resource.getConnection()
                               : resource.getConnection((String) login[0], (String) login[1]);
    });

    Object proxy = factory.getProxy(beans.getBeanClassLoader());
    managed.add(proxy);
    managedNames.add(name);
    return proxy;
  }
}
