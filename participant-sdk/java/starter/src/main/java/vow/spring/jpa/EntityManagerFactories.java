package vow.spring.jpa;

import jakarta.persistence.EntityManagerFactory;
import jakarta.transaction.TransactionManager;
import jakarta.transaction.UserTransaction;
import org.hibernate.engine.transaction.jta.platform.internal.AbstractJtaPlatform;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.orm.jpa.EntityManagerFactoryUtils;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import vow.JtaManager;
import vow.Transaction;
import vow.Vow;
import vow.internal.Errors;
import vow.spring.DataSources;
import vow.spring.DefaultManager;
import vow.spring.VowTransactionManager;

/**
 * Switches each factory on a wrapped data source to JTA, including those that the application has defined. A
 * resource-local one would never flush, and would lose its changes without an error.
 */
record EntityManagerFactories(ConfigurableListableBeanFactory beans, DataSources dataSources)
    implements BeanPostProcessor, SmartInitializingSingleton {
  private static final String PLATFORM = "hibernate.transaction.jta.platform";

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (!(bean instanceof LocalContainerEntityManagerFactoryBean factory)) {
      return bean;
    }

    if (dataSources.isManaged(factory.getDataSource())) {
      dataSources.rejectOrm(factory.getDataSource());
      factory.setJtaDataSource(factory.getDataSource());
      factory.getJpaPropertyMap().put(PLATFORM, new Platform(beans.getBean(Vow.class).jta()));

      VowTransactionManager manager = beans.getBean(VowTransactionManager.class);
      manager.onBegin(transaction -> join(factory.getObject(), transaction));
      manager.observeTries(() -> new StaleEntities(factory.getObject()));
    } else if (DefaultManager.isAutoConfigured(beans, name)
        && beans.isTypeMatch(DefaultManager.NAME, VowTransactionManager.class)) {
      throw Errors.BAD_OPTIONS.with("Spring Boot's JPA uses an exempt data source, which Vow's manager does not flush",
          "remove the data source from vow.exempt, or declare its EntityManagerFactory and JpaTransactionManager");
    }
    return bean;
  }

  @Override
  public void afterSingletonsInstantiated() {
    beans.getBeansOfType(JpaTransactionManager.class)
        .forEach((name, manager) -> dataSources.rejectManager(name, manager.getDataSource()));
  }

  /**
   * A session that Open Session in View has opened must join, or the changes to its entities would be lost. In a called
   * service, that interceptor runs inside the transaction; it leaves a session open only if it finds one.
   */
  private static void join(EntityManagerFactory factory, Transaction transaction) {
    if (factory != null && (transaction.isJoined() || TransactionSynchronizationManager.hasResource(factory))) {
      EntityManagerFactoryUtils.getTransactionalEntityManager(factory);
    }
  }

  private static final class Platform extends AbstractJtaPlatform {
    private final transient JtaManager jta;

    Platform(JtaManager jta) {
      this.jta = jta;
    }

    @Override
    protected TransactionManager locateTransactionManager() {
      return jta;
    }

    @Override
    protected UserTransaction locateUserTransaction() {
      return jta;
    }
  }
}
