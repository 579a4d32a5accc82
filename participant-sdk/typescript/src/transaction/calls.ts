// The calls of a transaction to other services.
//
// Each call has a branch of its own by default. If one creates an order and the next marks it as paid, the second finds no
// order, and both would commit. So requests and responses list the resources that they have used, and a second use of a
// written one fails, unless it continues the same branch. docs/internals/participant-calls.md numbers the rules.
import { errors } from "../catalog.js";
import { warn } from "../client.js";
import { singleton, within } from "../context.js";
import type { Branch } from "../database/branch.js";
import type { VowError } from "../errors.js";
import { Queue } from "../time.js";
import {
  BRANCHES_HEADER,
  callPath,
  FAILED_HEADER,
  isTcc,
  MODE_HEADER,
  parseBranches,
  type Preparation,
  RESOURCES_HEADER,
  truncate,
} from "../wire/names.js";
import { parseObject } from "../wire/response.js";
import { type CallMode, isCallMode, Uses } from "../wire/uses.js";
import type { CallOptions, CallResult, HeaderFields } from "./api.js";

const RETRYABLE_STATUSES = [429, 502, 503, 504];
const MAX_WARNED_HOSTS = 100;
const MAX_QUOTED_BYTES = 300;

/** The services of an earlier release for which a warning has been logged. */
const warnedHosts = singleton("warnedHosts", () => new Set<string>());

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
  readonly failure: VowError | undefined;
  /** The own branches that have had a statement. */
  readonly branches: Branch[];
  requireXid(): Promise<string>;
  fail(error: VowError): VowError;
  preventCommit(reason: string, remedy: string): void;
}

/** A call that has begun. */
class Call {
  /** The resources that concurrent calls have read. */
  readonly concurrentReads = new Set<string>();
  /** The branches of its response, once that has completed the call. */
  preparations: Preparation[] = [];
  /** The header `vow-resources` of that response. */
  resources: string | undefined;
  /** True if the caller has returned to a savepoint that preceded the call. */
  isReverted = false;

  constructor(
    readonly index: number,
    readonly target: string,
    readonly mode: CallMode,
  ) {}
}

/** The calls of a transaction, and the branches and uses that their responses have listed. */
export class Calls {
  /** The uses in the responses that have completed a call. */
  readonly received = new Uses();

  readonly #caller: Caller;
  readonly #inherited: Uses;
  readonly #calls: Call[] = [];
  /** The calls that are waiting for their responses. */
  readonly #inFlight = new Set<Call>();
  readonly #sharedCalls = new Queue();

  /** `inherited` has the uses in the caller's own request. */
  constructor(
    caller: Caller,
    readonly mode: CallMode,
    inherited: Uses,
  ) {
    this.#caller = caller;
    this.#inherited = inherited;
  }

  get count(): number {
    return this.#calls.length;
  }

  /** The branches of all responses, each once. */
  get preparations(): Preparation[] {
    const all = this.#calls.flatMap((call) => call.preparations);
    return [...new Map(all.map((preparation) => [`${preparation.branch}.${preparation.nonce}`, preparation])).values()];
  }

