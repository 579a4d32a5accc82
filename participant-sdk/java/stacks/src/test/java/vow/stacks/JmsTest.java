package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;

import jakarta.jms.ConnectionFactory;
import jakarta.jms.JMSException;
import jakarta.jms.TextMessage;
import javax.sql.DataSource;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.annotation.Bean;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.config.DefaultJmsListenerContainerFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Listeners of an embedded ActiveMQ broker. Each test expects the same result with and without the starter. */
class JmsTest extends StackTest {
  static class Listeners {
    private final DataSource orders;

    Listeners(DataSource orders) {
      this.orders = orders;
    }

    @Bean
    static DefaultJmsListenerContainerFactory withManager(
        ConnectionFactory broker, PlatformTransactionManager manager) {
      var factory = new DefaultJmsListenerContainerFactory();
      factory.setConnectionFactory(broker);
      factory.setTransactionManager(manager);
      return factory;
    }

    @Transactional
    @JmsListener(destination = "default")
    @JmsListener(destination = "with-manager", containerFactory = "withManager")
    public void failOnce(TextMessage message) throws JMSException {
      insert(orders, message.getJMSRedelivered() ? "redelivered" : "first delivery");
      if (!message.getJMSRedelivered()) {
        throw new IllegalStateException("declined");
      }
    }

    @JmsListener(destination = "plain")
    public void withoutTransaction(TextMessage message) {
      insert(orders, "in transaction: " + TransactionSynchronizationManager.isActualTransactionActive());
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void failedListenerReceivesItsMessageAgain(boolean hasVow) {
    assertResult(hasVow, "default", "redelivered");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void failedListenerOfAContainerWithTheManagerReceivesItsMessageAgain(boolean hasVow) {
    assertResult(hasVow, "with-manager", "redelivered");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void listenerWithoutAnAnnotationHasNoTransaction(boolean hasVow) {
    assertResult(hasVow, "plain", "in transaction: false");
  }

  private static void assertResult(boolean hasVow, String queue, String row) {
    try (var context = application(Listeners.class).run("--vow.enabled=" + hasVow)) {
      context.getBean(JmsTemplate.class).convertAndSend(queue, "order");
      eventually(() -> assertThat(committed(ORDERS)).containsExactly(row));
    }
  }
}
