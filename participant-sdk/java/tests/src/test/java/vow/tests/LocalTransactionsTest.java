package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.DataIntegrityViolationException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.context.transaction.AfterTransaction;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.annotation.Transactional;
import vow.Work;

/** A plain {@code @Transactional} method behaves as it does without Vow, until it uses a second party. */
class LocalTransactionsTest extends ShopTest {
  @Test
  void keepsTheSettingsOfItsConnection() throws Exception {
    String query =
        Servers.IS_POSTGRES ? "show lock_timeout" : "select concat(@@innodb_lock_wait_timeout, @@autocommit)";
    methods.plain(
        () -> assertThat(jdbc.queryForObject(query, String.class)).isEqualTo(Servers.IS_POSTGRES ? "0" : "500"));
  }

  @Test
  void mayCallAThirdParty() throws Exception {
    URI thirdParty = URI.create(uri(() -> insertStock("independent")).toString().replace("127.0.0.1", "localhost"));
    methods.plain(() -> {
      insert("own");
      post(thirdParty);
    });

    assertThat(committed()).containsExactly("own");
    assertThat(committedStock()).containsExactly("independent");
  }

  @Test
  void secondPartyIsAtomicOnPostgresAndRejectedOnMysql() throws Exception {
    for (Runnable secondParty : List.<Runnable>of(() -> insertStock("stock"), () -> call(() -> insertStock("stock")))) {
      emptyTables();
      Work.Action<Exception> work = () -> {
        insert("own");
        secondParty.run();
      };
      swallow(() -> methods.plain(() -> {
        work.run();
        throw new Declined();
      }));
      assertThat(committedStock()).isEmpty();

      if (Servers.IS_POSTGRES) {
        methods.plain(work);
        assertThat(committed()).containsExactly("own");
        assertThat(committedStock()).containsExactly("stock");
      } else {
        assertThatThrownBy(() -> methods.plain(work)).hasMessageContainingAll("VOW-5061", "@VowTransactional");
        assertThat(committed()).isEmpty();
      }
    }
  }

  @Test
  void callbackCannotMissAWriteFromBeforeTheFirstCall() {
    assumeTrue(Servers.IS_POSTGRES);
    assertThatThrownBy(() -> methods.plain(() -> {
      insert("own");
      call(items::count);
    })).hasMessageContaining("VOW-5060");
  }

  @Test
  void failsWithTheUsualExceptions() {
    ORDERS.update("insert into item values ('taken', 0)");

    assertThatThrownBy(() -> methods.plain(() -> entities.persist(new Item("taken"))))
        .isInstanceOf(DataIntegrityViolationException.class);
    assertThatThrownBy(() -> methods.plain(() -> swallow(() -> methods.plain(() -> insert("taken")))))
        .isInstanceOf(UnexpectedRollbackException.class);
    assertThatThrownBy(() -> methods.readOnly(() -> insert("read-only"))).isInstanceOf(DataAccessException.class);
  }

  @Test
  void readOnlyMethodReadsTwoDatabasesAndWritesNoEntity() throws Exception {
    ORDERS.update("insert into item values ('lamp', 1)");
    methods.readOnly(() -> {
      items.findById("lamp").orElseThrow().quantity = 2;
      new JdbcTemplate(stock).queryForList("select * from item");
    });

    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(1);
  }

  @Test
  void writesAnEntityThatOpenSessionInViewHasLoadedEarlier() {
    ORDERS.update("insert into item values ('lamp', 1)");
    call(() -> {
      Item lamp = entities.find(Item.class, "lamp");
      methods.plain(() -> lamp.quantity = 2);
    });

    assertThat(ORDERS.queryForObject("select quantity from item", Integer.class)).isEqualTo(2);
  }

  @Test
  void listenerWaitsForATransactionThatJtaHasBegun(@Autowired ApplicationEventPublisher events) throws Exception {
    List<List<String>> seen = new ArrayList<>();
    Runnable callback = () -> seen.add(committed());

    vow.jta().begin();
    methods.plain(() -> {
      insert("own");
      events.publishEvent(callback);
    });
    vow.jta().commit();

    assertThat(seen).containsExactly(List.of("own"));
  }

  @Test
  @Transactional
  void transactionalTestIsRolledBack() throws Exception {
    items.save(new Item("test"));
    methods.distributed(() -> insert("joined"));

    assertThat(items.count()).isEqualTo(2);
  }

  @AfterTransaction
  void testHasLeftNothing() {
    assertThat(committed()).isEmpty();
  }

  @Override
  void nothingRemains() {} // The transaction of a test is still open.
}
