import { AsyncLocalStorage } from "node:async_hooks";

import { errors } from "../catalog.js";
import { type Client, client, rejectUnknownOptions, validTimeout } from "../client.js";
import { singleton } from "../context.js";
import { Tables } from "../database/tables.js";
import { writeToTable } from "../messages.js";
import { Deadline } from "../time.js";
import { type BaseTransaction, contextTransaction, inContext } from "../transaction/transaction.js";
import { Request } from "../wire/transport.js";
import { EXPIRED, Lease, lockFailure } from "./lease.js";

const MAX_WAIT_MS = 5000;
const MAX_HOLDING = 32;

export interface LockOptions {
  /** The longest wait, after which the request fails with VOW-5041. The default is the timeout of a transaction. */
  waitMs?: number;
  /** True if other shared holders may have the lock too. */
  shared?: boolean;
}

/** A lock that this process has acquired. A paused process can lose it without noticing, so protect writes with `fence()`. */
export interface Lock {
  readonly name: string;
  /** The fencing token, which is greater than those of all earlier holders. */
  readonly token: number;
  /** Aborts when the lock is lost or released. */
  readonly signal: AbortSignal;

  /**
   * Releases the lock. If it was acquired in a transaction that is still running and has not fenced with it, that transaction
   * cannot commit, because the next holder would miss its writes.
   */
  release(): Promise<void>;
}

const leases = singleton("leases", () => new WeakMap<Client, Promise<Lease>>());
/** The locks of the enclosing calls of withLock(), from which the leader detects deadlocks. */
const enclosing = singleton("enclosingLocks", () => new AsyncLocalStorage<LockRequest[]>());

/**
 * Runs the function while it holds a named lock, which excludes other callers in all processes. It is not reentrant.
 *
 * @example
 * ```ts
 * import { fence, transaction, withLock } from "vow-sdk";
 *
 * await withLock("nightly-report", { waitMs: 30_000 }, (lock) =>
 *   transaction("report", async () => {
 *     await fence("orders", lock);
 *     await orders.query("UPDATE purchase SET state = 'reported' WHERE state = 'shipped'");
 *   }),
 * );
 * ```
 */
export async function withLock<T>(
  name: string,
  options: LockOptions,
  work: (lock: Lock) => T | PromiseLike<T>,
): Promise<T> {
  const lock = (await acquireLock(name, options)) as LockRequest;
  try {
    return await enclosing.run([...(enclosing.getStore() ?? []), lock], async () => await work(lock));
  } finally {
    await lock.release();
  }
}

/**
 * Acquires a named lock, which the caller must release.
 *
 * @example
 * ```ts
 * import { acquireLock } from "vow-sdk";
 *
 * const lock = await acquireLock("leader", { waitMs: 3600_000 });
 * lock.signal.addEventListener("abort", () => process.exit(1));
 * ```
 */
export async function acquireLock(name: string, options: LockOptions = {}): Promise<Lock> {
  rejectUnknownOptions(options, "waitMs shared");
  const until = Deadline.after(validTimeout(options.waitMs ?? client().timeoutMs));
  return (await acquire(name, Boolean(options.shared), until))!;
}

/**
 * Acquires a named lock, unless it is held.
 *
 * @example
 * ```ts
 * import { tryLock } from "vow-sdk";
 *
 * const lock = await tryLock("nightly-report");
 * if (lock) {
 *   await placeOrder().finally(() => lock.release());
 * }
 * ```
 */
export async function tryLock(name: string, options: Pick<LockOptions, "shared"> = {}): Promise<Lock | undefined> {
  rejectUnknownOptions(options, "shared");
  return acquire(name, Boolean(options.shared), undefined);
}

/**
 * Fails the current transaction with VOW-5043 if a later holder of the lock has written to the resource. Otherwise no later
 * holder can write before the transaction has ended. Call it before the first read. The name and the token may also be those
 * of a lock that another process holds.
 *
 * @example
 * ```ts
 * import { fence, transaction } from "vow-sdk";
 *
 * function deposit(token: number) {
 *   return transaction("deposit", async () => {
 *     await fence("orders", { name: "ledger", token });
 *     await orders.query("UPDATE account SET balance = balance + 1");
 *   });
 * }
 * ```
 */
