package vow;

import vow.internal.Errors;
import vow.internal.Json;

/** The response with which a service reports an error of the SDK. */
final class Problem {
  private Problem() {}

  static void send(Exchange exchange, VowException error) {
    send(exchange, error, status(error));
  }

  static void send(Exchange exchange, VowException error, int status) {
    // After an unknown outcome the caller will not commit, so it may retry.
    var body = Json.object()
        .put("status", status)
        .put("title", error.code())
        .put("detail", error.detail())
        .put("code", error.code())
        .put("remedy", error.remedy())
        .put("retryable", error.isRetryable() || error.outcome() == Outcome.UNKNOWN);
    exchange.replaceResponse(status, Call.PROBLEM_TYPE, Json.format(body));

    if (status == 503) {
      exchange.setHeader("Retry-After", "1");
    }
  }

  private static int status(VowException error) {
    if (error.code().equals(Errors.BAD_CONTEXT.code())) {
      return 400;
    }
    if (error.code().equals(Errors.UNTRUSTED_CALLER.code())) {
      return 403;
    }
    if (error.errorClass().equals("unavailable") || error.outcome() == Outcome.UNKNOWN) {
      return 503;
    }

    boolean isRolledBack = error.errorClass().equals("rolled_back") || error.errorClass().equals("service_error");
    return error.isRetryable() || isRolledBack ? 409 : 500;
  }
}
