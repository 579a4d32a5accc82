package vow.internal;

import java.util.Iterator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import vow.Outcome;
import vow.OutcomeUnknownException;
import vow.VowException;

/** An entry of the error catalog. Each {@code {}} in its message and remedy stands for a detail. */
public record ErrorTemplate(
    String code, String errorClass, Outcome outcome, boolean isRetryable, String message, String remedy) {
  private static final Pattern PLACEHOLDER = Pattern.compile("\\{}");

  /** Returns the error. A detail that is an exception contributes its message, and becomes the cause. */
  public VowException with(Object... details) {
    Iterator<String> texts = Stream.of(details).map(ErrorTemplate::describe).iterator();
    List<String> filled = Stream.of(message, remedy).map(text -> fill(text, texts)).toList();
    var error = new ErrorTemplate(code, errorClass, outcome, isRetryable, filled.get(0), filled.get(1));

    VowException exception = outcome == Outcome.UNKNOWN ? new OutcomeUnknownException(error) : new VowException(error);
    Stream.of(details)
        .filter(Throwable.class::isInstance)
        .findFirst()
        .ifPresent(cause -> exception.initCause((Throwable) cause));
    return exception;
  }

  public ErrorTemplate retryable(boolean value) {
    return new ErrorTemplate(code, errorClass, outcome, value, message, remedy);
  }

  private static String describe(Object detail) {
    if (detail instanceof Throwable error && error.getMessage() != null) {
      return error.getMessage();
    }
    return String.valueOf(detail);
  }

  private static String fill(String text, Iterator<String> details) {
    return PLACEHOLDER.matcher(text).replaceAll(placeholder -> Matcher.quoteReplacement(details.next()));
  }
}
