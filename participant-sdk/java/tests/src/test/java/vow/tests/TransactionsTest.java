package vow.tests;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.junit.jupiter.api.Assertions.assertTimeout;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfEnvironmentVariable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.dao.QueryTimeoutException;
import org.springframework.http.ProblemDetail;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import vow.Transaction;
import vow.TransactionOptions;
import vow.Work;

/** Spring's own features and ordinary mistakes, in an initiator and in a called service. */
class TransactionsTest extends ShopTest {
  enum Role { INITIATOR, SERVICE }

  @Autowired ApplicationEventPublisher events;
  @Autowired PlatformTransactionManager manager;

  @ParameterizedTest
  @EnumSource
  void requiresNewIsIndependent(Role role) {
    rollBack(as(role, () -> {
      items.save(new Item("outer"));
      methods.independent(() -> items.save(new Item("audit")));
      vow.withoutTransaction(() -> jdbc.update("insert into item values ('outside', 0)"));
      insert("later");
    }));

    assertThat(committed()).containsExactly("audit", "outside");
  }

  @ParameterizedTest
  @EnumSource
  void checkedExceptionRollsBack(Role role) {
    assertFails(role == Role.INITIATOR ? "checked" : "VOW-5020", as(role, () -> methods.plain(() -> {
      insert("own");
      throw new IOException("checked");
    })));
  }

  @ParameterizedTest
  @EnumSource
  void failingFlushPreventsTheCommit(Role role) {
    assertFails(role == Role.INITIATOR ? "could not execute statement" : "VOW-5020", as(role, () -> {
      insert("taken");
      insertStock("stock");
      entities.persist(new Item("taken"));
    }));
  }

  @ParameterizedTest
  @EnumSource
  void swallowedErrorHasTheEffectThatTheDatabaseGivesIt(Role role) throws Exception {
    Work.Action<Exception> work = as(role, () -> {
      insert("own");
      swallow(() -> insert("own"));
    });

    if (Servers.IS_POSTGRES) {
      assertFails("duplicate key", work);
    } else {
      methods.distributed(work);
      assertThat(committed()).containsExactly("own");
    }
  }

  @ParameterizedTest
  @EnumSource
  void applicationCannotEndTheBranch(Role role) {
    List<Consumer<Connection>> attempts = List.of(
        connection -> swallow(connection::commit),
        connection -> swallow(connection::rollback),
        connection -> swallow(() -> connection.setAutoCommit(true)),
        connection -> swallow(() -> connection.createStatement().getConnection().commit()),
        connection -> swallow(() -> connection.createStatement().execute("/* done */ COMMIT")),
        connection -> swallow(() -> connection.prepareStatement("select 1; commit")),
        connection -> swallow(() -> connection.prepareStatement(
            Servers.IS_POSTGRES ? "select pg_advisory_lock(1)" : "select get_lock('a', 1)")));

    for (Consumer<Connection> attempt : attempts) {
      assertFails("VOW-5004", as(role, () -> {
        insert("own");
        attempt.accept(dataSource.getConnection());
      }));
    }
  }

  @Test
  void keywordsInLiteralsAreAllowed() throws Exception {
    methods.distributed(() -> jdbc.update("insert into item values ('; commit get_lock(', 0) -- ; rollback"));
    assertThat(committed()).hasSize(1);
  }

  @ParameterizedTest
  @EnumSource
  void callbacksRunOnlyAfterTheCommit(Role role) throws Exception {
    List<List<String>> seen = new CopyOnWriteArrayList<>();
    Runnable callback = () -> seen.add(jdbc.queryForList("select name from item", String.class));
    Work.Action<Exception> work = as(role, () -> methods.plain(() -> {
      insert("own");
      events.publishEvent(callback);
      vow.current().orElseThrow().afterCommit(callback);
    }));

    rollBack(work);
    methods.distributed(() -> {
      work.run();
      assertThat(seen).isEmpty();
    });

    eventually(() -> assertThat(seen).containsExactly(List.of("own"), List.of("own")));
  }

  @ParameterizedTest
  @EnumSource
  void listenerLearnsThatTheCommitIsVisible(Role role) throws Exception {
    List<Boolean> seen = new CopyOnWriteArrayList<>();
    methods.distributed(as(role, () -> {
      insert("own");
      insertStock("stock");

      Transaction transaction = vow.current().orElseThrow();
      Runnable listener = () -> seen.add(transaction.isVisible());
      listener.run();
      events.publishEvent(listener);
    }));

    eventually(() -> assertThat(seen).containsExactly(false, true));
  }

