import { createHash, timingSafeEqual } from "node:crypto";

import { errors } from "../catalog.js";
import { rejectUnknownOptions } from "../client.js";
import { VowError } from "../errors.js";
import {
  type Context,
  FORWARDED_HEADER,
  isRegistered,
  MODE_HEADER,
  parseContext,
  parseStep,
  randomHex,
  RESOURCES_HEADER,
  truncate,
  XID,
} from "../wire/names.js";
import { isCallMode, Uses } from "../wire/uses.js";
import type { HandlerResult, IncomingRequest, OutgoingResponse, ServeOptions, ServeResult } from "./api.js";
import { requireValidMode } from "./calls.js";
import { examine } from "./failures.js";
import { forward } from "./forward.js";
import { findHolder } from "./holders.js";
import { problem } from "./problem.js";
import { resourceNamed, resources } from "./resources.js";
import { type Admission, deadlineFor, ServedRequest } from "./service.js";
import { StepTransaction } from "./step.js";
import { contextTransaction } from "./transaction.js";

const WRITING_METHODS = ["POST", "PUT", "PATCH", "DELETE"];
const DEFAULT_MAX_BODY_BYTES = 16 << 20;

/**
 * Runs requests in their callers' transactions, or as saga steps. Each integration with a framework has one.
 *
 * @example
 * ```ts
 * import { type HandlerResult, type IncomingRequest, RequestServer, trustHeader } from "vow-sdk";
 *
 * const server = new RequestServer({ trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) });
 *
 * async function respond(request: IncomingRequest, handler: () => Promise<HandlerResult>) {
 *   if (!server.concerns(request)) {
 *     return handler();
 *   }
 *
 *   let response: HandlerResult | undefined;
 *   const result = await server.serve(request, async () => (response = await handler()));
 *   if (result.kind === "replacement") {
 *     return result;
 *   }
 *   return { ...response, headers: { ...response!.headers, ...result.headers } };
 * }
 * ```
 */
export class RequestServer<Native = unknown> {
  readonly #options: ServeOptions<Native>;

  constructor(options: ServeOptions<Native>) {
    if (typeof options?.trusted !== "function") {
      throw errors.badOptions("the middleware lacks the option trusted", "pass trusted: trustHeader(NAME, SECRET)");
    }
    rejectUnknownOptions(options, "trusted mandatory allowUnused isFailure share stepResource maxBodyBytes");
    this.#options = options;
  }

