package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.jooq.impl.DSL.table;

import org.jooq.DSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.annotation.Autowired;

/** Unchanged data access code, alone, in an initiator and in a called service. */
class LibrariesTest extends ShopTest {
  enum Library { PERSIST, SPRING_DATA, JDBC_TEMPLATE, MYBATIS, JOOQ, JOOQ_TRANSACTION }

  @Autowired Shop.ItemMapper mapper;
  @Autowired DSLContext jooq;

  @ParameterizedTest
  @EnumSource
  void commitsAloneAndInALocalTransaction(Library library) throws Exception {
    call(() -> write(library, "alone"));
    methods.plain(() -> write(library, "local"));
    swallow(() -> methods.plain(() -> {
      write(library, "failed");
      throw new Declined();
    }));

    assertThat(committed()).containsExactly("alone", "local");
  }

  @ParameterizedTest
  @EnumSource
  void commitsWithTheCaller(Library library) throws Exception {
    methods.separate(() -> {
      write(library, "caller");
      insertStock("stock");
      call(() -> write(library, "service"));
      assertThat(committed()).isEmpty();
    });

    assertThat(committed()).containsExactly("caller", "service");
    assertThat(committedStock()).containsExactly("stock");
  }

  @ParameterizedTest
  @EnumSource
  void rollsBackWithTheCaller(Library library) {
    assertThatThrownBy(() -> methods.separate(() -> {
      write(library, "caller");
      insertStock("stock");
      call(() -> write(library, "service"));
      throw new Declined();
    })).isInstanceOf(Declined.class);

    assertThat(committed()).isEmpty();
    assertThat(committedStock()).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void swallowedFailureOfAnInnerMethodPreventsTheCommit(Library library) {
    Runnable failInside = () -> swallow(() -> methods.plain(() -> {
      write(library, "inner");
      throw new Declined();
    }));

    assertFails("VOW-5078", failInside::run);
    assertFails("VOW-5078", () -> call(failInside::run));
  }

  @Test
  void failedTransactionOfJooqRevertsOnlyItself() throws Exception {
    methods.distributed(() -> {
      insert("kept");
      assertThatThrownBy(() -> jooq.transaction(configuration -> {
        insertStock("reverted");
        insert("kept");
      })).hasMessageContaining("insert into item");
    });

    assertThat(committed()).containsExactly("kept");
    assertThat(committedStock()).isEmpty();
  }

  private void write(Library library, String name) throws Exception {
    switch (library) {
      case PERSIST -> methods.plain(() -> entities.persist(new Item(name)));
      case SPRING_DATA -> items.save(new Item(name));
      case JDBC_TEMPLATE -> insert(name);
      case MYBATIS -> mapper.insert(name);
      case JOOQ -> jooq.insertInto(table("item")).values(name, 0).execute();
      case JOOQ_TRANSACTION ->
        jooq.transaction(inner -> inner.dsl().insertInto(table("item")).values(name, 0).execute());
    }
  }
}
