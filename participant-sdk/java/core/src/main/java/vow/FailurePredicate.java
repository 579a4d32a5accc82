package vow;

import java.util.function.UnaryOperator;

/**
 * Recognizes a response that reports a failure although its status is 2xx. Such a request is rolled back, and its
 * caller gets the response unchanged. The SDK itself recognizes handled exceptions, and the errors of GraphQL and tRPC.
 *
 * <pre>{@code
 * @Bean
 * FailurePredicate failurePredicate() {
 *   return (status, headers, body) -> "false".equals(headers.apply("X-Success"));
 * }
 * }</pre>
 */
@FunctionalInterface
public interface FailurePredicate {
  /**
   * {@return whether the request has failed} An exception fails the request too.
   *
   * @param headers returns the value of a header of the response, or null
   */
  boolean isFailure(int status, UnaryOperator<String> headers, byte[] body);
}
