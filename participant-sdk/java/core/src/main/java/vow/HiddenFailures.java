package vow;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Set;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import vow.internal.Json;

/** The recognition of requests that have failed although their status is 2xx. */
record HiddenFailures(FailurePredicate predicate) {
  private static final Set<String> GRAPHQL_MEMBERS = Set.of("data", "errors", "extensions");

  /** Returns whether the handler's response has a 2xx, but reports a failure. */
  boolean isHiddenIn(Exchange exchange, int status) {
    if (status / 100 != 2) {
      return false;
    }
    if (exchange.handledException() != null || exchange.responseHeader(Call.FAILED_HEADER) != null) {
      return true;
    }

    byte[] body = exchange.body();
    return hasErrors(status, body) || predicate.isFailure(status, exchange::responseHeader, body);
  }

  private static boolean hasErrors(int status, byte[] body) {
    if (!new String(body, ISO_8859_1).contains("\"error")) { // Most bodies need no parser.
      return false;
    }

    JsonNode value = Json.parse(body);
    boolean isFailedTrpcBatch = status == 207 && elements(value).anyMatch(item -> item.has("error"));
    return isFailedTrpcBatch || isGraphqlFailure(value) || elements(value).anyMatch(HiddenFailures::isGraphqlFailure);
  }

  private static boolean isGraphqlFailure(JsonNode value) {
    return value.properties().stream().allMatch(member -> GRAPHQL_MEMBERS.contains(member.getKey()))
        && elements(value.path("errors")).anyMatch(error -> error.has("message"));
  }

  private static Stream<JsonNode> elements(JsonNode value) {
    return value.isArray() ? StreamSupport.stream(value.spliterator(), false) : Stream.empty();
  }
}
