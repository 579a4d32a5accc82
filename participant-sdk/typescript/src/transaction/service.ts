import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { MAX_TIMEOUT_MS, warn } from "../client.js";
import { outside, singleton } from "../context.js";
import { Deadline } from "../time.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import { type Context, deadlineOf, formatBranches } from "../wire/names.js";
import type { Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";
import type { HandlerResult, ServeResult } from "./api.js";
import { isClientError, isSuccess } from "./calls.js";
import { problem } from "./problem.js";
import { resources } from "./resources.js";
import { BaseTransaction, WAIT_FINISHED_MS } from "./transaction.js";

const INITIAL_POLL_MS = 5;
const MAX_POLL_MS = 500;

/** The requests of registered transactions that this process has served, each until its deadline. */
const served = singleton("served", () => ({ deadlines: new Map<string, Deadline>(), sizeAfterSweep: 0 }));

/** Ends a request whose handler has responded with a status that rolls back. */
export class UnsuccessfulStatus extends Error {
  override name = "UnsuccessfulStatus";

  constructor(readonly status: number) {
    super(`the handler has responded with ${status}`);
  }
}

/** The work of one request in its caller's transaction. It ends with the votes of its branches. */
export class ServedRequest extends BaseTransaction {
  readonly kind = "service";
  readonly #xid: string;
  readonly #mayBeUnused: boolean;
  #isDuplicate = false;

  constructor(name: string, { xid, path }: Context, mayBeUnused: boolean) {
    // A forged xid can have any deadline.
    super(name, path, Deadline.after(Math.min(deadlineOf(xid) - Date.now(), MAX_TIMEOUT_MS)));

    this.#xid = this.knownXid = xid;
    this.#mayBeUnused = mayBeUnused;
  }

  /** Runs the handler. Throws its error if it has no response, and the SDK has no error either. */
  async serve(handle: () => Promise<HandlerResult>): Promise<ServeResult> {
    try {
      await this.span("vow.serve", "prepared", () => this.execute(() => this.#handle(handle)));
    } catch (error) {
      if (!(error instanceof UnsuccessfulStatus) && !this.failure) {
        throw error;
      }
      return this.#resultOfFailure(error instanceof UnsuccessfulStatus ? error.status : 500);
    }

    if (this.callbacks.length > 0) {
      void outside(() => this.#runCallbacksAfterCommit());
    }
    return { kind: "handler", branches: formatBranches(this.preparations) };
  }

  async requireXid(): Promise<string> {
    return this.#xid;
  }

  async xidForBegin(): Promise<string> {
    return this.#xid;
  }

  override onTransientError(error: unknown, isLockTimeout: boolean): void {
    this.fail((isLockTimeout ? errors.callWaitedForLock : errors.transient)(this.name, error));
  }

  protected async complete(): Promise<void> {
    if (this.branches.length === 0 && this.calls.count === 0 && !this.#mayBeUnused) {
      throw errors.handlerUnused(this.name);
    }

    await this.prepareBranches();
    const refusal = await this.vote();
    if (refusal) {
      throw refusal.verdict === "rolled_back"
        ? refusal.toError(this.name)
        : errors.inDoubt(this.name, refusal.describe());
    }
  }

  protected async abandon(): Promise<void> {
    await this.rollBackBranches();

    // A Seata caller could ignore the failure, and commit the part of the request that has voted.
    const mayHaveLeftWork = this.calls.count > 0 || this.branches.some((branch) => branch.hasVoted);
    if (this.isRegistered && (mayHaveLeftWork || this.#isDuplicate)) {
      await this.#refuse();
    }
  }

  async #handle(handle: () => Promise<HandlerResult>): Promise<void> {
    this.#isDuplicate = this.isRegistered && !claim(this.#xid + this.path, this.deadline);
    if (this.#isDuplicate) {
      throw this.fail(errors.duplicatePath(this.name));
    }

    const { status, branches } = await handle();
    if (branches) {
      this.guard(this.name, () => this.calls.addRelayed(this.name, branches));
    }

    // A client that follows a redirect would take the next response for the success of this request.
    if (status >= 300 && status < 400 && status !== 304) {
      throw this.fail(
        errors.badOptions(
          `'${this.name}' has responded with a redirect, which rolls back its work`,
          "respond with 2xx in a transaction, or call the final address",
        ),
      );
    }
    if (!isSuccess(status)) {
      throw new UnsuccessfulStatus(status);
    }
  }

  /** A handler may have caught the SDK's error. Its own status stands only if a retry would not change it. */
  #resultOfFailure(status: number): ServeResult {
    const error = this.failure;
    if (error && !error.retryable && error.code !== errors.serviceFailed.code) {
      warn(`'${this.name}' has failed`, error);
    }
    if (error && (error.retryable || status >= 500)) {
      return problem(error);
    }

    const isExpectedError = isClientError(status) && status !== 429 && !error && this.calls.count === 0;
    return { kind: "handler", branches: isExpectedError ? formatBranches([]) : undefined };
  }

  async #refuse(): Promise<void> {
    const [resource = "relay"] = [...this.branches.map((branch) => branch.database.name), ...resources.keys()];
    const vote = Request.about(this.#xid, "votes", { branch: "refusal", nonce: 1, resource, vote_kind: "refused" });

    // An overloaded node still accepts the caller's commit.
    const isFinal = ({ verdict }: Response) => verdict !== "undecided" && verdict !== "overloaded";
    const response = await this.client.coordinator.send(vote, this.deadline.plus(CALL_TIMEOUT_MS), isFinal);
    if (response.verdict !== "rolled_back" || response.body.reason === "preparation_mismatch") {
      warn(`'${this.name}' has failed, but could not roll back ${this.#xid}: ${response.describe()}`);
    }
  }

  /** Polls until the commit is visible. The timers keep the process alive, so that it can shut down gracefully. */
  async #runCallbacksAfterCommit(): Promise<void> {
    let until = this.deadline.plus(this.client.outcomeTimeoutMs);
    let isCommitted = false;

    for (let delay = INITIAL_POLL_MS; !until.hasPassed; delay = Math.min(2 * delay, MAX_POLL_MS)) {
      await sleep(delay);
      const { outcome, body } = await this.client.coordinator.send(
        Request.about(this.#xid, "outcome"),
        until,
        () => true,
      );
      if (outcome === "rolled_back") {
        return;
      }

      if (outcome === "committed" && !isCommitted) {
        isCommitted = true;
        until = Deadline.after(WAIT_FINISHED_MS);
      }
      if (outcome === "committed" && !body.unfinished) {
        break;
      }
    }

    if (isCommitted) {
      await this.runCallbacks();
    } else {
      warn(`the callbacks of '${this.name}' are dropped, because the outcome of ${this.#xid} is unknown`);
    }
  }
}

/** Returns false if an earlier request has had this key. An idle SDK has no timer, so growth triggers the expiry. */
function claim(key: string, deadline: Deadline): boolean {
  const { deadlines } = served;
  if (deadlines.size > 2 * served.sizeAfterSweep) {
    deadlines.forEach((until, earlier) => until.hasPassed && deadlines.delete(earlier));
    served.sizeAfterSweep = deadlines.size;
  }

  const isNew = !deadlines.has(key);
  deadlines.set(key, deadline);
  return isNew;
}
