package vow;

import static java.lang.System.Logger.Level.WARNING;

import com.fasterxml.jackson.databind.JsonNode;
import java.net.URI;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Use;

/**
 * One request to another service. Send it once with {@link #headers}, and then call {@link #complete} or {@link #fail}.
 * Before that, the transaction cannot commit, and a further shared call waits.
 */
public final class Call {
  /** The header of a request that names a registered transaction. Remove any value that the application has set. */
  public static final String XID_HEADER = "TX_XID";
  /** The header of a response that lists the service's branches. */
  public static final String BRANCHES_HEADER = "vow-branches";
  /** The header of a request or a response that lists the resources which the transaction has used. */
  public static final String RESOURCES_HEADER = "vow-resources";
  /** The header of a response that has failed although its status is 2xx. */
  public static final String FAILED_HEADER = "vow-failed";
  /** The media type of an error that the SDK of a called service reports. */
  public static final String PROBLEM_TYPE = "application/problem+json";

  static final String MODE_HEADER = "vow-calls";

  private static final Set<Integer> RETRYABLE_STATUSES = Set.of(429, 502, 503, 504);

  private final Transaction transaction;
  private final URI uri;
  private final CallMode mode;
  private final List<Integer> expectedStatuses;
  private final boolean isSeata;
  private final int earlierResponses;
  private final Map<String, String> headers = new LinkedHashMap<>();
  private final AtomicBoolean hasEnded = new AtomicBoolean();

  Call(Transaction transaction, URI uri, String path, CallMode mode, List<Integer> expectedStatuses) {
    this.transaction = transaction;
    this.uri = uri;
    this.mode = mode;
    this.expectedStatuses = expectedStatuses;
    isSeata = transaction.vow.seataHosts.contains(uri);
    earlierResponses = transaction.uses.responses();

    headers.putAll(transaction.vow.callHeaders);
    headers.put("vow-context", "1." + transaction.xid + "." + path);
    headers.put(MODE_HEADER, mode.headerValue());
    headers.put(RESOURCES_HEADER, transaction.uses.requestHeader());
    headers.put("Cache-Control", "no-cache, no-store");
    if (transaction.isRegistered()) { // A proxy may reject a name with an underscore.
      headers.put(XID_HEADER, transaction.xid);
    }
  }

  /** {@return the headers to set on the request} */
  public Map<String, String> headers() {
    return headers;
  }

  /**
   * Reports the response. Unless it is a success or an expected error, it prevents the commit. The method still returns
   * after a 4xx of the service's own handler, and after a 2xx that the service has marked as a failure, so that the
   * application can react to the response as usual.
   *
   * @param responseHeaders returns the values of a header of the response, separated by commas, or null
   * @param problem the body if its type is {@value #PROBLEM_TYPE}, or null
   * @throws VowException after any other failure
   */
  public void complete(int status, UnaryOperator<String> responseHeaders, byte[] problem) {
    try {
      judge(status, name -> emptyToNull(responseHeaders.apply(name)), problem);
    } catch (VowException error) {
      throw transaction.fail(error);
    } finally {
      end();
    }
    transaction.afterCalls();
  }

  /** Reports that the request has no response, which prevents the commit. {@return the error to throw} */
  public VowException fail(Exception cause) {
    VowException error = transaction.fail(
        cause instanceof VowException own ? own : Errors.SERVICE_UNREACHABLE.with(describe(uri), 1, cause));
    end();
    return error;
  }

  /** Returns the address without its query and its user information, which may be confidential. */
  static String describe(URI uri) {
    return uri.getScheme() + "://" + authority(uri) + uri.getRawPath();
  }

  private void judge(int status, UnaryOperator<String> response, byte[] problem) {
    String failedHeader = status / 100 == 2 ? response.apply(FAILED_HEADER) : null;
    boolean isSuccess = status / 100 == 2 && failedHeader == null;
    if (isSuccess && isSeata) { // Its branches register themselves.
      transaction.calls.complete(List.of(), true);
      return;
    }

    Optional<List<Names.Preparation>> listed =
        Optional.ofNullable(failedHeader != null ? failedHeader : response.apply(BRANCHES_HEADER))
            .flatMap(Names::parseBranches);
    if (isSuccess || isExpected(status, listed)) {
      accept(listed.orElseThrow(this::badResponse), response.apply(RESOURCES_HEADER));
      return;
    }

    JsonNode details = problem == null ? Json.object() : Json.parse(problem);
    VowException error = transaction.fail(serviceError(status, details));
    boolean isHandlersOwn =
        failedHeader != null || status / 100 == 4 && !details.path("code").asText().startsWith("VOW-");
    if (!isHandlersOwn) {
      throw error;
    }
  }

  private void accept(List<Names.Preparation> listed, String resources) {
    if (resources != null) {
      transaction.uses.addFromResponse(Use.parseList(resources).orElseThrow(this::badResponse), mode, earlierResponses);
    } else if (listed.stream().anyMatch(preparation -> preparation.nonce() != 0 && !preparation.isTcc())) {
      acceptUncheckedBranch();
    }
    transaction.calls.complete(listed, !listed.isEmpty());
  }

  /** A service of release 0.2.0 has prepared a branch, and does not say on which resource. */
  private void acceptUncheckedBranch() {
    if (mode == CallMode.SHARED) {
      throw Errors.SHARING_UNSUPPORTED.with(describe(uri));
    }
    if (mode == CallMode.SINGLE && transaction.vow.outdatedHosts.add(authority(uri))) {
      Vow.LOG.log(WARNING, authority(uri) + " is of a release before 0.3.0, so a second call to it in one transaction "
          + "cannot be checked, and would not see the first one's writes; upgrade that service");
    }
  }

  /** Only a response that has left no work behind can be an expected error. */
  private boolean isExpected(int status, Optional<List<Names.Preparation>> listed) {
    return !isSeata && expectedStatuses.contains(status)
        && listed.isPresent() && listed.get().stream().allMatch(preparation -> preparation.nonce() == 0);
  }

  private void end() {
    if (mode == CallMode.SHARED && hasEnded.compareAndSet(false, true)) {
      transaction.calls.endTurn();
    }
  }

  private VowException badResponse() {
    return Errors.BAD_RESPONSE.with(describe(uri));
  }

  private VowException serviceError(int status, JsonNode problem) {
    String detail = status / 100 == 2
        ? "the service has marked its response as a failure"
        : (problem.path("code").asText() + " " + problem.path("detail").asText()).strip();
    boolean isRetryable = status / 100 != 2 && problem.path("retryable").asBoolean(RETRYABLE_STATUSES.contains(status));

    String remedy = problem.path("remedy").asText();
    if (remedy.isEmpty()) {
      boolean canBeExpected = Calls.canBeExpected(status) && !isRetryable;
      remedy = isRetryable ? "the transaction is rolled back" : "check the request and the service's log";
      remedy += canBeExpected ? "; to continue after this status, use Transaction.expecting()" : "";
    }
    return Errors.SERVICE_FAILED.retryable(isRetryable)
        .with(describe(uri), status, detail.isEmpty() ? "" : " (" + detail + ")", remedy);
  }

  private static String authority(URI uri) {
    return String.valueOf(uri.getRawAuthority()).replaceFirst(".*@", "");
  }

  private static String emptyToNull(String value) {
    return value == null || value.isEmpty() ? null : value;
  }
}
