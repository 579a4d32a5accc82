import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { client, rejectUnknownOptions, validTimeout } from "../client.js";
import { storage, within } from "../context.js";
import type { Branch } from "../database/branch.js";
import { type Isolation, validIsolation } from "../database/statements.js";
import { describe, OutcomeUnknownError, VowError } from "../errors.js";
import { Deadline, ignore, settlesWithin } from "../time.js";
import { traced, traceparent } from "../tracing.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import { formatLabels, isTcc, type Labels, ROOT_PATH, truncate, XID } from "../wire/names.js";
import type { Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";
import type { CallMode } from "../wire/uses.js";
import type { Transaction } from "./api.js";
import { requireValidMode } from "./calls.js";
import { type SessionUse, useOptionalSession } from "./shared.js";
import { BaseTransaction, GRACE_MS, inContext, WAIT_FINISHED_MS } from "./transaction.js";

const INITIAL_BACKOFF_MS = 10;
const MAX_BACKOFF_MS = 2000;
const MAX_SAGAS = 16;

export interface TransactionOptions {
  /** The name in errors, traces and the console. */
  name: string;
  /** The time limit of each attempt, and the time after which no further one begins. The default is 10 s. */
  timeoutMs?: number;
  /** The greatest number of attempts after transient failures. The default is 1. The function must be safe to repeat. */
  maxAttempts?: number;
  /** The treatment of a call that uses a database which the transaction has already written. The default is "single". */
  calls?: CallMode;
  /** The level in all databases of this process. The default is the server's on PostgreSQL, and READ COMMITTED on MySQL. */
  isolation?: Isolation;
  /** True if services with Seata's client may join. */
  registered?: boolean;
  labels?: Labels;
}

type Work<T> = (transaction: Transaction) => T | PromiseLike<T>;

/** Ends an attempt whose function has returned an HTTP response with an error status. */
class ErrorResponse {
  constructor(readonly response: unknown) {}
}

/**
 * Runs the function in a transaction, and returns its result. The transaction commits if the function returns, and rolls
 * back if it throws or returns a new `Response` with an error status. The function runs once, unless `maxAttempts` allows
 * more. Inside another transaction, the function joins that one.
 *
 * @throws OutcomeUnknownError if the transaction may have committed
 *
 * @example
 * ```ts
 * import { transaction } from "vow-sdk";
 *
 * await transaction({ name: "place-order", timeoutMs: 5000 }, async () => {
 *   await orders.query("INSERT INTO purchase (item) VALUES ('lamp')");
 *   await stock.query("UPDATE item SET quantity = quantity - 1 WHERE name = 'lamp'");
 * });
 * ```
 */
export function transaction<T>(nameOrOptions: string | TransactionOptions, work: Work<T>): Promise<T> {
  const options = () => validate(nameOrOptions, work);
  return inContext("transaction()", (outer) =>
    outer ? join(outer, outer.guard("transaction()", options), work) : begin(options(), work),
  );
}

async function begin<T>(options: TransactionOptions, work: Work<T>): Promise<T> {
  const { maxAttempts = 1, timeoutMs } = options;
  const lastStart = Deadline.after(timeoutMs!);

  let attempt: Attempt | undefined;
  const attributes = () => ({ "vow.name": options.name, "vow.xid": attempt?.knownXid, "vow.outcome": "committed" });

  const repeat = async (): Promise<T> => {
    for (let number = 1; ; number++) {
      attempt = new Attempt(options, attempt);
      try {
        return await attempt.run(work);
      } catch (thrown) {
        const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** (number - 1)) * (1 - Math.random() / 2);
        await attempt.retryOrThrow(thrown, () => number < maxAttempts && backoffMs < lastStart.remainingMs);
        await sleep(backoffMs);
      }
    }
  };

  try {
    return await traced("vow.transaction", attributes, repeat);
  } catch (error) {
    if (error instanceof ErrorResponse) {
      return error.response as T;
    }
    throw error;
  }
}

/** One attempt at a transaction that this process has begun, and whose outcome it requests. */
class Attempt extends BaseTransaction {
  readonly kind = "initiator";
  readonly #options: TransactionOptions;
  readonly #timeoutMs: number;
  /** The xid of the earliest attempt that has had one. */
  readonly #retryOf: string | undefined;
  readonly #sagas: object[] = [];

