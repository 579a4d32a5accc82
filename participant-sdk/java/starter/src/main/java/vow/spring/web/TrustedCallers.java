package vow.spring.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.http.HttpServletRequest;
import java.security.MessageDigest;

/**
 * Decides which callers may send a transaction or a saga step. A forged one could hold row locks, or compensate a step.
 * A bean of this type replaces the property {@code vow.trusted-header}. It runs after Spring Security's filters.
 *
 * <pre>{@code
 * @Bean
 * TrustedCallers trustedCallers() {
 *   return request -> request.isUserInRole("SERVICE");
 * }
 * }</pre>
 */
@FunctionalInterface
public interface TrustedCallers {
  /** {@return whether the request comes from a service of this system, or from the coordinator} */
  boolean isTrusted(HttpServletRequest request);

  /** {@return a check for a secret in a header} */
  static TrustedCallers withHeader(String name, String secret) {
    return request -> {
      String value = request.getHeader(name);
      return value != null && MessageDigest.isEqual(value.getBytes(UTF_8), secret.getBytes(UTF_8));
    };
  }
}
