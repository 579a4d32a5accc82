package vow;

import vow.internal.ErrorTemplate;

/**
 * An error of Vow. In a transaction, it prevents the commit even if the application catches it. The command
 * {@code vow explain CODE} describes its code.
 *
 * <pre>{@code
 * try {
 *   vow.run("place-order", () -> insertOrder(orders));
 * } catch (VowException error) {
 *   System.err.println(error.code() + " left the transaction " + error.outcome() + "; " + error.remedy());
 * }
 * }</pre>
 */
public class VowException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;
  private final String errorClass;
  private final Outcome outcome;
  private final boolean isRetryable;
  private final String remedy;
  private volatile String xid;

  /** @hidden */
  public VowException(ErrorTemplate error) {
    super(error.message());
    code = error.code();
    errorClass = error.errorClass();
    outcome = error.outcome();
    isRetryable = error.isRetryable();
    remedy = error.remedy();
  }

  /** {@return the error code, such as VOW-5023} */
  public String code() {
    return code;
  }

  /** {@return the outcome of the transaction or request that has failed} */
  public Outcome outcome() {
    return outcome;
  }

  /** {@return whether a new attempt may succeed} */
  public boolean isRetryable() {
    return isRetryable;
  }

  /** {@return the advice for a developer or an operator, which may be empty} */
  public String remedy() {
    return remedy;
  }

  /** {@return the ID of the transaction, or null if it had none} */
  public String xid() {
    return xid;
  }

  @Override
  public String getMessage() {
    return code + ": " + detail() + (xid == null ? "" : " [" + xid + "]") + (remedy.isEmpty() ? "" : "; " + remedy);
  }

  static boolean isCausedBy(Throwable error, Throwable cause) {
    return error != null && (error == cause || isCausedBy(error.getCause(), cause));
  }

  String detail() {
    return super.getMessage();
  }

  String errorClass() {
    return errorClass;
  }

  void attachXid(String value) {
    if (xid == null) {
      xid = value;
    }
  }
}
