/** The result of a transaction, as far as this process knows it. */
export type Outcome = "committed" | "rolled_back" | "unknown";

/** An entry of the error catalog, with its details filled in. */
interface Description {
  code: string;
  errorClass: string;
  outcome: Outcome;
  retryable: boolean;
  detail: string;
  remedy: string;
}

// A bundler can load this module twice, and `instanceof` must accept the errors of both copies.
const BRAND = Symbol.for("vow-sdk.error");

/**
 * An error of Vow. In a transaction, it prevents the commit even if the application catches it. The command
 * `vow explain CODE` describes its code.
 *
 * @example
 * ```ts
 * import { transaction, VowError } from "vow-sdk";
 *
 * try {
 *   await transaction("place-order", placeOrder);
 * } catch (error) {
 *   if (error instanceof VowError) {
 *     console.error(error.code, error.outcome, error.remedy);
 *   }
 *   throw error;
 * }
 * ```
 */
export class VowError extends Error {
  override name = "VowError";

  /** The error code, such as VOW-5023. */
  readonly code: string;
  readonly outcome: Outcome;
  /** The advice for a developer or an operator, which may be empty. */
  readonly remedy: string;
  /** Whether a new attempt may succeed. */
  retryable: boolean;
  /** The ID of the transaction, if it had one. */
  xid?: string;

  /** @internal */
  declare readonly [BRAND]: Description;

  /** @internal */
  constructor(description: Description, cause?: unknown) {
    const { code, detail, remedy } = description;
    super(`${code}: ${detail}${remedy && `; ${remedy}`}`, cause === undefined ? {} : { cause });

    this.code = code;
    this.outcome = description.outcome;
    this.remedy = remedy;
    this.retryable = description.retryable;
    Object.defineProperty(this, BRAND, { value: description });
  }

  /** @internal The message without the code and the remedy. */
  get detail(): string {
    return this[BRAND].detail;
  }

  /** @internal */
  get errorClass(): string {
    return this[BRAND].errorClass;
  }

  /** @internal */
  retryableIf(condition: boolean): this {
    this.retryable = condition;
    return this;
  }

  /** @internal */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === "object" && value !== null && BRAND in value;
  }
}

/** @internal Returns the error that a refused vote passes on to the initiator. */
export function toRefusal(error: unknown): object {
  if (!(error instanceof VowError)) {
    return { code: "VOW-2103", message: describe(error) };
  }

  const { code, detail, remedy, retryable, outcome } = error;
  return { code, message: detail, remedy, retryable: retryable || outcome === "unknown" };
}

/**
 * The transaction may have committed, so it must not run again. `waitForOutcome()` returns its outcome later.
 *
 * @example
 * ```ts
 * import { OutcomeUnknownError, transaction } from "vow-sdk";
 *
 * try {
 *   await transaction("place-order", placeOrder);
 * } catch (error) {
 *   if (error instanceof OutcomeUnknownError) {
 *     console.error("the order may have been placed", error.xid);
 *   }
 *   throw error;
 * }
 * ```
 */
export class OutcomeUnknownError extends VowError {
  override name = "OutcomeUnknownError";

  /** @internal */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof VowError && value.outcome === "unknown";
  }
}

/**
 * @internal Returns the factory of an error. Each `{}` in the message and the remedy stands for a detail. A detail that
 * is an error contributes its message, and becomes the cause.
 */
export function define<Details extends unknown[]>(
  code: string,
  errorClass: string,
  outcome: Outcome,
  retryable: boolean,
  message: string,
  remedy: string,
) {
  const create = (...details: Details): VowError => {
    const texts = details.map(describe);
    const fill = (text: string) => text.replaceAll("{}", () => texts.shift() ?? "");
    const description = { code, errorClass, outcome, retryable, detail: fill(message), remedy: fill(remedy) };

    const cause = details.find((detail) => detail instanceof Error);
    return outcome === "unknown" ? new OutcomeUnknownError(description, cause) : new VowError(description, cause);
  };
  return Object.assign(create, { code, retryable, remedy });
}

/** @internal Returns the message of an error, or any other value as text. */
export function describe(value: unknown): string {
  // Node.js reports a host with several addresses by an AggregateError, whose own message is empty.
  if (value instanceof AggregateError && !value.message) {
    return value.errors.map(describe).join("; ");
  }
  return value instanceof Error ? value.message : String(value);
}
