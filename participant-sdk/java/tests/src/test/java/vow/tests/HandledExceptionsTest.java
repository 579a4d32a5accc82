package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.http.ResponseEntity;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import vow.spring.web.VowInterceptor;

/** Exceptions that an exception handler of Spring MVC turns into the status 200. */
class HandledExceptionsTest extends ShopTest {
  enum HttpClient { REST_CLIENT, REST_TEMPLATE, FEIGN }

  @Autowired Shop.Client feign;
  @Autowired VowInterceptor interceptor;

  @ParameterizedTest
  @EnumSource
  void callerGetsTheBodyAndCommitsOnlyIfItExpectsTheFailure(HttpClient kind) throws Exception {
    Function<URI, String> client = client(kind);
    URI failing = uri(() -> methods.plain(() -> {
      insert("service");
      throw new Shop.Refused();
    }));

    assertFails("VOW-5020", () -> {
      insertStock("own");
      assertThat(client.apply(failing)).isEqualTo(Shop.Refused.ENVELOPE);
    });

    methods.distributed(() -> {
      insertStock("own");
      String body = vow.current().orElseThrow().expecting(List.of(200), () -> client.apply(failing));
      assertThat(body).isEqualTo(Shop.Refused.ENVELOPE);
    });
    assertThat(committed()).isEmpty();
    assertThat(committedStock()).containsExactly("own");
  }

  @Test
  void viewOfAnExceptionHandlerIsAFailure() {
    URI failing = uri(() -> {
      insert("service");
      throw new Shop.RefusedWithView();
    });
    assertFails("VOW-5020", () -> assertThat(post(failing)).isEqualTo("an error page"));
  }

  @Test
  void handlerMayPassOnAFailedResponse() {
    URI inner = uri(() -> {
      throw new Shop.Refused();
    });
    Callable<Object> relay = () -> {
      insert("service");
      return vow.current().orElseThrow().expecting(
          List.of(200), () -> http.build().post().uri(inner).retrieve().toEntity(String.class));
    };

    assertFails("VOW-5020", () -> assertThat(post(uri("/handlers/", relay))).isEqualTo(Shop.Refused.ENVELOPE));
  }

  @Test
  void handlerCannotCompressItsBody() throws Exception {
    URI reading = uri(() -> {
      var attributes = (ServletRequestAttributes) RequestContextHolder.currentRequestAttributes();
      insert(String.valueOf(attributes.getRequest().getHeader("accept-encoding")));
    });

    methods.distributed(
        () -> http.build().post().uri(reading).header("Accept-Encoding", "gzip").retrieve().toBodilessEntity());
    assertThat(committed()).containsExactly("null");
  }

  @Test
  void sagaStepIsRolledBackAndFails() {
    String saga = "0".repeat(39) + "1";
    URI step = uri("/steps/", () -> {
      insert("step");
      throw new Shop.Refused();
    });

    ResponseEntity<String> response = http.build().post().uri(step)
        .header("X-Service-Token", "test")
        .header("Vow-Saga", saga)
        .header("Vow-Step", "book")
        .header("Idempotency-Key", saga + "/book")
        .retrieve()
        .onStatus(status -> true, (request, failure) -> { })
        .toEntity(String.class);

    assertThat(response.getStatusCode().value()).isEqualTo(500);
    assertThat(response.getBody()).isEqualTo(Shop.Refused.ENVELOPE);
    assertThat(committed()).isEmpty();
  }

  @SuppressWarnings("removal") // in Spring 7.1
  private Function<URI, String> client(HttpClient kind) {
    var template = new RestTemplate();
    template.getInterceptors().add(interceptor);

    return switch (kind) {
      case REST_CLIENT -> this::post;
      case REST_TEMPLATE -> uri -> template.postForObject(uri, null, String.class);
      case FEIGN -> feign::post;
    };
  }
}
