package vow;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;

/**
 * One request to another service. Send it once with {@link #headers}, and then call {@link #complete} or {@link #fail}.
 * The transaction cannot commit before that.
 */
public final class Call {
  /** The header of a response that lists the service's branches. */
  public static final String BRANCHES_HEADER = "vow-branches";
  /** The media type of an error that the SDK of a called service reports. */
  public static final String PROBLEM_TYPE = "application/problem+json";

  private static final Set<Integer> RETRYABLE_STATUSES = Set.of(429, 502, 503, 504);

  private final Transaction transaction;
  private final String target;
  private final Map<String, String> headers = new LinkedHashMap<>();
  private final boolean isSeata;
  private final List<Integer> expectedStatuses;

  Call(Transaction transaction, String target, String xid, String path, boolean isSeata,
      List<Integer> expectedStatuses) {
    this.transaction = transaction;
    this.target = target;
    this.isSeata = isSeata;
    this.expectedStatuses = expectedStatuses;

    headers.putAll(transaction.vow.callHeaders);
    headers.put("vow-context", "1." + xid + "." + path);
    headers.put("TX_XID", xid);
  }

  /** {@return the headers to set on the request} */
  public Map<String, String> headers() {
    return headers;
  }

  /**
   * Reports the response. Unless it is a success or an expected error, it prevents the commit. The method still returns
   * after a 4xx of the service's own handler, so that the application can react to it as usual.
   *
   * @param branches the header {@value #BRANCHES_HEADER}, or null
   * @param problem the body if its type is {@value #PROBLEM_TYPE}, or null
   * @throws VowException after any other failure
   */
  public void complete(int status, String branches, byte[] problem) {
    Optional<List<Names.Preparation>> listed =
        isSeata ? Optional.of(List.of()) : Optional.ofNullable(branches).flatMap(Names::parseBranches);

    if (status / 100 == 2 || isExpected(status, listed)) {
      transaction.calls.complete(listed.orElseThrow(() -> transaction.fail(Errors.BAD_RESPONSE.with(target))));
      return;
    }

    JsonNode details = problem == null ? Json.object() : Json.parse(problem);
    VowException error = transaction.fail(serviceError(status, details));
    if (status / 100 != 4 || details.path("code").asText().startsWith("VOW-")) {
      throw error;
    }
  }

  /** Reports that the request has no response, which prevents the commit. {@return the error to throw} */
  public VowException fail(Exception cause) {
    return transaction.fail(Errors.SERVICE_UNREACHABLE.with(target, 1, cause));
  }

  /** Only a response that has left no work behind can be an expected error. */
  private boolean isExpected(int status, Optional<List<Names.Preparation>> listed) {
    return !isSeata && expectedStatuses.contains(status)
        && listed.isPresent() && listed.get().stream().allMatch(preparation -> preparation.nonce() == 0);
  }

  private VowException serviceError(int status, JsonNode problem) {
    String detail = (problem.path("code").asText() + " " + problem.path("detail").asText()).strip();
    boolean isRetryable = problem.path("retryable").asBoolean(RETRYABLE_STATUSES.contains(status));

    String remedy = problem.path("remedy").asText();
    if (remedy.isEmpty()) {
      remedy = isRetryable ? "the transaction is rolled back" : "check the request and the service's log";
      remedy += status / 100 == 4 && !isRetryable ? "; to continue after this status, use Transaction.expecting()" : "";
    }
    return Errors.SERVICE_FAILED.retryable(isRetryable)
        .with(target, status, detail.isEmpty() ? "" : " (" + detail + ")", remedy);
  }
}
