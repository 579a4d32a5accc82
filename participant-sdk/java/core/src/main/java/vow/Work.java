package vow;

/**
 * A function of the application.
 *
 * @param <T> its result
 * @param <E> its checked exception, if any
 */
@FunctionalInterface
public interface Work<T, E extends Exception> {
  /** {@return the result} */
  T call() throws E;

  /**
   * A function without a result.
   *
   * @param <E> its checked exception, if any
   */
  @FunctionalInterface
  interface Action<E extends Exception> {
    /** Does the work. */
    void run() throws E;
  }

  /**
   * A function with an argument.
   *
   * @param <I> its argument
   * @param <O> its result
   */
  @FunctionalInterface
  interface Function<I, O> {
    /** {@return the result} */
    O apply(I input) throws Exception;
  }
}
