package vow.spring;

import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.handler.NoUnboundElementsBindHandler;
import org.springframework.boot.context.properties.source.UnboundElementsSourceFilter;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.context.annotation.Role;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.dao.support.PersistenceExceptionTranslator;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.BeanFactoryTransactionAttributeSourceAdvisor;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.function.SingletonSupplier;
import vow.FailurePredicate;
import vow.Vow;
import vow.VowBuilder;
import vow.internal.Errors;

/** Provides the client, replaces the transaction manager, and wraps the data sources. */
@AutoConfiguration(beforeName = {
  // Spring Boot 3
  "org.springframework.boot.autoconfigure.jdbc.DataSourceTransactionManagerAutoConfiguration",
  "org.springframework.boot.autoconfigure.orm.jpa.HibernateJpaAutoConfiguration",
  "org.springframework.boot.autoconfigure.transaction.TransactionAutoConfiguration",
  "org.springframework.boot.autoconfigure.transaction.jta.JtaAutoConfiguration",
  "org.springframework.boot.autoconfigure.jooq.JooqAutoConfiguration",
  // Spring Boot 4
  "org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration",
  "org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration",
  "org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration",
  "org.springframework.boot.transaction.jta.autoconfigure.JtaAutoConfiguration",
  "org.springframework.boot.jooq.autoconfigure.JooqAutoConfiguration"})
@ConditionalOnProperty(name = "vow.enabled", matchIfMissing = true)
public class VowAutoConfiguration {
  /** Applies spring.transaction.*, and the beans that customize or listen. Its package depends on the release. */
  private static final String CUSTOMIZERS = "platformTransactionManagerCustomizers";

  private VowTransactionManager manager;

  @Bean
  Vow vow(VowProperties properties, EscapeGuard guard, BeanFactory beans, Environment environment) {
    VowBuilder builder = Vow.builder()
        .timeout(properties.timeout())
        .coordinatorTimeout(properties.coordinatorTimeout())
        .outcomeTimeout(properties.outcomeTimeout())
        .leaseTtl(properties.leaseTtl())
        .xaForLocal(properties.xaForLocal())
        .hosts(properties.hosts())
        .sharedHosts(properties.sharedHosts())
        .separateHosts(properties.separateHosts())
        .seataHosts(properties.seataHosts())
        .share(properties.share())
        .failurePredicate(failurePredicate(beans))
        .tracer(new ObservationTracer(beans));

    Optional.ofNullable(properties.endpoints())
        .map(list -> String.join(",", list))
        .flatMap(VowAutoConfiguration::ifSet)
        .ifPresent(builder::endpoints);
    ifSet(properties.service())
        .or(() -> ifSet(environment.getProperty("spring.application.name")))
        .ifPresent(builder::service);
    ifSet(properties.instanceUrl()).ifPresent(builder::instanceUrl);
    ifSet(properties.token()).ifPresent(builder::token);
    ifSet(properties.caFile()).map(Path::of).ifPresent(builder::caFile);
    ifSet(properties.certFile()).map(Path::of).ifPresent(builder::certFile);
    ifSet(properties.keyFile()).map(Path::of).ifPresent(builder::keyFile);
    ifSet(properties.sslBundle()).ifPresent(name -> useSslBundle(builder, beans.getBean(SslBundles.class), name));
    Optional.ofNullable(properties.callHeader())
        .map(text -> VowProperties.Header.parse("vow.call-header", text))
        .ifPresent(header -> builder.callHeader(header.name(), header.value()));

    // No bean may see the client before it uses the manager.
    Vow vow = builder.build();
    manager =
        new VowTransactionManager(vow, properties, guard, beans.getBeanProvider(PersistenceExceptionTranslator.class));
    vow.integrate(manager);
    vow.stop(); // A callback may need beans that do not exist yet.
    return vow;
  }

  @Bean
  @Primary
  VowTransactionManager vowTransactionManager(Vow vow, BeanFactory beans) {
    if (beans.containsBean(CUSTOMIZERS)) {
      Object customizers = beans.getBean(CUSTOMIZERS);
      Method customize = ClassUtils.getMethod(customizers.getClass(), "customize", TransactionManager.class);
      ReflectionUtils.invokeMethod(customize, customizers, manager);
    }
    return manager;
  }

  @Bean
  VowLifecycle vowLifecycle(Vow vow) {
    return new VowLifecycle(vow);
  }

  @Bean
  static DefaultManager vowDefaultManager(Environment environment) {
    return new DefaultManager(vowProperties(environment));
  }

  @Bean
  static BeanFactoryPostProcessor vowRequirements() {
    return beans -> {
      if (String.valueOf(SpringBootVersion.getVersion()).matches("(2|3\\.[01])\\..*")) {
        throw Errors.BAD_OPTIONS.with("Vow needs Spring Boot 3.2 or later", "upgrade Spring Boot");
      }
      if (beans.containsBean("globalTransactionScanner")) {
        throw Errors.BAD_OPTIONS.with(
            "Seata's starter and Vow's would both wrap the data sources", "remove one of them from this service");
      }
    };
  }

  /** The post-processors need the properties before Spring Boot can bind them. A misspelled one fails the start. */
  @Bean
  @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
  static VowProperties vowProperties(Environment environment) {
    BindHandler strict = new NoUnboundElementsBindHandler(BindHandler.DEFAULT, new UnboundElementsSourceFilter());
    return Binder.get(environment).bindOrCreate("vow", Bindable.of(VowProperties.class), strict);
  }

  @Bean
  @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
  static EscapeGuard vowEscapeGuard() {
    return new EscapeGuard();
  }

  @Bean
  @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
  static DataSources vowDataSources(
      ConfigurableListableBeanFactory beans, ObjectProvider<Vow> vow, VowProperties properties, EscapeGuard guard) {
    return new DataSources(beans, lazily(vow), properties, guard);
  }

  @Bean
  static BeanPostProcessor vowExecutorGuards(ObjectProvider<Vow> vow, EscapeGuard guard) {
    return new ExecutorGuards(SingletonSupplier.of(() -> new VowTaskDecorator(vow.getObject(), guard)));
  }

  @Bean
  @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
  static Advisor vowTransactionalAdvisor(
      ObjectProvider<Vow> vow, EscapeGuard guard, Optional<BeanFactoryTransactionAttributeSourceAdvisor> transactional) {
    return new VowTransactionalAdvisor(
        lazily(vow), guard, transactional.map(Ordered::getOrder).orElse(Ordered.LOWEST_PRECEDENCE));
  }

  private static Supplier<Vow> lazily(ObjectProvider<Vow> vow) {
    return SingletonSupplier.of(vow::getObject);
  }

  /**
   * The beans may depend on a data source, and so on the client, which therefore finds them only at their first use.
   */
  private static FailurePredicate failurePredicate(BeanFactory beans) {
    Supplier<List<FailurePredicate>> predicates =
        SingletonSupplier.of(() -> beans.getBeanProvider(FailurePredicate.class).orderedStream().toList());
    return (status, headers, body) -> predicates.get().stream().anyMatch(one -> one.isFailure(status, headers, body));
  }

  private static void useSslBundle(VowBuilder builder, SslBundles bundles, String name) {
    bundles.getBundle(name); // An unknown name fails the start.
    builder.sslContext(() -> bundles.getBundle(name).createSslContext());
  }

  private static Optional<String> ifSet(String value) {
    return Optional.ofNullable(value).filter(text -> !text.isEmpty());
  }
}
