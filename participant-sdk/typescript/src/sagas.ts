import { errors } from "./catalog.js";
import { client, rejectUnknownOptions } from "./client.js";
import type { VowError } from "./errors.js";
import { Deadline } from "./time.js";
import { traceparent } from "./tracing.js";
import { type BaseTransaction, inContext } from "./transaction/transaction.js";
import { formatLabels, type Labels, randomHex } from "./wire/names.js";
import type { Response } from "./wire/response.js";
import { Request } from "./wire/transport.js";

const MAX_REQUEST_BYTES = 512 << 10;
const MAX_WAIT_MS = 10_000;
const STATES = ["running", "compensating", "completed", "compensated", "forced"] as const;

export interface SagaOptions {
  /** Any value that JSON can represent. */
  input?: unknown;
  /** The idempotency key, with which a repeated start returns the first saga. A start in a transaction has none. */
  key?: string;
  labels?: Labels;
  /** The time after which a saga as code aborts, including its sleeps and waits. The default is 24 hours. */
  timeoutMs?: number;
}

export interface SagaStatus {
  state: (typeof STATES)[number];
  /** The reason for an abort. */
  reason?: string;
  result?: unknown;
  /** The reason why the result could not be computed. */
  resultError?: string;
}

/** The effect of a signal. It has "timed_out" if the step had stopped waiting. */
export type SignalResult = "accepted" | "duplicate" | "timed_out" | "saga_finished";

/**
 * Starts a saga, and returns its ID. In a transaction, the saga starts if and only if that commits.
 *
 * @param saga a definition, or the name of a saga as code that this service or another one has defined
 *
 * @example
 * ```ts
 * import { startSaga, transaction } from "vow-sdk";
 *
 * const approval = { name: "approval", steps: [{ name: "approve", wait_for: { signal: "approved" } }] };
 *
 * const id = await transaction("place-order", async () => {
 *   await placeOrder();
 *   return startSaga(approval, { input: { order: 4711 } });
 * });
 * ```
 */
export function startSaga(saga: object | string, options: SagaOptions = {}): Promise<string> {
  return inContext("startSaga()", (transaction) =>
    transaction ? startWithCommit(transaction, saga, options) : startAlone(saga, options),
  );
}

function startWithCommit(transaction: BaseTransaction, saga: object | string, options: SagaOptions): Promise<string> {
  return transaction.track("startSaga()", () => {
    if (options.key !== undefined) {
      throw errors.badOptions(
        "a saga that starts with a transaction cannot have a key",
        "remove the key; the saga starts exactly once with the commit",
      );
    }
    return transaction.addSaga(encodeStart(saga, options));
  });
}

async function startAlone(saga: object | string, options: SagaOptions): Promise<string> {
  // Without a key, a repeated request would start a second saga.
  const key = options.key ?? randomHex(32);
  const fields = { key, generated_key: options.key === undefined, traceparent: traceparent() };
  const request = new Request("/v1/sagas", { ...encodeStart(saga, options), ...fields });

  const response = await client().coordinator.sendFirst(request);
  if (!response.body.saga) {
    throw request.attemptsInDoubt > 0 ? errors.sagaStartInDoubt(key, response.describe()) : failure(response);
  }
  return response.body.saga;
}

/**
 * Sends a signal to the saga with this ID, or with this name and key. It cannot be a part of a transaction.
 *
 * @example
 * ```ts
 * import { signalSaga } from "vow-sdk";
 *
 * const result = await signalSaga({ name: "approval", key: "order-4711" }, "approved", { by: "ann" });
 * if (result === "timed_out") {
 *   console.warn("the approval came too late");
 * }
 * ```
 */
export async function signalSaga(
  saga: string | { name: string; key: string },
  signal: string,
  body: unknown = null,
): Promise<SignalResult> {
  await rejectInTransaction("signal");

  const fields = copyAsJson("signal", { body });
  const request =
    typeof saga === "string"
      ? new Request(`/v1/sagas/${encodeURIComponent(saga)}/signals/${encodeURIComponent(signal)}`, fields)
      : new Request("/v1/signals", { ...fields, saga_name: saga.name, key: saga.key, signal });

  const response = await client().coordinator.sendFirst(request);
  const result = response.body.result as SignalResult | undefined;

  // An earlier attempt may be what has finished the saga.
  if (request.attemptsInDoubt > 0 && (!result || result === "saga_finished")) {
    throw errors.sagaInDoubt("the signal may have arrived");
  }
  if (!result) {
    throw failure(response);
  }
  return result;
}

/**
 * Waits until the saga has finished, or for at most the timeout. Returns its status at that time.
 *
 * @example
 * ```ts
 * import { startSaga, waitForSaga } from "vow-sdk";
 *
 * const id = await startSaga("checkout", { key: "order-4711", input: { order: 4711 } });
 * const { state, reason } = await waitForSaga(id, 10_000);
 * if (state === "compensated") {
 *   console.warn("the checkout has failed:", reason);
 * }
 * ```
 */
export async function waitForSaga(id: string, timeoutMs: number): Promise<SagaStatus> {
  await rejectInTransaction("wait for");

  const until = Deadline.after(timeoutMs || 0);
  while (true) {
    const waitMs = Math.min(until.remainingMs, MAX_WAIT_MS);
    const request = new Request(`/v1/sagas/${encodeURIComponent(id)}/end?wait_ms=${waitMs}`, undefined, waitMs);
    const response = await client().coordinator.send(request, until, ({ verdict }) => verdict !== "overloaded");

    const { reason, result, result_error: resultError } = response.body;
    const state = STATES.find((known) => known === response.body.state);
    if (!state) {
      throw response.isRejection ? failure(response) : errors.sagaInDoubt(response.describe());
    }
    if ((state !== "running" && state !== "compensating") || until.hasPassed) {
      return { state, reason, result, resultError };
    }
  }
}

function encodeStart(saga: object | string, options: SagaOptions): object {
  rejectUnknownOptions(options, "input key labels timeoutMs");
  const { input = null, labels = {}, timeoutMs } = options;
  return copyAsJson("start", { saga, input, labels: formatLabels(labels), timeout_ms: timeoutMs });
}

/** A transaction sends the request only with its commit, and the application may change its objects until then. */
function copyAsJson(subject: string, fields: object): object {
  let json;
  try {
    json = JSON.stringify(fields);
  } catch (error) {
    throw errors.badOptions(error, "pass values that JSON can represent");
  }

  if (Buffer.byteLength(json) > MAX_REQUEST_BYTES) {
    throw errors.sagaRequestTooLarge(subject, Buffer.byteLength(json));
  }
  return JSON.parse(json) as object;
}

function rejectInTransaction(action: string): Promise<void> {
  return inContext("a saga", (transaction) => {
    if (transaction) {
      throw transaction.fail(
        errors.badOptions(`cannot ${action} a saga inside a transaction`, "do so after the commit"),
      );
    }
  });
}

function failure(response: Response): VowError {
  switch (response.verdict) {
    case "no_response":
    case "overloaded":
      return errors.sagaUnavailable(response.describe());
    case "denied":
      return errors.accessDenied("a saga", response.describe());
    default:
      return errors.sagaRequestRejected(response.describe());
  }
}
