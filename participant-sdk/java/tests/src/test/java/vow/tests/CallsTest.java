package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.resilience4j.circuitbreaker.CircuitBreaker;
import io.github.resilience4j.circuitbreaker.CircuitBreakerRegistry;
import java.net.URI;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataIntegrityViolationException;
import org.springframework.http.HttpStatus;
import org.springframework.http.ProblemDetail;
import org.springframework.http.ResponseEntity;
import org.springframework.web.client.HttpClientErrorException;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.reactive.function.client.WebClient;
import org.springframework.web.server.ResponseStatusException;

/** The responses of a called service, and the HTTP clients. */
class CallsTest extends ShopTest {
  @Autowired Shop.Client feign;
  @Autowired CircuitBreakerRegistry breakers;
  @Autowired WebClient.Builder reactive;
  @Autowired ApplicationContext context;

  @AfterEach
  void closeCircuits() {
    breakers.getAllCircuitBreakers().forEach(CircuitBreaker::reset);
  }

  @Test
  void refusalReachesTheApplicationAsUsualAndPreventsTheCommit() {
    URI declining = handler(() -> ProblemDetail.forStatusAndDetail(HttpStatus.PAYMENT_REQUIRED, "no funds"));

    assertFails("VOW-5020", () -> {
      insertStock("own");
      assertThatThrownBy(() -> post(declining))
          .isInstanceOf(HttpClientErrorException.class)
          .hasMessageContaining("no funds");
    });
  }

  @Test
  void expectedErrorCommitsTheOtherWork() throws Exception {
    URI missing = handler(() -> {
      throw new ResponseStatusException(HttpStatus.NOT_FOUND);
    });

    methods.distributed(() -> {
      assertThatThrownBy(() -> vow.current().orElseThrow().expecting(List.of(404), () -> post(missing)))
          .isInstanceOf(HttpClientErrorException.NotFound.class);
      insert("created");
    });
    assertThat(committed()).containsExactly("created");
  }

  @Test
  void violatedConstraintSurfacesAtTheEndOfTheTransactionalMethod() {
    ORDERS.update("insert into item values ('taken', 0)");
    URI conflicting = uri("/handlers/", () -> {
      try {
        methods.plain(() -> entities.persist(new Item("taken")));
        return "created";
      } catch (DataIntegrityViolationException duplicate) {
        return ResponseEntity.status(409).body("taken");
      }
    });

    assertThatThrownBy(() -> methods.distributed(() -> post(conflicting)))
        .isInstanceOf(HttpClientErrorException.Conflict.class);
  }

  @Test
  void serviceRejectsWhatItCannotMakeAtomic() {
    assertFails("VOW-5066", () -> call(() -> { }));
    assertFails("asynchronously", () -> post(handler(() -> (Callable<String>) () -> "later")));
    assertFails("VOW-5071", () -> post(handler(() -> "x".repeat(2 << 20))));
  }

  @Test
  void redirectIsNotFollowed() {
    URI next = uri(() -> insertStock("next"));
    assertFails("a redirect", () -> post(handler(() -> ResponseEntity.status(307).location(next).build())));
  }

  @Test
  void forgedContextIsRejected() {
    var forged =
        http.build().post().uri(uri(() -> insert("forged"))).header("TX_XID", "a").header("X-Service-Token", "guess");
    assertThatThrownBy(() -> forged.retrieve().toBodilessEntity())
        .isInstanceOf(HttpClientErrorException.Forbidden.class);
  }

  @Test
  void xidThatTheApplicationHasSetIsRemoved() throws Exception {
    var request = http.build().post().uri(uri(() -> insert("service"))).header("TX_XID", "stale");
    methods.distributed(() -> request.retrieve().toBodilessEntity());
    assertThat(committed()).containsExactly("service");
  }

  @Test
  void handlerMayReturnTheResponseOfItsOwnCall() throws Exception {
    URI inner = uri(() -> insertStock("inner"));
    methods.distributed(() -> post(handler(() -> http.build().post().uri(inner).retrieve().toEntity(String.class))));

    assertThat(committed()).containsExactly("service");
    assertThat(committedStock()).containsExactly("inner");
  }

  @Test
  @SuppressWarnings("removal") // in Spring 7.1
  void restTemplateFromTheBuilderTakesPart() throws Exception {
    Object builder = context.getBean("restTemplateBuilder"); // Its package depends on the release of Spring Boot.
    var template = (RestTemplate) builder.getClass().getMethod("build").invoke(builder);

    rollBack(() -> template.postForObject(uri(() -> insert("reverted")), null, String.class));
    methods.distributed(() -> template.postForObject(uri(() -> insert("kept")), null, String.class));
    assertThat(committed()).containsExactly("kept");
  }

  @Test
  void feignTakesPartFromTheThreadOfItsCircuitBreaker() throws Exception {
    rollBack(() -> assertThat(feign.post(uri(() -> insert("reverted")))).isEqualTo("done"));
    methods.distributed(() -> feign.post(uri(() -> insert("kept"))));
    assertThat(committed()).containsExactly("kept");
  }

  @Test
  void feignFallbackPreventsTheCommit() {
    URI failing = handler(() -> ResponseEntity.internalServerError().build());
    assertFails("VOW-5020", () -> {
      insertStock("own");
      assertThat(feign.post(failing)).isEqualTo("fallback");
    });

    breakers.getAllCircuitBreakers().forEach(CircuitBreaker::transitionToForcedOpenState);
    assertFails("VOW-5007", () -> {
      insertStock("own");
      assertThat(feign.post(failing)).isEqualTo("fallback");
    });
  }

  @Test
  void webClientIsRejected() {
    var request = reactive.build().post().uri(uri(() -> insert("alone"))).retrieve().bodyToMono(String.class);
    assertFails("WebClient", () -> swallow(request::block));
  }

  /** Returns the address of a handler that writes, and then responds with the result. */
  private URI handler(Callable<Object> result) {
    return uri("/handlers/", () -> {
      insert("service");
      return result.call();
    });
  }
}
