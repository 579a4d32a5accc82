package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.micrometer.core.instrument.MeterRegistry;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.http.HttpStatus;
import org.springframework.web.server.ResponseStatusException;
import vow.Message;
import vow.Outcome;
import vow.Saga;
import vow.Sagas;
import vow.Work;

/** Messages, sagas, and what an operator sees. */
class FeaturesTest extends ShopTest {
  private static final Duration LONG = Duration.ofSeconds(30);
  private static final String APPROVAL = """
      {"name": "approval", "steps": [{"name": "wait", "wait_for": "approve"}], "result": "$.steps.wait"}""";
  private static final String TRIP = """
      {"name": "trip", "steps": [{"name": "hotel", "http": %s, "compensate": %s},
                                 {"name": "pay", "http": %s, "pivot": true}]}""";

  record Approval(String approver) {}

  @Autowired MeterRegistry meters;
  @Autowired io.micrometer.tracing.Tracer tracer;

  @Test
  void messageFollowsTheWritesOfItsTransactionAndCarriesItsTrace() throws Exception {
    var message = Message.of("order-placed", "Müller", "{}").withHeader("Region", "süd").withLockKey();
    rollBack(() -> vow.resource("orders").publish(message));

    var traceId = new AtomicReference<String>();
    methods.distributed(() -> {
      entities.persist(new Item("lamp"));
      vow.resource("orders").publish(message);
      assertThat(jdbc.queryForList("select name from item")).hasSize(1);
      traceId.set(tracer.currentSpan().context().traceId());
    });

    assertThat(ORDERS.queryForObject("select message_key from vow_outbox", String.class)).isEqualTo("Müller");
    assertThat(ORDERS.queryForObject("select headers from vow_outbox", String.class))
        .contains("\"region\":\"s\\u00FCd\"", "\"traceparent\":\"00-" + traceId.get());
    assertThat(ORDERS.queryForList("select name from vow_fence where token = 0", String.class))
        .containsExactly("outbox/85439");
    ORDERS.update("delete from vow_outbox");
  }

  @Test
  void onceWorksInALocalTransactionAndNeedsOne() throws Exception {
    List<Boolean> results = new ArrayList<>();
    for (int delivery = 0; delivery < 2; delivery++) {
      methods.plain(() -> results.add(vow.resource("orders").once("billing", "message " + port)));
    }

    assertThat(results).containsExactly(true, false);
    assertThatThrownBy(() -> vow.resource("orders").once("billing", "other")).hasMessageContaining("VOW-5065");
    assertFails("VOW-5004", () -> swallow(() -> vow.resource("orders").publish(Message.of("no spaces", "key", ""))));
  }

  @Test
  void sagaIsStartedSignalledAndAwaited() {
    Sagas sagas = vow.sagas();
    Saga saga = Saga.of(APPROVAL).withKey("order " + port);
    String id = sagas.start(saga);

    assertThat(sagas.start(saga)).isEqualTo(id);
    assertThat(sagas.waitFor(id, Duration.ofMillis(10)).state()).isEqualTo(Sagas.State.RUNNING);
    assertFails("cannot signal a saga inside a transaction", () -> swallow(() -> sagas.signal(id, "approve", null)));

    assertThat(sagas.signalByKey("approval", saga.key(), "approve", new Approval("Ada")))
        .isEqualTo(Sagas.SignalResult.ACCEPTED);
    assertThat(sagas.waitFor(id, LONG).resultAs(Approval.class)).isEqualTo(new Approval("Ada"));
    assertThatThrownBy(() -> sagas.start(Saga.of("{\"steps\": 1}"))).hasMessageContaining("VOW-5036");
  }

  @Test
  void sagaStartsWithTheCommitAndItsStepsUseJpa() throws Exception {
    Work.Action<Exception> refuse = () -> methods.plain(() -> {
      items.saveAndFlush(new Item("refused"));
      throw new ResponseStatusException(HttpStatus.PAYMENT_REQUIRED);
    });
    String definition = TRIP.formatted(
        step(() -> items.save(new Item("booked"))), step(() -> items.save(new Item("cancelled"))), step(refuse));
    Saga saga = Saga.of(definition).withInput(Map.of("city", "Oslo"));

    rollBack(() -> vow.sagas().start(saga));
    String id = (String) methods.returning(() -> vow.sagas().start(saga));

    assertThat(vow.sagas().waitFor(id, LONG).state()).isEqualTo(Sagas.State.COMPENSATED);
    assertThat(committed()).containsExactly("booked", "cancelled");
    assertThat(vow.waitForOutcome(id, LONG)).isEqualTo(Outcome.COMMITTED);
  }

  @Test
  void labelsFindATransactionAndASaga() throws Exception {
    String xid = (String) methods.returning(() -> {
      vow.current().orElseThrow().label("order", port);
      insert("lamp");
      return vow.current().orElseThrow().xid();
    });
    String saga = vow.sagas().start(Saga.of(APPROVAL).withLabel("order", port));

    String search = cluster.endpoints().split(",")[0] + "/v1/{kind}?label={label}";
    Map.of("transactions", xid, "sagas", saga)
        .forEach((kind, id)
                     -> eventually(
                         ()
                             -> assertThat(
                                 http.build().get().uri(search, kind, "order=" + port).retrieve().body(String.class))
                                 .contains(id)));
  }

  @Test
  void metricsAndHealthDescribeTheClient() throws Exception {
    methods.measured(() -> insertStock("lamp"));
    swallow(() -> methods.measured(() -> dataSource.getConnection().commit()));

    var timers = meters.get("vow.transaction").tag("vow.name", "Methods.measured");
    assertThat(timers.timers())
        .extracting(timer -> timer.getId().getTag("vow.outcome") + " " + timer.getId().getTag("error.type"))
        .contains("committed none", "rolled_back VOW-5004");
    assertThat(meters.get("hikaricp.connections").gauges()).hasSize(2);
    assertThat(
        http.build().get().uri("http://127.0.0.1:" + port + "/actuator/health/vow").retrieve().body(String.class))
        .contains("UP");
  }

  private String step(Work.Action<Exception> handler) {
    URI uri = URI.create(uri(handler).toString().replace("/handlers/", "/steps/"));
    return "{\"url\": \"" + uri + "\", \"headers\": {\"X-Service-Token\": \"test\"}}";
  }
}
