package vow;

/**
 * An integration with a framework that keeps state of its own for each transaction, as Spring does.
 *
 * @hidden
 */
public interface Framework {
  /**
   * Suspends the thread's transaction, and runs the work in the given one, or in none if that is null. Commits through
   * {@link JtaManager} if the work returns, and rolls back if it throws.
   */
  <T, E extends Exception> T within(Transaction transaction, Work<T, E> work) throws E;

  /** Sends the changes that an ORM still holds to the databases. Returns false if the framework cannot do that. */
  default boolean flush() {
    return false;
  }
}
