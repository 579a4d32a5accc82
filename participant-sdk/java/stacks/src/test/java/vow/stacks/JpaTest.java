package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.support.MergedBeanDefinitionPostProcessor;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.SharedEntityManagerCreator;

/** A factory of entity managers that is not connected to the transaction's manager would drop its changes. */
class JpaTest extends StackTest {
  private static final String WITH_JPA = "--spring.autoconfigure.exclude=";

  @Entity(name = "item")
  static class Item {
    @Id String name;
    int quantity;
  }

  /** Hides Vow's wrapper, as libraries that log statements do. Spring runs a post-processor of this type last. */
  static class Decorator implements MergedBeanDefinitionPostProcessor {
    @Override
    public void postProcessMergedBeanDefinition(RootBeanDefinition definition, Class<?> type, String name) {}

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      if (!(bean instanceof DataSource)) {
        return bean;
      }

      var decorator = new ProxyFactory();
      decorator.addInterface(DataSource.class);
      decorator.setTarget(bean);
      return decorator.getProxy();
    }
  }

  static class OwnManager {
    @Bean
    JpaTransactionManager transactionManager(EntityManagerFactory factory) {
      return new JpaTransactionManager(factory);
    }
  }

  @Test
  void decoratedDataSourceTakesPart() {
    try (var context = application(Decorator.class).run(WITH_JPA)) {
      assertOnlyTheCommitRemains(context);
    }
  }

  @Test
  void exemptDataSourceNeedsAManagerOfItsOwn() {
    assertThatThrownBy(() -> application().run(WITH_JPA, "--vow.exempt=dataSource").close())
        .hasMessageContainingAll("VOW-5004", "JpaTransactionManager");

    try (var context = application(OwnManager.class).run(WITH_JPA, "--vow.exempt=dataSource")) {
      assertOnlyTheCommitRemains(context);
    }
  }

  private static void assertOnlyTheCommitRemains(ApplicationContext context) {
    EntityManager entities =
        SharedEntityManagerCreator.createSharedEntityManager(context.getBean(EntityManagerFactory.class));

    locally(context, () -> entities.persist(item("kept")));
    assertThatThrownBy(() -> locally(context, () -> {
      entities.persist(item("reverted"));
      entities.flush();
      throw new IllegalStateException("declined");
    })).hasMessage("declined");

    assertThat(committed(ORDERS)).containsExactly("kept");
  }

  private static Item item(String name) {
    var item = new Item();
    item.name = name;
    return item;
  }
}