  /** Returns whether the request must pass through `serve()`. Any other request needs nothing from Vow. */
  concerns(request: IncomingRequest<Native>): boolean {
    return hasTransaction(request) || isStep(request) || selects(this.#options.mandatory, request);
  }

  /**
   * Calls the handler, unless the request is rejected, is forwarded or has a stored response. The handler must buffer its
   * response without compressing it, and return when that is complete. Throws the error of a handler that has no response.
   */
  async serve(request: IncomingRequest<Native>, handle: () => Promise<HandlerResult>): Promise<ServeResult> {
    const name = truncate(`${request.method} ${request.path}`, 64);

    let transaction: ServedRequest | StepTransaction;
    try {
      const isCarried = hasTransaction(request) || isStep(request);
      if (isCarried && (await this.#options.trusted(request)) !== true) {
        throw errors.untrustedCaller(name);
      }

      if (isStep(request) && !hasTransaction(request)) {
        transaction = this.#newStep(request);
      } else {
        const admission = this.#admit(request, name);
        const forwarded = await this.#forward(request, name, admission);
        if (forwarded) {
          return forwarded;
        }
        transaction = new ServedRequest(name, admission);
      }
    } catch (error) {
      if (error instanceof VowError) {
        return problem(error);
      }
      throw error;
    }

    const isFailure = (response: OutgoingResponse) => selects(this.#options.isFailure, response);
    return transaction.serve(async () => examine(await handle(), isFailure));
  }

  /**
   * Returns false if a handler's response has outgrown the buffer. That prevents the commit of the current transaction.
   * @internal
   */
  admitsBody(bytes: number): boolean {
    const maxBodyBytes = this.#maxBodyBytes;
    const transaction = contextTransaction();
    if (bytes > maxBodyBytes) {
      transaction?.fail(errors.bodyTooLarge(transaction.name, maxBodyBytes));
    }
    return bytes <= maxBodyBytes;
  }

  get #maxBodyBytes(): number {
    return this.#options.maxBodyBytes ?? DEFAULT_MAX_BODY_BYTES;
  }

  #admit(request: IncomingRequest<Native>, name: string): Admission {
    const context = contextOf(request, name);
    const mode = request.header(MODE_HEADER) || "single";
    const uses = Uses.parse(request.header(RESOURCES_HEADER) || "1");
    if (!isCallMode(mode) || !uses) {
      throw errors.badContext(name);
    }
    requireValidMode(mode, `'${name}'`, isRegistered(context.xid));

    return {
      ...context,
      mode,
      uses: uses.writes(),
      shares: mode === "shared" && this.#options.share !== false,
      // A caller without a mode would retry every refusal.
      mayVoteLate: Boolean(request.header(MODE_HEADER)) && this.#options.share !== false && !isRegistered(context.xid),
      mayBeUnused: !WRITING_METHODS.includes(request.method) || selects(this.#options.allowUnused, request),
      raw: request.raw,
    };
  }

  /** Returns the response of the instance that has the request's shared branch, unless that may be this one. */
  async #forward(request: IncomingRequest<Native>, name: string, { xid, mode, uses, raw }: Admission) {
    if (mode !== "shared" || !raw || request.header(FORWARDED_HEADER)) {
      return undefined;
    }

    const holder = await findHolder(raw, xid, uses);
    const limits = { deadline: deadlineFor(xid), maxBodyBytes: this.#maxBodyBytes };
    return holder && forward(name, request.method, raw, holder, limits);
  }

  #newStep(request: IncomingRequest<Native>): StepTransaction {
    const header = (name: string) => request.header(name) ?? "";
    const step = parseStep(header("vow-saga"), header("vow-step"), header("idempotency-key"));
    if (!step) {
      throw errors.badOptions(
        "the headers of the saga step are invalid",
        "forward Vow-Saga, Vow-Step and Idempotency-Key unchanged",
      );
    }

    const [only, second] = resources.keys();
    const resource = this.#options.stepResource?.(request) ?? (second ? undefined : only);
    if (resource === undefined) {
      throw errors.badOptions(`the saga step ${request.path} has no resource`, "set the middleware's stepResource");
    }
    return new StepTransaction(step, resourceNamed(resource), header("vow-manual") !== "");
  }
}

/**
 * Returns a predicate for the option `trusted`, which accepts the requests that have this secret in a header.
 *
 * @example
 * ```ts
 * import { trustHeader } from "vow-sdk";
 * import { middleware } from "vow-sdk/express";
 *
 * expressApp.use(middleware({ trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) }));
 * ```
 */
export function trustHeader(name: string, secret: string | undefined): (request: IncomingRequest) => boolean {
  if (!secret) {
    throw errors.badOptions(
      `the secret for the header ${name} is missing or empty`,
      "check the variable that holds it",
    );
  }

  // Digests have equal lengths, so the time of the comparison reveals nothing about the secret.
  const digest = (text: string) => createHash("sha256").update(text).digest();
  const expected = digest(secret);
  return (request) => timingSafeEqual(digest(request.header(name.toLowerCase()) ?? ""), expected);
}

function selects<R>(predicate: ((request: R) => unknown) | undefined, request: R): boolean {
  const result = predicate?.(request);
  if (result instanceof Promise) {
    throw errors.badOptions("an option of the middleware has returned a promise", "only trusted may be asynchronous");
  }
  return Boolean(result);
}

function hasTransaction(request: IncomingRequest): boolean {
  return valuesOf(request, "vow-context", "tx_xid", "tx-xid").size > 0;
}

/** Without a resource, there is no row for a step, and its handler must be idempotent by itself. */
function isStep(request: IncomingRequest): boolean {
  return Boolean(request.header("vow-saga")) && resources.size > 0;
}

function contextOf(request: IncomingRequest, name: string): Context {
  // A comma separates repeated headers, but also the optional fields of one context.
  const [header, ...rest] = valuesOf(request, "vow-context");
  const secondHeader = rest.find((value) => parseContext(value));
  const xids = valuesOf(request, "tx_xid", "tx-xid");

  const context = parseContext(header ?? "");
  if (!context && (header || xids.size === 0)) {
    throw errors.badContext(name);
  }

  const [xid = "", secondXid] = context ? xids.add(context.xid) : xids;
  if (secondXid || secondHeader) {
    throw errors.conflictingXids(name);
  }
  if (!context && !(XID.test(xid) && isRegistered(xid))) {
    throw errors.unregisteredXid(name);
  }
  return context ?? { xid, path: randomHex(16) };
}

/** Returns the distinct values of the headers that are not empty. */
function valuesOf(request: IncomingRequest, ...names: string[]): Set<string> {
  const values = names.flatMap((name) => request.header(name)?.split(",") ?? []);
  return new Set(values.map((value) => value.trim()).filter(Boolean));
}
