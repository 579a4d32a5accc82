// The interfaces that applications and integrations see.
import type { Labels } from "../wire/names.js";

/** This process's part of a transaction. */
export interface Transaction {
  /** The name of the transaction, or of the request that has joined it. */
  readonly name: string;
  /**
   * Aborts at the deadline. Pass it to operations that could outlast the transaction.
   *
   * @example
   * ```ts
   * import { transaction, withoutTransaction } from "vow-sdk";
   *
   * await transaction("place-order", async ({ signal }) => {
   *   const rates = await withoutTransaction(() => fetch("https://rates.example.com/EUR", { signal }));
   *   await orders.query("INSERT INTO purchase (item, rates) VALUES ('lamp', $1)", [await rates.text()]);
   * });
   * ```
   */
  readonly signal: AbortSignal;

  /**
   * Returns the ID of the transaction. It may need the coordinator, and rules out a commit in one phase.
   *
   * @example
   * ```ts
   * import { transaction } from "vow-sdk";
   *
   * await transaction("place-order", async (tx) => {
   *   await orders.query("INSERT INTO purchase (item, xid) VALUES ('lamp', $1)", [await tx.xid()]);
   * });
   * ```
   */
  xid(): Promise<string>;
  /**
   * Adds labels, by which `vow search` finds the transaction. Only those of the initiator have an effect.
   *
   * @example
   * ```ts
   * import { transaction } from "vow-sdk";
   *
   * await transaction("place-order", async (tx) => {
   *   const { id } = await placeOrder();
   *   tx.label({ order: id });
   * });
   * ```
   */
  label(labels: Labels): void;
  /**
   * Makes a call to another service, for a client or protocol that `wrapFetch()` does not cover. `send` runs outside the
   * transaction. It must send the headers with exactly one request, and must not follow a redirect.
   *
   * @example
   * ```ts
   * import { transaction } from "vow-sdk";
   *
   * await transaction("place-order", (tx) =>
   *   tx.call({ target: "payments" }, async (context) => {
   *     const headers = { ...context, "X-Service-Token": process.env.SERVICE_TOKEN! };
   *     const response = await fetch("http://payments:8080/charges", { method: "POST", headers, redirect: "manual" });
   *     return { status: response.status, branches: response.headers.get("vow-branches") };
   *   }),
   * );
   * ```
   */
  call<R extends CallResult>(options: CallOptions, send: (headers: Record<string, string>) => Promise<R>): Promise<R>;
}

export interface CallOptions {
  /** The name of the service in error messages. */
  target: string;
  /** The 4xx statuses after which the transaction may still commit. */
  expect?: readonly number[];
  /** True if the service uses Seata's client. */
  seata?: boolean;
}

/** The parts of a service's response that decide about a call. */
export interface CallResult {
  status: number;
  /** The header `vow-branches`. */
  branches?: string | null;
  /** The body, if its type is `application/problem+json`. */
  problem?: string;
}

/** An incoming request, as the options of the middleware see it. */
export interface IncomingRequest<Native = unknown> {
  readonly method: string;
  /** The path of the URL, without its query. */
  readonly path: string;
  /** The framework's own object. */
  readonly native: Native;

  /** Returns a header, whose name is given in lower case. Several values are separated by commas. */
  header(name: string): string | undefined;
}

/** The options of the middleware. */
export interface ServeOptions<Native = unknown> {
  /** Returns whether the caller is a service of this system, or the coordinator. `trustHeader()` makes such a function. */
  trusted: (request: IncomingRequest<Native>) => boolean | Promise<boolean>;
  /** Selects the requests that are rejected unless they carry a transaction. */
  mandatory?: (request: IncomingRequest<Native>) => boolean;
  /** Selects the requests that may succeed in a transaction without using a database or calling a service. */
  allowUnused?: (request: IncomingRequest<Native>) => boolean;
  /** Returns the resource of a saga step. It is needed only if several are enlisted. */
  stepResource?: (request: IncomingRequest<Native>) => string;
  /** The limit for a response in a transaction, which is buffered. The default is 16 MiB. */
  maxBodyBytes?: number;
}

/** The complete response of a handler, which has not been sent. */
export interface HandlerResult {
  status: number;
  body: Uint8Array;
  /** The header `vow-branches`, if the handler has set it, as a proxy does. */
  branches?: string | null;
}

/** The response for a request. The handler's own header `vow-branches` must not be sent. */
export type ServeResult =
  | { kind: "handler"; branches?: string }
  | { kind: "replacement"; status: number; headers: Record<string, string>; body: Uint8Array };