  /** A scan takes branches that are 3 s old, and recurs within 7.5 s. */
  @ParameterizedTest
  @EnumSource
  @DisabledIfEnvironmentVariable(named = "VOW_QUICK", matches = ".*")
  void preparedBranchSurvivesTheSlowPrepareOfAnother(Role role) throws Exception {
    var options = TransactionOptions.named("slow").withTimeout(Duration.ofSeconds(30));
    withDeferredTrigger("perform pg_sleep(12)", () -> vow.run(options, () -> {
      as(role, this::insertIntoBoth).run();
      return null;
    }));

    assertThat(committed()).containsExactly("own");
    assertThat(committedStock()).containsExactly("stock");
  }

  @Test
  void earlyVoteIsRolledBackAfterAnotherPrepareHasFailed() throws Exception {
    withDeferredTrigger("perform pg_sleep(1.5); raise 'too late'", () -> {
      assertFails("too late", this::insertIntoBoth);
      assertThat(ORDERS.queryForList("select gid from pg_prepared_xacts")).isEmpty();
    });
  }

  @Test
  void callOfAnAsyncTaskJoins() throws Exception {
    Work.Action<Exception> callFromTask = () -> {
      var done = new CompletableFuture<Throwable>();
      methods.later(() -> done.complete(catchThrowable(() -> call(() -> insertStock("call")))));
      assertThat(done.get(20, SECONDS)).isNull();
    };

    rollBack(callFromTask);
    assertThat(committedStock()).isEmpty();

    methods.distributed(callFromTask);
    assertThat(committedStock()).containsExactly("call");
  }

  @ParameterizedTest
  @EnumSource
  void asyncWorkFailsInsteadOfCommittingAlone(Role role) {
    assertFails("VOW-5065", as(role, () -> {
      insert("own");
      var done = new CompletableFuture<Void>();
      methods.later(() -> {
        catchThrowable(() -> insert("statement"));
        catchThrowable(() -> items.save(new Item("repository")));
        done.complete(null);
      });
      done.get(20, SECONDS);
    }));
  }

  @Test
  void asyncWorkMayBeIndependent() {
    rollBack(() -> methods.later(() -> vow.withoutTransaction(() -> items.save(new Item("audit")))));
    eventually(() -> assertThat(committed()).containsExactly("audit"));
  }

  @Test
  void connectionBelongsToOneTransactionAndThread() throws Exception {
    try (Connection earlier = dataSource.getConnection()) {
      assertFails("VOW-5068", () -> swallow(() -> insertThrough(earlier)));
    }

    List<Connection> kept = new ArrayList<>();
    assertFails("VOW-5065", () -> {
      kept.add(dataSource.getConnection());
      swallow(() -> CompletableFuture.runAsync(() -> insertThrough(kept.get(0))).join());
    });
    assertThatThrownBy(kept.get(0)::createStatement).hasMessageContaining("VOW-5005");
  }

  @Test
  void selfInvocationFails() {
    List<Work.Action<Exception>> uses =
        List.of(() -> insert("statement"), () -> items.save(new Item("repository")), () -> call(() -> insert("call")));

    for (Work.Action<Exception> use : uses) {
      assertThatThrownBy(() -> methods.selfInvoking(use)).hasMessageContainingAll("VOW-5004", "Methods.distributed");
    }
    assertThat(committed()).isEmpty();
  }

