// Serves a saga's HTTP step, or its compensation, so that its database work takes effect at most once.
//
// The coordinator repeats a request until it gets a response, and a request can be delayed for any time. If the response
// to a charge is lost, the repetition would charge again. If the saga gives up and sends the refund while the charge is
// still in the network, the refund would return money that was never taken, and the charge would follow it.
//
// The rule is that the step and its compensation first lock the same row of vow_branch, and change it in the same local
// transaction as the handler's work. A step stores its response there, and a repetition returns that without calling
// the handler. A compensation marks the row as cancelled, and calls its handler only if the step had committed, or if an
// operator requests it for a step without a row. A step that arrives after its compensation finds the mark, and is refused.
import { errors } from "../catalog.js";
import { warn } from "../client.js";
import type { Database } from "../database/branch.js";
import { type StepRow, Tables } from "../database/tables.js";
import { VowError } from "../errors.js";
import type { Step } from "../wire/names.js";
import type { ServeResult } from "./api.js";
import { CallbackTransaction } from "./callback.js";
import { isSuccess } from "./calls.js";
import type { ExaminedResult } from "./failures.js";
import { handlerResponse, problem } from "./problem.js";
import { FailureResponse } from "./service.js";

const REFUSALS = [402, 422];

/**
 * The local transaction of a step or its compensation. The handler's work follows a savepoint, because a refusal commits
 * the row without that work.
 */
export class StepTransaction extends CallbackTransaction {
  readonly #step: Step;
  readonly #tables: Tables;
  /** The response for a failure with a 2xx, which the coordinator would take for a success. */
  #replacement: ServeResult | undefined;

  /** `isManual` is true for a compensation that an operator has requested. */
  constructor(
    step: Step,
    database: Database,
    private readonly isManual: boolean,
  ) {
    super(step.name, database);

    this.#step = step;
    this.#tables = new Tables(this.branch);
  }

  /** After an error of the SDK, the status is 500, so that the coordinator repeats the request. */
  async serve(handle: () => Promise<ExaminedResult>): Promise<ServeResult> {
    const outcome = this.#step.isCompensation ? "compensated" : "completed";
    try {
      const run = () => this.execute(async () => (await this.#storedResponse()) ?? (await this.#handle(handle)));
      const result = await this.span("vow.saga_step", outcome, run, { "vow.xid": this.#step.xid });
      await this.runCallbacks();
      return result;
    } catch (error) {
      if (this.failure) {
        warn(`the saga step '${this.name}' has failed`, this.failure);
        return problem(this.failure, 500);
      }
      if (error instanceof FailureResponse) {
        return this.#replacement ?? handlerResponse();
      }
      throw error;
    }
  }

  /** Locks the row. Returns nothing if the handler has to run. */
  #storedResponse(): Promise<ServeResult | undefined> {
    return this.#withRow(async () => {
      const row = await this.#tables.lockStep(this.#step);
      const stored = this.#step.isCompensation ? await this.#beginCompensation(row) : this.#responseOfStep(row);
      if (!stored) {
        await this.branch.execute("savepoint vow_work");
      }
      return stored;
    });
  }

  async #beginCompensation(row: StepRow): Promise<ServeResult | undefined> {
    // Change the row before the handler runs. A handler that wrongly commits the local transaction then commits the row
    // with its work. Otherwise each repetition of the request would compensate again.
    await this.#tables.setStep(this.#step, "cancelled");

    const hasEffect = row.state === "committed" || (row.isNew && this.isManual);
    return hasEffect ? undefined : json(200, Buffer.from("null"));
  }

  #responseOfStep({ nonce, state, payload, isNew }: StepRow): ServeResult | undefined {
    // A compensation has erased the stored response.
    if (payload.length === 0) {
      return json(422, Buffer.from('{"reason": "the step has been compensated"}'));
    }

    // After a refusal, the coordinator may try the step again under a new key. The nonce identifies the refused key.
    const hasNewKey = state === "cancelled" && this.#step.generation + 1 > nonce;
    return isNew || hasNewKey ? undefined : json(Number(payload.subarray(0, 3).toString()), payload.subarray(3));
  }

  async #handle(handle: () => Promise<ExaminedResult>): Promise<ServeResult> {
    const { status, body, hasFailed } = await handle();
    if (hasFailed) {
      this.#replacement = { kind: "replacement", status: 500, headers: {}, body };
      throw new FailureResponse(status);
    }

    const isRefusal = !this.#step.isCompensation && REFUSALS.includes(status);
    if (!isRefusal && (!isSuccess(status) || status === 202)) {
      throw new FailureResponse(status);
    }

    // End the work first. A late statement of the handler would follow the return to the savepoint, and commit.
    if (isRefusal) {
      this.forgetWork();
    }
    await this.endWork();

    // Both statements fail if the handler has ended the transaction.
    await this.#withRow(async () => {
      await this.branch.execute(isRefusal ? "rollback to savepoint vow_work" : "release savepoint vow_work");
      if (!this.#step.isCompensation) {
        const response = Buffer.concat([Buffer.from(String(status)), body]);
        await this.#tables.setStep(this.#step, isRefusal ? "cancelled" : "committed", response);
      }
    });
    return handlerResponse();
  }

  async #withRow<T>(access: () => Promise<T>): Promise<T> {
    try {
      return await access();
    } catch (error) {
      const remedy = "check that an agent serves the database, and that the handler catches no error of a statement";
      throw this.fail(error instanceof VowError ? error : errors.commitPrevented(this.name, error, remedy));
    }
  }
}

function json(status: number, body: Uint8Array): ServeResult {
  return { kind: "replacement", status, headers: { "content-type": "application/json" }, body };
}
