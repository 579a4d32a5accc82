package vow.internal;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Locale;
import vow.Outcome;
import vow.VowException;

/** A response of the coordinator. A rejection by status has the form of a verdict too. */
public record Response(Verdict verdict, JsonNode body) {
  private static final ErrorTemplate OVERLOADED = new ErrorTemplate(Errors.VERDICT_OVERLOADED, "rolled_back",
      Outcome.ROLLED_BACK, true, "the coordinator rejected '{}': {}", "retry later, or add capacity");
  private static final ErrorTemplate INVALID = new ErrorTemplate(Errors.VERDICT_INVALID, "rolled_back",
      Outcome.ROLLED_BACK, false, "the coordinator rejected '{}': {}", "correct the request");

  public enum Verdict {
    COMMITTED, NOTHING_TO_COMMIT, ROLLED_BACK, FORGOTTEN, ACCEPTED, OPEN,
    OVERLOADED, INVALID, DENIED, WRONG_CLUSTER,
    /** A response without a verdict, or with one that calls for a repetition. */
    UNDECIDED,
    /** No node has responded in time. */
    NO_RESPONSE;

    public boolean isRejection() {
      return this == OVERLOADED || this == INVALID || this == DENIED || this == WRONG_CLUSTER;
    }
  }

  static final Response NONE = new Response(Verdict.NO_RESPONSE, Json.object());

  /** Interprets a reply. Returns {@link #NONE} for a failed attempt. */
  static Response of(int status, JsonNode body) {
    if (status == 200 && body.isObject()) {
      return new Response(parseVerdict(body.path("verdict").asText()), body);
    }
    if (!body.path("code").isTextual() || !body.has("message")) { // The body is not Vow's.
      return NONE;
    }

    var rejection = Json.object().put("status", status).set("message", body.get("message"));
    if (body.get("code").asText().equals("overloaded")) {
      return new Response(Verdict.OVERLOADED, rejection);
    }
    if (status == 401 || status == 403) {
      return new Response(Verdict.DENIED, rejection);
    }
    return status / 100 == 4 && status != 408 && status != 421 ? new Response(Verdict.INVALID, rejection) : NONE;
  }

  public String text(String field) {
    return body.path(field).asText();
  }

  public boolean isNotFound() {
    return body.path("status").asInt() == 404;
  }

  public boolean hasUnfinishedBranches() {
    return body.path("unfinished").asInt() > 0;
  }

  /** Returns the reason or the verdict, with the node's explanation. */
  public String describe() {
    String reason = text("reason");
    String cause = reason.isEmpty() || reason.equals("none") ? verdict.name().toLowerCase(Locale.ROOT) : reason;
    return text("message").isEmpty() ? cause : cause + " (" + text("message") + ")";
  }

  /** Returns the error of a failed verdict or a rejection. */
  public VowException toError(String name) {
    if (!body.has("code")) {
      ErrorTemplate template = switch (verdict) {
        case OVERLOADED -> OVERLOADED;
        case DENIED -> Errors.ACCESS_DENIED;
        default -> INVALID;
      };
      return template.with(name, describe());
    }

    String code = text("code");
    if (verdict == Verdict.FORGOTTEN) {
      return new ErrorTemplate(
          code, "outcome_unknown", Outcome.UNKNOWN, false, "the outcome of '{}' is unknown: {}", "{}")
          .with(name, describe(), text("remedy"));
    }

    boolean isRetryable = body.path("retryable").asBoolean();
    String remedy = code.equals(Errors.REASON_DEADLINE_EXCEEDED) ? Errors.DEADLINE_PASSED.remedy() : text("remedy");
    return new ErrorTemplate(code, "rolled_back", Outcome.ROLLED_BACK, isRetryable, "'{}' was not committed: {}", "{}")
        .with(name, describe(), remedy);
  }

  private static Verdict parseVerdict(String text) {
    for (Verdict verdict : Verdict.values()) {
      if (verdict.name().equalsIgnoreCase(text)) {
        return verdict;
      }
    }
    return Verdict.UNDECIDED;
  }
}
