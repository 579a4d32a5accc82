package vow;

/** Carries the failure of a handler through the framework, which rolls back on any exception. */
final class UnsuccessfulStatus extends RuntimeException {
  private static final long serialVersionUID = 1;

  UnsuccessfulStatus(int status) {
    super("the handler responded with " + status, null, false, false);
  }
}
