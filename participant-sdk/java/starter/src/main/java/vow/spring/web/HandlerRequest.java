package vow.spring.web;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.util.Collections;
import java.util.Enumeration;
import java.util.Set;
import vow.Vow;
import vow.VowException;
import vow.internal.Errors;

/**
 * The request that the handler sees. Its work must end before the vote, so it cannot become asynchronous. It accepts no
 * encoding, so that no inner filter compresses a body that reports a failure.
 */
final class HandlerRequest extends HttpServletRequestWrapper {
  private static final String ACCEPT_ENCODING = "Accept-Encoding";

  /**
   * Spring MVC sets the first attribute after an exception handler has written a body. It sets the second one while it
   * renders the view of such a handler, and then removes it.
   */
  private static final Set<String> EXCEPTION_ATTRIBUTES =
      Set.of("org.springframework.web.servlet.DispatcherServlet.EXCEPTION", RequestDispatcher.ERROR_EXCEPTION);

  private final Vow vow;
  private Throwable handledException;

  HandlerRequest(HttpServletRequest request, Vow vow) {
    super(request);
    this.vow = vow;
  }

  /** Returns the exception that an exception handler has turned into the response, or null. */
  Throwable handledException() {
    return handledException;
  }

  @Override
  public void setAttribute(String name, Object value) {
    if (value instanceof Throwable error && EXCEPTION_ATTRIBUTES.contains(name)) {
      handledException = error;
    }
    super.setAttribute(name, value);
  }

  @Override
  public String getHeader(String name) {
    return ACCEPT_ENCODING.equalsIgnoreCase(name) ? null : super.getHeader(name);
  }

  @Override
  public Enumeration<String> getHeaders(String name) {
    return ACCEPT_ENCODING.equalsIgnoreCase(name) ? Collections.emptyEnumeration() : super.getHeaders(name);
  }

  @Override
  public Enumeration<String> getHeaderNames() {
    var names = Collections.list(super.getHeaderNames());
    names.removeIf(ACCEPT_ENCODING::equalsIgnoreCase);
    return Collections.enumeration(names);
  }

  @Override
  public AsyncContext startAsync() {
    VowException error = Errors.BAD_OPTIONS.with("cannot serve " + getRequestURI() + " asynchronously in a transaction",
        "return the result itself; virtual threads make waiting cheap");
    throw vow.current().map(transaction -> transaction.fail(error)).orElse(error);
  }

  @Override
  public AsyncContext startAsync(ServletRequest request, ServletResponse response) {
    return startAsync();
  }
}