  @Test
  void resultThatReportsAFailureDoesNotCommit() throws Exception {
    Object response = methods.returning(() -> {
      insert("declined");
      return ResponseEntity.status(402).build();
    });
    methods.returning(() -> {
      insert("problem");
      return ProblemDetail.forStatus(402);
    });
    methods.returning(() -> {
      insert("future");
      return CompletableFuture.failedFuture(new Declined());
    });
    swallow(() -> call(() -> methods.distributed(() -> {
      insert("status");
      ((ServletRequestAttributes) RequestContextHolder.currentRequestAttributes()).getResponse().setStatus(402);
    })));
    assertThatThrownBy(() -> methods.returning(() -> {
      insert("unfinished");
      return new CompletableFuture<>();
    })).hasMessageContaining("VOW-5004");

    assertThat(response).isEqualTo(ResponseEntity.status(402).build());
    assertThat(committed()).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void isolationLevelOfAnInnerMethodAppliesOrFails(Role role) throws Exception {
    assertFails("VOW-5068", as(role, () -> {
      insert("first");
      methods.serializable(() -> insert("second"));
    }));

    // A serializable read on MySQL locks the row.
    ORDERS.update("insert into item values ('lamp', 0)");
    methods.distributed(as(role, () -> methods.serializable(() -> {
      jdbc.queryForList("select * from item");
      if (Servers.IS_POSTGRES) {
        assertThat(jdbc.queryForObject("show transaction_isolation", String.class)).isEqualTo("serializable");
      } else {
        swallow(() -> ORDERS.queryForList("select * from item for update nowait"));
      }
    })));
  }

  @Test
  void savepointCannotRevertACallOrAnEntity() {
    for (Work.Action<Exception> work : List.<Work.Action<Exception>>of(
        () -> call(() -> insert("service")), () -> entities.persist(new Item("entity")))) {
      assertFails("a savepoint cannot revert", () -> swallow(() -> methods.nested(() -> {
        work.run();
        throw new Declined();
      })));
    }
  }

  @ParameterizedTest
  @EnumSource
  void swallowedLockTimeoutIsRetried(Role role) throws Exception {
    ORDERS.update("insert into item values ('lamp', 0)");
    var attempts = new AtomicInteger();

    try (Connection rival = ORDERS.getDataSource().getConnection()) {
      rival.setAutoCommit(false);
      rival.createStatement().executeUpdate("update item set quantity = 10");

      methods.repeatable(as(role, () -> {
        insertStock("once");
        if (attempts.incrementAndGet() == 1) {
          swallow(() -> jdbc.update("update item set quantity = quantity + 1"));
          rival.commit();
        } else {
          jdbc.update("update item set quantity = quantity + 1");
        }
      }));
    }

    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(11);
    assertThat(committedStock()).containsExactly("once");
  }

  @ParameterizedTest
  @EnumSource
  void transientErrorInANestedTransactionIsRetried(Role role) throws Exception {
    assumeTrue(Servers.IS_POSTGRES);
    var attempts = new AtomicInteger();

    methods.repeatable(as(role, () -> methods.nested(() -> {
      insert("once");
      if (attempts.incrementAndGet() == 1) {
        jdbc.execute("DO $$ BEGIN RAISE serialization_failure; END $$");
      }
    })));
    assertThat(committed()).containsExactly("once");
  }

  @Test
  void deadlineReleasesTheLocksOfAStuckThread() {
    assertThatThrownBy(() -> methods.brief(() -> {
      insert("lamp");
      ORDERS.update("insert into item values ('lamp', 1)"); // waits for the lock
    })).hasMessageContaining("VOW-5006");

    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(1);
  }

  @Test
  void deadlineCancelsARunningStatement() {
    Work.Action<Exception> slow = () -> {
      insert("lamp");
      jdbc.queryForList(Servers.IS_POSTGRES ? "select pg_sleep(60)" : "select 1 from item where sleep(60)");
    };

    assertTimeout(Duration.ofSeconds(30), () -> {
      assertThatThrownBy(() -> methods.brief(slow)).hasMessageContaining("VOW-5006");
      assertThatThrownBy(() -> methods.plainAndBrief(slow)).isInstanceOf(QueryTimeoutException.class);
      ORDERS.update("insert into item values ('lamp', 1)");
    });
  }

  @Test
  void connectionWithACancelledStatementIsNotReused() {
    String session = Servers.IS_POSTGRES ? "select pg_backend_pid()" : "select connection_id()";
    var cancelled = new AtomicInteger();

    // On MySQL, this statement succeeds when it is cancelled.
    swallow(() -> methods.plainAndBrief(() -> {
      insert("lamp");
      cancelled.set(jdbc.queryForObject(session, Integer.class));
      jdbc.queryForList(Servers.IS_POSTGRES ? "select pg_sleep(60)" : "select sleep(60)");
    }));

    assertThat(committed()).isEmpty();
    assertThat(jdbc.queryForObject(session, Integer.class)).isNotEqualTo(cancelled.get());
  }

  @Test
  void eachAttemptOfSpringRetryHasItsOwnTransaction() throws Exception {
    var attempts = new AtomicInteger();
    methods.retried(() -> {
      insert("attempt " + attempts.incrementAndGet());
      if (attempts.get() == 1) {
        throw new Declined();
      }
    });

    assertThat(committed()).containsExactly("attempt 2");
  }

  @Test
  void readOnlyCallerIsRejected() {
    assertThatThrownBy(() -> methods.readOnly(() -> methods.distributed(() -> items.save(new Item("dropped")))))
        .hasMessageContaining("in a read-only transaction");
  }

  @ParameterizedTest
  @EnumSource
  void innerTransactionThatIsLeftOpenPreventsTheCommit(Role role) {
    assertFails("has not ended", as(role, () -> {
      insert("outer");
      manager.getTransaction(new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_REQUIRES_NEW));
      insert("inner");
    }));
  }

