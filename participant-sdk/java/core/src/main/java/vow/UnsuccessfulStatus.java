package vow;

/** Carries the status of a failed handler through the framework, which rolls back on any exception. */
final class UnsuccessfulStatus extends RuntimeException {
  private static final long serialVersionUID = 1;

  final int status;

  UnsuccessfulStatus(int status) {
    super("the handler responded with " + status, null, false, false);
    this.status = status;
  }
}