  /**
   * Makes one call. Anything but a success or an expected error prevents the commit. The method still returns after a
   * failure that the service's own handler has described, so that the application can react to it as usual.
   */
  async send<R extends CallResult>(
    options: CallOptions,
    send: (headers: Record<string, string>) => Promise<R>,
  ): Promise<R> {
    const { target, expect = [], seata = false, mode = this.mode } = options;
    if (!expect.every((status) => isClientError(status) || isSuccess(status))) {
      throw errors.badOptions(`cannot expect ${expect.join(", ")}`, "list only statuses of the classes 2xx and 4xx");
    }
    if (seata && !this.#caller.isRegistered) {
      throw errors.seataNeedsRegistered(target);
    }
    requireValidMode(mode, target, this.#caller.isRegistered);

    // Two services may both call a third. Only the response to the first tells the second where that branch is.
    const call = this.#begin(target, mode);
    const exchange = () => this.#exchange(call, options, send).finally(() => this.#inFlight.delete(call));
    return mode === "shared" ? this.#sharedCalls.run(exchange) : exchange();
  }

  /** Adds the work of a response that the handler passes on, unless a call has already received that response. */
  async addRelayed(target: string, headers: HeaderFields): Promise<void> {
    const branches = headerOf(headers, BRANCHES_HEADER);
    const resources = headerOf(headers, RESOURCES_HEADER);
    if (branches === undefined) {
      if (headerOf(headers, FAILED_HEADER) !== undefined) {
        this.#begin(target, this.mode);
      }
      return;
    }

    const listed = parseBranches(branches);
    const isSame = (call: Call) =>
      call.resources === resources && JSON.stringify(call.preparations) === JSON.stringify(listed);
    if (!this.#calls.some(isSame)) {
      await this.#complete(this.#begin(target, this.mode), listed, resources);
    }
  }

  /** Returns how another request has written the resource, if any is known to have. */
  knownWrite(resource: string): "s" | "w" | undefined {
    const kinds = [this.#inherited, this.received].map((uses) => uses.get(resource)?.kind);
    return (["w", "s"] as const).find((kind) => kinds.includes(kind));
  }

  /** Applies rules 1 and 2: throws unless a statement in this branch sees all of the transaction's writes. */
  requireUsable(branch: Branch): void {
    const resource = branch.database.name;
    const kind = this.knownWrite(resource);
    const seesWrite = kind === undefined || (kind === "s" && branch.isContinued);

    if (this.mode !== "separate" && !seesWrite) {
      throw branch.isUsed ? errors.unsharedUse(resource) : secondUse(resource, this.mode);
    }
  }

  /** Notes a return to a savepoint, which was set when this many calls had begun. It cannot revert the later ones. */
  revertAfter(count: number): void {
    for (const call of this.#calls.slice(count)) {
      call.isReverted = true;
      this.#requireNoRevertedWork(call);
    }
  }

  #begin(target: string, mode: CallMode): Call {
    const call = new Call(this.#calls.length, target, mode);
    this.#calls.push(call);
    return call;
  }

  async #exchange<R extends CallResult>(
    call: Call,
    { target, expect = [], seata = false }: CallOptions,
    send: (headers: Record<string, string>) => Promise<R>,
  ): Promise<R> {
    // A call after the rollback would leave the service's rows locked until the deadline.
    const xid = await this.#caller.requireXid();
    if (!this.#caller.isActive) {
      throw errors.transactionFinished(target);
    }

    // A failed call has rolled back its shared branch. This one would report that loss, and hide its cause.
    if (call.mode === "shared" && this.#caller.failure) {
      throw this.#caller.failure;
    }

    this.#inFlight.add(call);
    const result = await within(undefined, () => send(this.#headersOf(call, xid))).catch((error: unknown) => {
      throw errors.serviceUnreachable(target, 1, (error as Error | undefined)?.cause ?? error);
    });
    const { status, headers } = result;
    if (!headers) {
      throw errors.badOptions(`the result of the call to ${target} has no headers`, "return those of the response");
    }

    const marker = isSuccess(status) ? headerOf(headers, FAILED_HEADER) : undefined;
    const hasSucceeded = isSuccess(status) && marker === undefined;
    if (seata && hasSucceeded) {
      return result;
    }

    // Only a response that has left no work behind can be an expected error.
    const listed = seata ? undefined : parseBranches(marker ?? headerOf(headers, BRANCHES_HEADER) ?? "");
    const isReverted = listed?.every(({ nonce }) => nonce === 0) ?? false;
    if (hasSucceeded || (isReverted && expect.includes(status))) {
      await this.#complete(call, listed, headerOf(headers, RESOURCES_HEADER));
      return result;
    }

    if (marker !== undefined) {
      this.#caller.fail(markedFailure(target, status, result.problem, isReverted));
      return result;
    }

    const problem = parseObject<Problem>(result.problem ?? "") ?? {};
    const error = this.#caller.fail(serviceError(target, status, problem));
    if (!isClientError(status) || String(problem.code).startsWith("VOW-")) {
      throw error;
    }
    return result;
  }

  #headersOf({ index, mode }: Call, xid: string): Record<string, string> {
    const known = new Uses(this.#inherited).merge(this.received.writes());
    const ownWrites = this.#caller.branches.filter((branch) => branch.mayHaveWritten);
    const uses = known.merge(ownWrites.map(({ database }) => [database.name, { kind: "w" }] as const));

    // A proxy may reject a name with an underscore, so only a transaction that needs TX_XID has it.
    return {
      "vow-context": `1.${xid}.${callPath(this.#caller.path, index)}`,
      [MODE_HEADER]: mode,
      [RESOURCES_HEADER]: uses.format(),
      "cache-control": "no-cache, no-store",
      ...(this.#caller.isRegistered && { TX_XID: xid }),
    };
  }

  async #complete(call: Call, listed: Preparation[] | undefined, resources: string | undefined): Promise<void> {
    const uses = Uses.parse(resources ?? "1");
    if (!listed || !uses) {
      throw errors.badResponse(call.target);
    }

    call.preparations = listed;
    call.resources = resources;
    this.#requireNoRevertedWork(call);
    if (resources === undefined && listed.some((each) => each.nonce !== 0 && !isTcc(each))) {
      onUnlistedUse(call);
    }

    if (call.mode !== "separate") {
      this.#requireNoEarlierUse(call, uses);
    }
    this.received.merge(uses);
    for (const [resource, { kind }] of uses) {
      if (kind === "r") {
        this.#inFlight.forEach((other) => other.concurrentReads.add(resource));
      }
    }

    if (call.mode !== "separate") {
      await this.#requireNoOwnWrite(uses);
    }
  }

  /** Applies rule 3. The service cannot notice a use that its request has not listed, as with concurrent calls. */
  #requireNoEarlierUse(call: Call, uses: Uses): void {
    for (const [resource, { kind }] of uses) {
      const earlier = this.knownWrite(resource);
      const hasMissedWrite = earlier === "w" || (earlier === "s" && kind !== "s");
      const wasMissed = kind !== "r" && call.concurrentReads.has(resource);
      if (hasMissedWrite || wasMissed) {
        throw secondUse(resource, call.mode);
      }
    }
  }