  @Test
  void virtualThreadsCommitEvenIfInterrupted() {
    assumeTrue(Runtime.version().feature() >= 21);
    var executor = new SimpleAsyncTaskExecutor();
    executor.setVirtualThreads(true);

    IntStream.range(0, 8).mapToObj(number -> executor.submitCompletable(() -> {
      methods.distributed(() -> {
        call(() -> insert("service " + number));
        Thread.currentThread().interrupt();
      });
      return Thread.interrupted();
    })).toList().forEach(result -> assertThat(result.join()).isTrue());

    assertThat(committed()).hasSize(8);
  }

  @Test
  void poolKeepsItsConnectionsAndSettingsAndTheSdkBecomesIdle() throws Exception {
    String settings = Servers.IS_POSTGRES
        ? "select current_setting('lock_timeout') || current_setting('transaction_isolation')"
        : "select concat(@@autocommit, @@innodb_lock_wait_timeout, @@lock_wait_timeout, @@transaction_isolation)";

    int transactions = Integer.getInteger("transactions", 100);
    for (int number = 0; number < transactions; number++) {
      String name = "item " + number;
      int kind = number % 4;
      Work.Action<Exception> work = () -> methods.serializable(() -> {
        insert(name);
        insertStock(name);
        switch (kind) {
          case 1 -> insert(name);
          case 2 -> throw new Declined();
          case 3 -> dataSource.getConnection().commit();
          default -> { }
        }
      });

      if (kind == 0) {
        methods.distributed(work);
      } else {
        swallow(() -> methods.distributed(work));
      }
    }
    assertThat(committed()).hasSize(transactions / 4).isEqualTo(committedStock());

    List<Connection> all = new ArrayList<>();
    while (all.size() < dataSource.getMaximumPoolSize()) {
      all.add(dataSource.getConnection());
    }

    Set<String> found = new HashSet<>();
    for (Connection connection : all) {
      found.add(templateOf(connection).queryForObject(settings, String.class) + connection.getAutoCommit());
      connection.close();
    }
    assertThat(found).containsExactly(ORDERS.queryForObject(settings, String.class) + true);

    eventually(
        () -> assertThat(Thread.getAllStackTraces().keySet()).noneMatch(thread -> thread.getName().startsWith("vow-")));
  }

  private Work.Action<Exception> as(Role role, Work.Action<Exception> work) {
    return role == Role.INITIATOR ? work : () -> call(work);
  }

  private void insertIntoBoth() {
    insert("own");
    insertStock("stock");
  }

  /** Runs the test with a trigger that executes these statements when a branch on the stock prepares. */
  private static void withDeferredTrigger(String statements, Work.Action<Exception> test) throws Exception {
    assumeTrue(Servers.IS_POSTGRES);
    STOCK.execute("create function slow() returns trigger language plpgsql as $$ begin " + statements
        + "; return null; end $$");
    STOCK.execute(
        "create constraint trigger slow after insert on item initially deferred for each row execute function slow()");
    try {
      test.run();
    } finally {
      STOCK.execute("drop function slow cascade");
    }
  }

  private static void insertThrough(Connection connection) {
    templateOf(connection).update("insert into item values ('escaped', 0)");
  }

  private static JdbcTemplate templateOf(Connection connection) {
    return new JdbcTemplate(new SingleConnectionDataSource(connection, true));
  }
}
