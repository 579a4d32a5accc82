package vow;

/** The result of a transaction, as far as this process knows it. */
public enum Outcome {
  /** All work has taken effect, or will. */
  COMMITTED,
  /** No work has taken effect, or will. */
  ROLLED_BACK,
  /** The transaction may have committed. It is atomic either way. */
  UNKNOWN
}