  /** Applies rule 4. A query can call a function that writes, so only the server knows whether a callback has missed that. */
  async #requireNoOwnWrite(uses: Uses): Promise<void> {
    for (const branch of this.#caller.branches) {
      if (uses.has(branch.database.name) && !(await branch.hasOnlyRead())) {
        throw errors.unsharedUse(branch.database.name);
      }
    }
  }

  #requireNoRevertedWork({ target, isReverted, preparations }: Call): void {
    if (isReverted && preparations.length > 0) {
      this.#caller.preventCommit(
        `a savepoint or a library's transaction has rolled back after the call to ${target}, which it cannot revert`,
        "let its failure end the transaction, or make the call after the savepoint or the library's transaction",
      );
    }
  }
}

export function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

export function isClientError(status: number): boolean {
  return status >= 400 && status < 500;
}

/** Returns a header, whose name is given in lower case. An empty one counts as absent. */
export function headerOf(headers: HeaderFields, name: string): string | undefined {
  const value = typeof headers.get === "function" ? headers.get(name) : (headers as Record<string, unknown>)[name];
  return String(value ?? "") || undefined;
}

export function requireValidMode(mode: CallMode, subject: string, isRegistered: boolean): void {
  if (!isCallMode(mode)) {
    throw errors.badOptions(`invalid call mode '${String(mode)}'`, 'use "single", "shared" or "separate"');
  }
  if (mode === "shared" && isRegistered) {
    throw errors.registeredShare(subject);
  }
}

function secondUse(resource: string, mode: CallMode): VowError {
  return (mode === "single" ? errors.repeatedUse : errors.unsharedUse)(resource);
}

/** Handles a service of a release before 0.3.0, which has prepared a branch without naming its resource. */
function onUnlistedUse({ target, mode }: Call): void {
  if (mode === "shared") {
    throw errors.sharingUnsupported(target);
  }

  const host = (URL.canParse(target) && new URL(target).host) || target;
  if (mode === "single" && !warnedHosts.has(host) && warnedHosts.size < MAX_WARNED_HOSTS) {
    warnedHosts.add(host);
    warn(
      `${host} does not list its resources, so a second call to it can miss the writes of the first; upgrade its SDK`,
    );
  }
}

function markedFailure(target: string, status: number, body: string | undefined, mayBeExpected: boolean): VowError {
  const detail = ` (its handler has failed${body ? `: ${truncate(body, MAX_QUOTED_BYTES)}` : ""})`;
  const advice = mayBeExpected ? `; to continue after this failure, call with the option expect: [${status}]` : "";
  return errors.serviceFailed(target, status, detail, `check the request and the service's log${advice}`);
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
