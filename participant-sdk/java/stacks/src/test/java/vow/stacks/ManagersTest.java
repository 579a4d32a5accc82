package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import jakarta.jms.ConnectionFactory;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.jms.connection.JmsTransactionManager;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import vow.spring.VowTransactionManager;

/** Vow's manager takes the place of the one that Spring Boot would configure, and of no other. */
class ManagersTest extends StackTest {
  static class Methods {
    @Transactional
    public void plain(Runnable body) {
      body.run();
    }
  }

  static class ForJms {
    @Bean
    PlatformTransactionManager jmsManager(ConnectionFactory broker) {
      return new JmsTransactionManager(broker);
    }
  }

  static class PrimaryForJms {
    @Bean
    @Primary
    PlatformTransactionManager jmsManager(ConnectionFactory broker) {
      return new JmsTransactionManager(broker);
    }
  }

  static class PrimaryForVow {
    @Bean
    @Primary
    PlatformTransactionManager defaultManager(VowTransactionManager vow) {
      return vow;
    }
  }

  static class Commits implements TransactionExecutionListener {
    final List<String> names = new ArrayList<>();

    @Override
    public void afterCommit(TransactionExecution transaction, Throwable failure) {
      names.add(transaction.getTransactionName());
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void listenersAndPropertiesApply(boolean hasVow) {
    try (var context = application(Methods.class, Commits.class).run("--vow.enabled=" + hasVow,
        "--spring.transaction.default-timeout=1m", "--spring.transaction.rollback-on-commit-failure=true")) {
      context.getBean(Methods.class).plain(() -> { });
      assertThat(context.getBean(Commits.class).names).containsExactly(Methods.class.getName() + ".plain");

      var manager = context.getBean(AbstractPlatformTransactionManager.class);
      assertThat(manager.getDefaultTimeout()).isEqualTo(60);
      assertThat(manager.isRollbackOnCommitFailure()).isTrue();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void ownManagerStaysTheDefaultIfVowHasNoDataSource(boolean hasVow) {
    try (var context =
        application(Methods.class, ForJms.class).run("--vow.enabled=" + hasVow, "--vow.exempt=dataSource")) {
      assertSendRollsBack(context);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void primaryManagerStaysTheDefault(boolean hasVow) {
    try (var context = application(Methods.class, PrimaryForJms.class).run("--vow.enabled=" + hasVow)) {
      assertSendRollsBack(context);
    }
  }

  @Test
  void applicationWithADataSourceAndAnotherManagerMustChoose() {
    assertThatThrownBy(() -> application(ForJms.class).run().close())
        .hasMessageContainingAll("VOW-5004", "jmsManager", "@Primary");

    try (var context = application(Methods.class, ForJms.class, PrimaryForVow.class).run()) {
      failAfter(context, () -> insert(context.getBean(DataSource.class), "reverted"));
      assertThat(committed(ORDERS)).isEmpty();
    }
  }

  private static void assertSendRollsBack(ApplicationContext context) {
    var jms = context.getBean(JmsTemplate.class);
    failAfter(context, () -> jms.convertAndSend("orders", "reverted"));
    jms.convertAndSend("orders", "kept");
    assertThat(jms.receiveAndConvert("orders")).isEqualTo("kept");
  }

  private static void failAfter(ApplicationContext context, Runnable work) {
    assertThatThrownBy(() -> context.getBean(Methods.class).plain(() -> {
      work.run();
      throw new IllegalStateException("declined");
    })).hasMessage("declined");
  }
}
