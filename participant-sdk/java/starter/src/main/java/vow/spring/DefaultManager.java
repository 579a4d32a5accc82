package vow.spring;

import java.util.List;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.AnnotatedBeanDefinition;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.transaction.TransactionManager;
import vow.internal.Errors;

/**
 * Selects the manager of a {@code @Transactional} that names none. Vow's manager replaces those for JDBC and JPA. It
 * must not displace one for another system, such as MongoDB or a broker, whose writes would then commit one by one.
 *
 * @hidden
 */
public final class DefaultManager implements BeanFactoryPostProcessor {
  /** Spring Data and other libraries look the manager up by this name. */
  public static final String NAME = "transactionManager";
  private static final String OWN = "vowTransactionManager";

  private final VowProperties properties;

  DefaultManager(VowProperties properties) {
    this.properties = properties;
  }

  /** {@return whether the bean comes from Spring Boot, and not from the application} */
  public static boolean isAutoConfigured(ConfigurableListableBeanFactory beans, String name) {
    return beans.containsBeanDefinition(name) && beans.getBeanDefinition(name) instanceof AnnotatedBeanDefinition bean
        && bean.getMetadata().getClassName().startsWith("org.springframework.boot.");
  }

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    boolean hasDataSource =
        Stream.concat(properties.resources().keySet().stream(), namesOf(beans, DataSource.class))
            .anyMatch(name -> !properties.exempt().contains(name));
    String selected = select(beans, hasDataSource);
    beans.getBeanDefinition(OWN).setPrimary(false);
    beans.getBeanDefinition(selected).setPrimary(true);

    // The repositories of a wrapped data source need Vow's manager, whichever is the default.
    String forRepositories = hasDataSource ? OWN : selected;
    if (!beans.containsBean(NAME)) {
      beans.registerAlias(forRepositories, NAME);
    } else if (forRepositories.equals(OWN)) {
      throw Errors.BAD_OPTIONS.with("the bean '" + NAME + "' competes with Vow's transaction manager",
          "remove it; if it manages an exempt data source or another system, rename it, and name it in @Transactional");
    }
  }

  private String select(ConfigurableListableBeanFactory beans, boolean hasDataSource) {
    List<String> others = namesOf(beans, TransactionManager.class)
        .filter(name -> !name.equals(OWN) && beans.containsBeanDefinition(name))
        .toList();
    for (String name : others) {
      if (beans.getBeanDefinition(name).isPrimary()) {
        return name;
      }
    }

    // Without Vow, Spring has a default only if there is exactly one manager.
    if (others.size() != 1) {
      return OWN;
    }
    String other = others.get(0);
    if (!hasDataSource) {
      return other;
    }

    // The application may have relied on its manager, or may have removed a second one in favour of Vow's.
    if (!isAutoConfigured(beans, other) && properties.exempt().isEmpty()) {
      throw Errors.BAD_OPTIONS.with("the transaction manager '" + other + "' competes with Vow's for @Transactional",
          "remove it if it manages a data source; otherwise mark it @Primary to keep it as the default, or declare a "
              + "@Primary bean that returns the VowTransactionManager");
    }
    return OWN;
  }

  private static Stream<String> namesOf(ConfigurableListableBeanFactory beans, Class<?> type) {
    return Stream.of(beans.getBeanNamesForType(type, true, false));
  }
}
