import { errors } from "../catalog.js";
import { rejectUnknownOptions, warn } from "../client.js";
import { outside } from "../context.js";
import type { BarrierRows, Row, RowKey } from "../database/barriers.js";
import { preparedVote } from "../database/branch.js";
import { describe, OutcomeUnknownError, VowError } from "../errors.js";
import { ignore } from "../time.js";
import { BarrierTransaction } from "../transaction/callback.js";
import { resourceNamed } from "../transaction/resources.js";
import { type BaseTransaction, inContext, type Try } from "../transaction/transaction.js";
import { newTryPreparation, type Preparation, preparedName } from "../wire/names.js";
import { toJson } from "./json.js";
import { PhaseTwo } from "./phase-two.js";
import { requireValidName, worker } from "./worker.js";

/** The callbacks of a TCC action. Each runs in a local transaction of the resource, and its writes there take effect once. */
export interface ActionCallbacks<Payload, Result> {
  /** Checks and reserves, or throws. It may change the payload for the other callbacks, for example to add an ID. */
  try(payload: Payload): Result | PromiseLike<Result>;
  /** Uses the reservation. It is retried until it succeeds. */
  confirm?(payload: Payload): unknown;
  /** Reverts the try. It is retried until it succeeds. */
  cancel?(payload: Payload): unknown;
}

/** Runs the try in the current transaction, and returns its result. If it throws, the transaction cannot commit. */
export interface Action<Payload, Result = unknown> {
  (payload: Payload): Promise<Result>;
  readonly resource: string;
}

/**
 * Defines an operation that holds a reservation instead of a lock, and needs no prepared transactions. Its try commits
 * immediately. Vow then runs its confirm if the transaction commits, and otherwise its cancel. Define it at startup, in every
 * process that uses the resource. The payload is stored as JSON.
 *
 * @example
 * ```ts
 * import { defineAction, transaction } from "vow-sdk";
 *
 * const reserve = defineAction("stock", "reserve", {
 *   try: (count: number) => stock.query("UPDATE item SET quantity = quantity - ?", [count]),
 *   cancel: (count) => stock.query("UPDATE item SET quantity = quantity + ?", [count]),
 * });
 *
 * await transaction("place-order", async () => {
 *   await reserve(2);
 *   await placeOrder();
 * });
 * ```
 */
export function defineAction<Payload, Result = unknown>(
  resource: string,
  name: string,
  callbacks: ActionCallbacks<Payload, Result>,
): Action<Payload, Result> {
  resourceNamed(resource);
  requireValidName("action", name);
  rejectUnknownOptions(callbacks, "try confirm cancel");
  if (typeof callbacks.try !== "function" || typeof (callbacks.cancel ?? callbacks.confirm) !== "function") {
    throw errors.badOptions(`the action '${name}' lacks a callback`, "pass `try`, and a `cancel` that reverts it");
  }

  const phaseTwo = (worker.handlers.resources.get(resource) as PhaseTwo | undefined) ?? new PhaseTwo(resource);
  phaseTwo.actions.set(name, callbacks);
  worker.define("resources", resource, phaseTwo);

  const subject = `the action '${name}'`;
  const action = (payload: Payload) =>
    inContext(subject, (transaction) => {
      if (!transaction) {
        throw errors.badOptions(
          `cannot try '${name}': no transaction is active`,
          "call it inside transaction(), or in a request that has joined one",
        );
      }
      return transaction.track(subject, () => {
        // After a second definition, as in a reload of the module, this try must still match the confirm and the cancel.
        const latest = phaseTwo.actions.get(name) as typeof callbacks;
        const branch = new TccBranch(transaction, phaseTwo, resource, name);
        return branch.try(toJson(payload), (decoded) => latest.try(decoded as Payload));
      });
    });
  return Object.assign(action, { resource });
}

/*
 *   trying --the commit is sent--> undecided --takeVote()--> voted
 *      \                            |     \--onRolledBack()--/
 *       \--> finished <--rollBack()-+--> cancel_failed, until a later rollBack() succeeds
 *
 * Once it has voted, any process of the resource may finish it.
 */
