import { errors } from "../catalog.js";
import { within } from "../context.js";
import type { VowError } from "../errors.js";
import { callPath, parseBranches, type Preparation } from "../wire/names.js";
import { parseObject } from "../wire/response.js";
import type { CallOptions, CallResult } from "./api.js";

const RETRYABLE_STATUSES = [429, 502, 503, 504];

/** The body of an error that the SDK of a called service reports. */
interface Problem {
  code?: unknown;
  detail?: unknown;
  remedy?: unknown;
  retryable?: unknown;
}

interface Caller {
  readonly path: string;
  readonly isActive: boolean;
  readonly isRegistered: boolean;
  requireXid(): Promise<string>;
  fail(error: VowError): VowError;
}

/** The calls of a transaction, and the branches that their responses have listed. */
export class Calls {
  readonly #caller: Caller;
  readonly #preparations = new Map<string, Preparation>();
  #count = 0;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  get count(): number {
    return this.#count;
  }

  get preparations(): Preparation[] {
    return [...this.#preparations.values()];
  }

  /**
   * Makes one call. Anything but a success or an expected error prevents the commit. The method still returns after a
   * 4xx of the service's own handler, so that the application can react to it as usual.
   */
  async send<R extends CallResult>(
    options: CallOptions,
    send: (headers: Record<string, string>) => Promise<R>,
  ): Promise<R> {
    const { target, expect = [], seata = false } = options;
    if (!expect.every(isClientError)) {
      throw errors.badOptions(`cannot expect ${expect.join(", ")}`, "list only statuses from 400 to 499");
    }
    if (seata && !this.#caller.isRegistered) {
      throw errors.seataNeedsRegistered(target);
    }

    // A call after the rollback would leave the service's rows locked until the deadline.
    const xid = await this.#caller.requireXid();
    if (!this.#caller.isActive) {
      throw errors.transactionFinished(target);
    }

    const headers = { "vow-context": `1.${xid}.${callPath(this.#caller.path, this.#count++)}`, TX_XID: xid };
    const result = await within(undefined, () => send(headers)).catch((error: unknown) => {
      throw errors.serviceUnreachable(target, 1, (error as Error | undefined)?.cause ?? error);
    });

    // Only a response that has left no work behind can be an expected error.
    const listed = seata ? [] : parseBranches(result.branches ?? "");
    const isExpected = !seata && expect.includes(result.status) && listed?.every(({ nonce }) => nonce === 0);
    if (isSuccess(result.status) || isExpected) {
      this.#add(target, listed);
      return result;
    }

    const problem = parseObject<Problem>(result.problem ?? "") ?? {};
    const error = this.#caller.fail(serviceError(target, result.status, problem));
    if (!isClientError(result.status) || String(problem.code).startsWith("VOW-")) {
      throw error;
    }
    return result;
  }

  /** Adds the branches of a response that the handler has obtained by itself, and passes on. */
  addRelayed(target: string, header: string): void {
    this.#count++;
    this.#add(target, parseBranches(header));
  }

  #add(target: string, listed: Preparation[] | undefined): void {
    if (!listed) {
      throw errors.badResponse(target);
    }
    for (const preparation of listed) {
      this.#preparations.set(`${preparation.branch}.${preparation.nonce}`, preparation);
    }
  }
}

export function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

export function isClientError(status: number): boolean {
  return status >= 400 && status < 500;
}

function serviceError(target: string, status: number, problem: Problem): VowError {
  const detail = [problem.code, problem.detail].filter(Boolean).join(" ");
  const isRetryable = typeof problem.retryable === "boolean" ? problem.retryable : RETRYABLE_STATUSES.includes(status);

  let remedy = isRetryable ? "the transaction is rolled back" : "check the request and the service's log";
  if (isClientError(status) && !isRetryable) {
    remedy += `; to continue after this status, call with the option expect: [${status}]`;
  }
  return errors
    .serviceFailed(target, status, detail && ` (${detail})`, problem.remedy || remedy)
    .retryableIf(isRetryable);
}