  #xidRequest: Promise<string> | undefined;
  /** The session's expiry rolls the transaction back, so it stays open until the end. */
  #sessionUse: SessionUse | undefined;
  /** True once any party besides one branch may know the transaction. */
  #needsTwoPhases = false;
  #hasRequestedCommit = false;

  constructor(options: TransactionOptions, previous: Attempt | undefined) {
    const timeoutMs = options.timeoutMs ?? client().timeoutMs;
    super(options.name, ROOT_PATH, Deadline.after(timeoutMs), options.calls);

    this.#options = options;
    this.#timeoutMs = timeoutMs;
    this.#retryOf = previous && (previous.#retryOf ?? previous.knownXid);
    this.labels = options.labels ?? {};
    this.requireIsolation(options.isolation);
  }

  async run<T>(work: Work<T>): Promise<T> {
    const start = async () => {
      // A registered transaction exists at the coordinator before any work.
      if (this.#options.registered) {
        await this.xid();
      }

      // A function that is stuck must not keep the caller waiting.
      const running = (async () => await work(this))();
      if (!(await settlesWithin(this.deadline.remainingMs + GRACE_MS, running))) {
        throw this.failure!;
      }

      const result = requireSettled(this, await running);
      if (isErrorResponse(result)) {
        throw new ErrorResponse(result);
      }
      return result;
    };

    const running = this.span("vow.attempt", "committed", () => this.execute(start));
    const result = await running.finally(() => this.#sessionUse?.release());
    await this.runCallbacks();
    return result;
  }

  /** Returns if another attempt is to follow this failed one. Otherwise it throws the transaction's error. */
  async retryOrThrow(thrown: unknown, mayRetry: () => boolean): Promise<void> {
    const error = this.#errorFor(thrown);

    // The thrown error alone does not decide, because it may come from another transaction.
    const isRetryable = Boolean(this.failure?.retryable) && !(error instanceof OutcomeUnknownError);
    const willRetry = () => isRetryable && this.failure!.code !== errors.noCoordinator.code && mayRetry();

    // The application may retry by itself, so an error is retryable only once no write of this attempt is visible.
    const hasOpenTries = this.hasFailedCancel || this.calls.preparations.some(isTcc);
    const mayHaveVisibleWrites = this.isRegistered || (isRetryable && hasOpenTries);
    if (mayHaveVisibleWrites && this.failure?.outcome !== "unknown") {
      const hasFinished = await this.#awaitRollback(error, willRetry() ? this.#timeoutMs : WAIT_FINISHED_MS);
      if (!hasFinished && isRetryable) {
        throw this.fail(errors.rollbackUnfinished(this.name, error));
      }
    }

    if (!willRetry()) {
      throw error;
    }
  }

  override async addSaga(saga: object): Promise<string> {
    if (this.isRegistered) {
      throw errors.registeredSaga();
    }
    if (this.#sagas.length === MAX_SAGAS) {
      throw errors.badOptions(`a transaction can start at most ${MAX_SAGAS} sagas`, "use several transactions");
    }

    const index = this.#sagas.push(saga) - 1;
    this.addEffect();

    const xid = await this.requireXid();
    return index === 0 ? xid : `${xid}.${index}`;
  }

  requireXid(): Promise<string> {
    this.#needsTwoPhases = true;
    return this.xidForBegin();
  }

  xidForBegin(): Promise<string> {
    return (this.#xidRequest ??= this.#begin());
  }

  protected async complete(): Promise<void> {
    if (!this.#needsTwoPhases && this.branches.length <= 1) {
      return this.branches[0]?.commit();
    }

    await Promise.all(this.branches.map((branch) => this.#endIfOnlyRead(branch)));
    await this.prepareBranches();

    // Even a call that lists no branch needs the leader, which knows any that a gateway has dropped from the response.
    if (this.isRegistered) {
      await this.#voteAsRegistered();
    } else if (this.calls.count === 0 && this.preparations.length === 0 && this.#sagas.length === 0) {
      return;
    }
    await this.span("vow.decision", "committed", () => this.#requestCommit());
  }

  protected async abandon(): Promise<void> {
    // Called services and early votes hold their locks until the coordinator knows. A registered rollback follows in
    // retryOrThrow().
    const hasCalled = this.calls.count > 0 && this.knownXid !== undefined;
    const hasVoted = this.voters.some((branch) => branch.hasVoted);
    const mayNotify = !this.#hasRequestedCommit && !this.isRegistered;
    const notifying = mayNotify && (hasCalled || hasVoted) && this.#requestRollback();
    await this.rollBackBranches();

    // A scan repeats a failed cancel only once the transaction is decided.
    const response = await (notifying || (mayNotify && this.hasFailedCancel && this.#requestRollback()));
    if (response && response.verdict === "rolled_back") {
      this.voters.forEach((branch) => branch.onRolledBack(response));
      await this.rollBackBranches();
    }
  }

  /** A branch that has only read needs neither a prepare nor prepared transactions. */
  async #endIfOnlyRead(branch: Branch): Promise<void> {
    if (await branch.hasOnlyRead()) {
      await branch.rollBack();
      this.removeBranch(branch);
    }
  }

  /** Libraries wrap the SDK's errors, or drop them. Only a service's refusal is left to the application to describe. */
  #errorFor(thrown: unknown): unknown {
    const failure = this.failure;
    const isRefusal = failure?.code === errors.serviceFailed.code && !failure.retryable;

    // A refusal would recur, and may have caused a later transient error.
    const invitesRetry = thrown instanceof VowError && thrown.retryable;
    if (!failure || (isRefusal && !invitesRetry) || thrown instanceof OutcomeUnknownError) {
      return thrown;
    }
    return failure;
  }

  async #begin(): Promise<string> {
    const timeoutS = Math.max(1, Math.ceil(this.deadline.remainingMs / 1000));
    if (!this.#options.registered) {
      this.#sessionUse = useOptionalSession(this.client);
      this.knownXid = this.#sessionUse?.session.newXid(timeoutS);
    }
    if (this.knownXid) {
      return this.knownXid;
    }

    const request = this.#options.registered
      ? new Request("/v1/registered", { timeout_ms: this.#timeoutMs, name: this.name })
      : new Request("/v1/transactions", { timeout_s: timeoutS });

    const response = await this.sendFirst(request);
    const { xid = "" } = response.body;
    if (!XID.test(xid)) {
      throw response.toError(this.name);
    }
    return (this.knownXid = xid);
  }

  async #voteAsRegistered(): Promise<void> {
    const refusal = await this.vote();
    if (refusal) {
      const hasError = refusal.verdict === "rolled_back" || refusal.isRejection;
      throw hasError ? refusal.toError(this.name) : errors.deadlinePassed(this.name, "vote");
    }
  }

  async #requestCommit(): Promise<void> {
    const xid = this.knownXid!;

    // A registered commit covers every branch that has voted.
    const work = this.isRegistered
      ? { preparations: [] }
      : {
          preparations: this.preparations,
          votes: this.voters.map((branch) => ({ ...branch.takeVote(), xid })),
          sagas: this.#sagas,
        };

    this.#hasRequestedCommit = true;
    const request = this.#request("commit", work, WAIT_FINISHED_MS);
    const response = await this.client.coordinator.send(request, this.deadline.plus(this.client.outcomeTimeoutMs));

    // An earlier attempt may have been accepted, so only a rollback settles a rejected commit.
    let verdict = response.verdict;
    if (response.isRejection) {
      verdict = (await this.#requestRollback()).verdict === "rolled_back" ? "rolled_back" : "no_response";
    }

    switch (verdict) {
      case "committed":
      case "nothing_to_commit":
        this.hasUnfinishedBranches = Boolean(response.body.unfinished);
        return;
      case "rolled_back":
        this.voters.forEach((branch) => branch.onRolledBack(response));
        throw response.toError(this.name);
      case "forgotten":
        throw response.toError(this.name);
      default:
        throw errors.inDoubt(this.name, response.describe());
    }
  }

  #requestRollback(): Promise<Response> {
    const reason = this.failure ? `${this.failure.code}: ${this.failure.detail}` : "the application has failed";
    const request = this.#request("rollback", { reason: truncate(reason, 256) });
    return this.client.coordinator.send(request, Deadline.after(CALL_TIMEOUT_MS));
  }

  /** Requests the rollback, and returns whether it has finished. Until then, AT and TCC branches have visible writes. */
  async #awaitRollback(cause: unknown, timeoutMs: number): Promise<boolean> {
    const isFinal = ({ verdict, body }: Response) =>
      verdict === "committed" || (verdict === "rolled_back" && !body.unfinished);
    const until = Deadline.after(timeoutMs);
    const { verdict } = await this.client.coordinator.send(
      this.#request("rollback", {}, WAIT_FINISHED_MS),
      until,
      isFinal,
    );

    if (verdict === "committed") {
      throw this.fail(errors.committedByOther(this.name, cause));
    }

    // The coordinator does not know a try that has not voted.
    await this.rollBackBranches();
    return verdict === "rolled_back" && !this.hasFailedCancel;
  }

  #request(action: "commit" | "rollback", fields: object, waitMs?: number): Request {
    const labels = [...formatLabels(this.labels), ...(this.#retryOf ? [`retry_of=${this.#retryOf}`] : [])];
    const body = { name: this.name, labels, traceparent: traceparent(), wait_finished_ms: waitMs, ...fields };
    return Request.about(this.knownXid!, action, body, waitMs);
  }
}

/** Runs the function in an outer transaction. It is not retried by itself, and its failure prevents the commit. */
function join<T>(
  outer: BaseTransaction,
  { name, isolation, labels = {} }: TransactionOptions,
  work: Work<T>,
): Promise<T> {
  const preventCommit = (reason: string) =>
    outer.preventCommit(
      `the nested transaction '${name}' ${reason}`,
      "let its failure end the transaction; to revert only a part of the work, use your library's own transaction",
    );

  return outer.track(`the transaction '${name}'`, async () => {
    outer.requireIsolation(isolation);
    outer.label(labels);

    let end = ignore;
    const ended = new Promise<void>((resolve) => (end = resolve));
    const nesting = [...(storage.getStore()?.nesting ?? []), ended];
    try {
      const result = requireSettled(outer, await within({ transaction: outer, nesting }, () => work(outer)));
      if (isErrorResponse(result)) {
        preventCommit("has returned an error response");
      }
      return result;
    } catch (error) {
      preventCommit(`has failed: ${describe(error)}`);
      throw error;
    } finally {
      outer.lockHolders.delete(ended);
      end();
    }
  });
}

function validate(nameOrOptions: string | TransactionOptions, work: unknown): TransactionOptions {
  const options = typeof nameOrOptions === "string" ? { name: nameOrOptions } : nameOrOptions;
  if (typeof options?.name !== "string" || typeof work !== "function") {
    throw errors.badOptions("invalid arguments for transaction()", "pass a name or the options, and then a function");
  }

  rejectUnknownOptions(options, "name timeoutMs maxAttempts calls isolation registered labels");
  if (!((options.maxAttempts ?? 1) >= 1)) {
    throw errors.badOptions(`invalid number of attempts for '${options.name}'`, "make it at least 1");
  }
  requireValidMode(options.calls ?? "single", `'${options.name}'`, Boolean(options.registered));
  formatLabels(options.labels ?? {});

  return {
    ...options,
    name: truncate(options.name, 64),
    timeoutMs: validTimeout(options.timeoutMs ?? client().timeoutMs),
    isolation: validIsolation(options.isolation),
  };
}

/** Rejects a result that stands for work which would run after the commit, or never. */
function requireSettled<T>(transaction: BaseTransaction, result: T): T {
  const has = (value: unknown, method: string) =>
    typeof (value as Record<string, unknown> | null)?.[method] === "function";

  if (Array.isArray(result) && has(result[0], "then")) {
    throw transaction.fail(
      errors.notAwaited(transaction.name, "the array of promises or queries that it has returned"),
    );
  }
  if (has(result, "subscribe") || (has(result, "next") && has(result, "throw"))) {
    throw transaction.fail(errors.notAwaited(transaction.name, "the observable or generator that it has returned"));
  }
  return result;
}

/** A response from fetch() has another type, and may be an expected error. */
function isErrorResponse(result: unknown): boolean {
  // Hono's next() turns an exception into the response of the context that it returns.
  const context = result as { finalized?: boolean; error?: unknown; res?: unknown } | undefined;
  if (context?.finalized === true) {
    return context.error !== undefined || isErrorResponse(context.res);
  }

  const isResponse = Object.prototype.toString.call(result) === "[object Response]";
  return (
    isResponse && (result as globalThis.Response).status >= 400 && (result as globalThis.Response).type === "default"
  );
}
