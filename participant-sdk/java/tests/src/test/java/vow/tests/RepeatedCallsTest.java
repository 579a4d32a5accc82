package vow.tests;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.mysql.cj.jdbc.JdbcConnection;
import java.net.URI;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.http.HttpStatus;
import org.springframework.web.server.ResponseStatusException;
import vow.Call;
import vow.Transaction;
import vow.VowException;
import vow.Work;

/** Calls that use a database again, with an ORM, a pool and threads. */
class RepeatedCallsTest extends ShopTest {
  private static final URI SERVICE = URI.create("http://127.0.0.1/service");

  @Autowired Shop.Client feign;
  @Autowired ApplicationEventPublisher events;

  @Test
  void secondCallChangesTheEntityOfTheFirstOnOneConnection() throws Exception {
    Work.Action<Exception> createThenUpdate = () -> {
      call(() -> items.save(new Item("lamp")));
      call(() -> items.findById("lamp").orElseThrow().quantity = 2);
    };
    assertFails("VOW-5060", createThenUpdate);

    URI reverted = uri(() -> {
      items.findById("lamp").orElseThrow().quantity = 9;
      entities.flush();
      throw new ResponseStatusException(HttpStatus.CONFLICT);
    });
    methods.shared(() -> {
      createThenUpdate.run();
      swallow(() -> vow.current().orElseThrow().expecting(List.of(409), () -> post(reverted)));
      call(() -> methods.plain(() -> items.findById("lamp").orElseThrow().quantity++));

      assertThat(dataSource.getHikariPoolMXBean().getActiveConnections()).isOne();
      assertThat(committed()).isEmpty();
    });
    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(3);
  }

  @Test
  void connectionOfAnEarlierCallCannotReachTheSharedBranch() throws Exception {
    List<Statement> kept = new ArrayList<>();
    methods.shared(() -> {
      call(() -> {
        insert("first");
        kept.add(dataSource.getConnection().createStatement());
      });
      assertThatThrownBy(() -> kept.get(0).execute("delete from item")).hasMessageContaining("VOW-5005");
    });
    assertThat(committed()).containsExactly("first");
  }

  @Test
  void sharedBranchDoesNotWaitLongForItsPool() throws Exception {
    List<Connection> all = new ArrayList<>();
    while (all.size() < dataSource.getMaximumPoolSize()) {
      all.add(dataSource.getConnection());
    }

    try {
      assertThatThrownBy(() -> methods.shared(() -> call(() -> insert("waiting"))))
          .hasMessageContaining("no free connection for 2 s")
          .matches(error -> ((VowException) error).isRetryable());
    } finally {
      for (Connection connection : all) {
        connection.close();
      }
    }
  }

  @Test
  void callbackCannotMissAChangeThatJpaStillHolds() throws Exception {
    URI counting = uri(() -> items.count());

    // Feign's circuit breaker completes the call on another thread, which cannot flush.
    for (Runnable callback : List.<Runnable>of(() -> post(counting), () -> feign.post(counting))) {
      assertFails("VOW-5060", () -> {
        entities.persist(new Item("unseen"));
        callback.run();
      });

      methods.distributed(() -> {
        items.count();
        callback.run();
        entities.persist(new Item("later"));
      });
      assertThat(ORDERS.update("delete from item")).isOne();
    }
  }

  @Test
  void concurrentCallsCannotReadAndWriteOneResource() throws Exception {
    for (List<String> uses : List.of(List.of("r", "w"), List.of("w", "r"))) {
      assertFails("VOW-5060", () -> {
        Call first = vow.current().orElseThrow().call(SERVICE);
        Call second = vow.current().orElseThrow().call(SERVICE);
        respond(first, uses.get(0));
        swallow(() -> respond(second, uses.get(1)));
      });
    }

    methods.distributed(() -> {
      respond(vow.current().orElseThrow().call(SERVICE), "r");
      respond(vow.current().orElseThrow().call(SERVICE), "w");
    });
  }

  @Test
  void sharedCallWaitsForThePreviousOneAndNamesItsBranch() throws Exception {
    methods.shared(() -> {
      Transaction transaction = vow.current().orElseThrow();
      Call first = transaction.call(SERVICE);

      var second = new FutureTask<>(() -> transaction.call(SERVICE));
      var thread = new Thread(second);
      thread.start();
      eventually(() -> assertThat(thread.getState()).isEqualTo(Thread.State.TIMED_WAITING));
      respond(first, "s:holder");

      assertThat(second.get(20, SECONDS).headers()).containsEntry(Call.RESOURCES_HEADER, "1,prices=s:holder");
      respond(second.get(), "s:holder");
    });
  }

  @Test
  void savepointOfJdbcCannotRevertACall() throws Exception {
    assertFails("a savepoint cannot revert a call", () -> {
      Savepoint savepoint = dataSource.getConnection().setSavepoint();
      call(() -> insertStock("service"));
      dataSource.getConnection().rollback(savepoint);
    });

    methods.distributed(() -> {
      call(() -> insertStock("service"));
      dataSource.getConnection().rollback(dataSource.getConnection().setSavepoint());
    });
    assertThat(committedStock()).containsExactly("service");
  }

  @Test
  void readingCallsWithJpaMayRepeat() throws Exception {
    methods.distributed(() -> {
      for (int number = 0; number < 2; number++) {
        call(() -> methods.readOnly(items::findAll));
      }
      assertThat(dataSource.getHikariPoolMXBean().getActiveConnections()).isZero();
    });
  }

  @Test
  void listenerOfAReadingCallLearnsOfTheCommit() throws Exception {
    var committed = new CompletableFuture<Void>();
    Runnable event = () -> committed.complete(null);

    methods.distributed(() -> call(() -> methods.plain(() -> {
      items.count();
      events.publishEvent(event);
    })));
    committed.get(20, SECONDS);
  }

  @Test
  void writeThroughAnObjectOfTheDriverIsNotTakenForARead() throws Exception {
    assumeFalse(Servers.IS_POSTGRES, "PostgreSQL itself reports a write");
    ORDERS.update("insert into item values ('lamp', 0)");
    String increment = "update item set quantity = quantity + 1";

    List<Work.Action<Exception>> writes = List.of(
        () -> dataSource.getConnection().getMetaData().getConnection().createStatement().execute(increment),
        () -> dataSource.getConnection().createStatement().executeQuery("select 1").getStatement().execute(increment),
        () -> dataSource.getConnection().unwrap(JdbcConnection.class).createStatement().execute(increment),
        () -> {
          ResultSet rows = dataSource.getConnection()
              .createStatement(ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_UPDATABLE)
              .executeQuery("select name, quantity from item");
          rows.next();
          rows.updateInt(2, rows.getInt(2) + 1);
          rows.updateRow();
        });

    for (Work.Action<Exception> write : writes) {
      methods.distributed(() -> call(write));
    }
    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(writes.size());
  }

  private static void respond(Call call, String use) {
    call.complete(200, Map.of(Call.BRANCHES_HEADER, "1", Call.RESOURCES_HEADER, "1,prices=" + use)::get, null);
  }
}