export function fence(resource: string, lock: Pick<Lock, "name" | "token"> & Partial<Lock>): Promise<void> {
  return inContext("fence()", (transaction) => {
    if (!transaction) {
      const remedy = "call it in the transaction of the writes that it protects";
      throw errors.badOptions("cannot call fence(): no transaction is active", remedy);
    }

    return transaction.track("fence()", async () => {
      const { name, token, signal } = lock;
      if (!Number.isSafeInteger(token) || token < 1) {
        throw errors.badOptions(
          `invalid token of the lock '${name}'`,
          "await the lock, and pass its token as a number",
        );
      }
      signal?.throwIfAborted();

      transaction.irreversibleWork++;
      const isLatest = await writeToTable(transaction, resource, "vow_fence", (_transaction, branch) =>
        new Tables(branch).fence(name, token),
      );
      if (!isLatest) {
        throw errors.lockIsLost(name, `a later holder has written to ${resource}`);
      }
      transaction.fencedLocks.add(name);
    });
  });
}

/** Without a deadline, returns nothing instead of waiting. */
async function acquire(name: string, shared: boolean, until: Deadline | undefined): Promise<Lock | undefined> {
  const transaction = contextTransaction();
  if (transaction?.kind === "saga") {
    const message = `cannot acquire a lock in the function of the saga '${transaction.name}', which runs repeatedly`;
    throw transaction.fail(errors.badOptions(message, "acquire it in a step"));
  }

  const lastAttempt = (until ?? Deadline.after(0)).plus(client().timeoutMs);
  while (!lastAttempt.hasPassed) {
    const request = new LockRequest(name, await currentLease(name), transaction);
    let state: string | undefined;
    try {
      state = await request.send(shared, until);
    } finally {
      // The request may be queued, or may have been granted without a response.
      if (state !== "held") {
        await request.lease.release(request.number);
      }
    }

    if (state === "held" || state === "busy") {
      return state === "held" ? request : undefined;
    }
  }
  throw errors.lockUnavailable(name, "each lease has expired before the lock was granted");
}

async function currentLease(lock: string): Promise<Lease> {
  const current = client();
  const known = leases.get(current);
  const lease = await known;
  if (lease?.isValid) {
    return lease;
  }

  // Another caller may have begun to open one meanwhile.
  if (leases.get(current) === known) {
    const opening = Lease.open(current, lock);
    leases.set(current, opening);
    opening.catch(() => leases.delete(current));
  }
  return leases.get(current) ?? currentLease(lock);
}

class LockRequest implements Lock {
  token = 0;
  readonly number: number;
  readonly #client = client();
  readonly #ended = new AbortController();
  #isReleased = false;

  constructor(
    readonly name: string,
    readonly lease: Lease,
    private readonly transaction: BaseTransaction | undefined,
  ) {
    this.number = lease.begin((cause) => this.#end(cause));
  }

  /** A timer may not have fired yet after a pause, so the lease is checked first. */
  get signal(): AbortSignal {
    if (!this.lease.isValid) {
      this.#end(EXPIRED);
    }
    return this.#ended.signal;
  }

  /** Repeats the request while it is queued. Returns its state, which is "ended" if the lease has. */
  async send(shared: boolean, until: Deadline | undefined): Promise<string> {
    const { name, lease } = this;
    const held = (enclosing.getStore() ?? []).filter((lock) => lock.lease === lease && !lock.signal.aborted);
    const fields = {
      name,
      shared,
      queue: Boolean(until),
      holding: held.slice(-MAX_HOLDING).map(({ number }) => number),
    };

    while (lease.isValid) {
      const waitMs = Math.min(until?.remainingMs ?? 0, MAX_WAIT_MS);
      const request = new Request(lease.pathOf(this.number), { ...fields, wait_ms: waitMs }, waitMs);
      const response = await this.#client.coordinator.sendFirst(request);
      const { status, state, token = 0, holder, cycle = [] } = response.body;

      if (status === 404) {
        lease.end();
      } else if (!state) {
        throw lockFailure(name, response);
      } else if (state === "deadlock") {
        throw errors.lockCycle(cycle.join(" -> "), name);
      } else if (state !== "waiting") {
        this.token = token;
        return lease.isValid ? state : "ended";
      } else if (!until || until.hasPassed) {
        throw errors.lockHeld(name, holder?.process || "another process");
      }
    }
    return "ended";
  }

  async release(): Promise<void> {
    if (this.#isReleased) {
      return;
    }
    this.#isReleased = true;
    this.#end("it has been released");

    // An obstacle, unlike a failure, does not hide the error with which the application may be leaving the lock.
    if (this.transaction?.isActive && !this.transaction.fencedLocks.has(this.name)) {
      this.transaction.addObstacle(
        errors.badOptions(
          `the lock '${this.name}' was released before its transaction committed`,
          "hold the lock around the transaction, or call fence() first; if the lock is unrelated, acquire it in " +
            "withoutTransaction()",
        ),
      );
    }
    await this.lease.release(this.number);
  }

  #end(cause: string): void {
    this.#ended.abort(errors.lockIsLost(this.name, cause));
  }
}
