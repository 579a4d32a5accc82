package vow;

import java.util.Locale;

/**
 * The effect of a call that uses a database which its transaction has already written or locked. Nested calls inherit
 * the mode.
 *
 * <pre>{@code
 * vow.run(TransactionOptions.named("checkout").withCalls(CallMode.SHARED), () -> {
 *   restClient.post().uri("http://orders:8080/orders/17").retrieve().toBodilessEntity();
 *   return restClient.put().uri("http://orders:8080/orders/17/paid").retrieve().toBodilessEntity();
 * });
 * }</pre>
 */
public enum CallMode {
  /** The call fails with VOW-5060, because it would not see the earlier writes. This is the default. */
  SINGLE,
  /** The call continues the branch of the earlier call. That branch keeps its connection until the commit. */
  SHARED,
  /** The call has a branch of its own. The application asserts that the calls use different rows. */
  SEPARATE;

  String headerValue() {
    return name().toLowerCase(Locale.ROOT);
  }
}