type State = "trying" | "undecided" | "voted" | "cancel_failed" | "finished";

class TccBranch implements Try {
  readonly preparation: Preparation;
  #state: State = "trying";
  #tableId = 0;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly transaction: BaseTransaction,
    private readonly phaseTwo: PhaseTwo,
    private readonly resource: string,
    private readonly action: string,
  ) {
    this.preparation = newTryPreparation(transaction.path, resource, transaction.tries.length);
    transaction.tries.push(this);
  }

  get hasVoted(): boolean {
    return this.#state === "voted";
  }

  get hasFailedCancel(): boolean {
    return this.#state === "cancel_failed";
  }

  try<T>(payload: string, callback: (payload: unknown) => T | PromiseLike<T>): Promise<T> {
    this.transaction.addEffect();
    this.transaction.irreversibleWork++;

    const running = this.#run(payload, callback);
    this.#ended = running.catch(ignore);
    return running;
  }

  takeVote(): object {
    this.#state = "voted";
    return preparedVote(this.preparation, this.resource, this.#tableId);
  }

  onRolledBack(): void {
    if (this.#state === "voted") {
      this.#state = "undecided";
    }
  }

  async rollBack(): Promise<void> {
    await this.#ended;
    if (this.#state !== "undecided" && this.#state !== "cancel_failed") {
      return;
    }

    const xid = this.transaction.knownXid!;
    try {
      await outside(() => this.phaseTwo.finish(xid, this.preparation, /* isCommit */ false));
      this.#state = "finished";
    } catch (error) {
      warn(`cannot cancel '${this.action}' of ${xid} yet; Vow retries`, error);
      this.#state = "cancel_failed";
    }
  }

  async #run<T>(payload: string, callback: (payload: unknown) => T | PromiseLike<T>): Promise<T> {
    const { transaction, preparation, action } = this;
    const key = { xid: await transaction.requireXid(), preparation, kind: "tcc", action };
    await worker.requireAccepted(transaction.deadline);

    const local = new BarrierTransaction(action, resourceNamed(this.resource), transaction);
    try {
      return await local.run((rows) => runTry(rows, key, payload, callback));
    } catch (error) {
      if (error instanceof OutcomeUnknownError) {
        throw errors.tryInDoubt(preparation.branch, error);
      }

      // The application's own refusal is no error of the SDK, so a called service can still report it as an expected one.
      if (!(error instanceof VowError)) {
        const remedy = "let its failure end the transaction";
        transaction.preventCommit(`the try of '${action}' has failed: ${describe(error)}`, remedy);
      }
      throw error;
    } finally {
      // After a failed commit, the rollback cancels whatever has taken effect.
      this.#tableId = local.tableIdOfCommit ?? 0;
      this.#state = local.tableIdOfCommit === undefined ? "finished" : "undecided";
    }
  }
}

/** The row precedes the work, so that a contended row is locked only from the callback's statement to the commit. */
async function runTry<T>(
  rows: BarrierRows,
  key: RowKey,
  stored: string,
  callback: (payload: unknown) => T | PromiseLike<T>,
): Promise<T> {
  if (!(await rows.add(key, "prepared", stored))) {
    throw whyNotAdded(key, await rows.find(key));
  }

  // The try gets a decoded copy, so that it sees what its cancel will see.
  const payload: unknown = JSON.parse(stored);
  const result = await callback(payload);

  const changed = toJson(payload);
  if (changed !== stored) {
    await rows.set(key, "prepared", changed);
  }
  return result;
}

function whyNotAdded({ xid, preparation }: RowKey, row: Row | undefined): VowError {
  switch (row?.state) {
    case undefined:
      return errors.databaseDeadlinePassed(preparedName(xid, preparation), "be tried");
    case "cancelled":
      return errors.alreadyCancelled(preparation.branch);
    case "committed":
      return errors.alreadyCommitted(preparation.branch);
    default:
      return errors.alreadyTried(preparation.branch, row!.action);
  }
}
