// The interfaces that applications and integrations see.
import type { Server } from "node:net";

import type { Labels } from "../wire/names.js";
import type { CallMode } from "../wire/uses.js";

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
   * Whether the transaction has committed, and every read sees its changes. It is false if a database has not finished its
   * part within 5 s of the commit. A called service learns it only if it has a callback.
   *
   * @example
   * ```ts
   * import { afterCommit, transaction } from "vow-sdk";
   *
   * await transaction("place-order", async (tx) => {
   *   await placeOrder();
   *   afterCommit(() => console.log(tx.visible ? "placed" : "being placed"));
   * });
   * ```
   */
  readonly visible: boolean;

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
   *   tx.call({ target: "payments" }, (context) => {
   *     const headers = { ...context, "X-Service-Token": process.env.SERVICE_TOKEN! };
   *     return fetch("http://payments:8080/charges", { method: "POST", headers, redirect: "manual" });
   *   }),
   * );
   * ```
   */
  call<R extends CallResult>(options: CallOptions, send: (headers: Record<string, string>) => Promise<R>): Promise<R>;
}

export interface CallOptions {
  /** The name of the service in error messages. */
  target: string;
  /** The statuses of the failures after which the transaction may still commit: a 4xx, or a 2xx that reports one. */
  expect?: readonly number[];
  /** The mode of this call. The default is that of the transaction. */
  mode?: CallMode;
  /** True if the service uses Seata's client. */
  seata?: boolean;
}

/** The headers of a response: a `Headers`, or an object with names in lower case. */
export type HeaderFields = { get(name: string): unknown } | Readonly<Record<string, unknown>>;

/** The parts of a service's response that decide about a call. The `Response` of `fetch` has them. */
export interface CallResult {
  status: number;
  headers: HeaderFields;
  /** The body of a failure, if its type is `application/problem+json` or the response has the header `vow-failed`. */
  problem?: string;
}

/** An incoming request, as the options of the middleware see it. */
export interface IncomingRequest<Native = unknown> {
  readonly method: string;
  /** The path of the URL, without its query. */
  readonly path: string;
  /** The framework's own object. */
  readonly native: Native;
  /** Without this, all shared calls of a transaction have to reach the same process by themselves. */
  readonly raw?: RawRequest;

  /** Returns a header, whose name is given in lower case. Several values are separated by commas. */
  header(name: string): string | undefined;
}

/** The parts of an HTTP request with which one instance of a service forwards it to another. */
export interface RawRequest {
  /** The path and the query. */
  readonly target: string;
  /** The header Host, or its equivalent in HTTP/2. */
  readonly host: string;
  /** All headers, with names in lower case. */
  readonly headers: Record<string, string | string[] | undefined>;
  readonly isTls: boolean;
  /** The local end of the connection. It must not come from a header. */
  readonly localAddress?: string;
  readonly localPort?: number;
  /** The server of Node.js that has accepted the connection. Without it, the service prepares before it responds. */
  readonly server?: Server;

  /** Returns the complete body. Throws if a part of it has been consumed. */
  body(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** A handler's response with a 2xx, as the option `isFailure` sees it. */
export interface OutgoingResponse {
  readonly status: number;
  readonly body: Uint8Array;
  /** The parsed body, or undefined if that is not JSON. */
  readonly json: any;

  /** Returns a header, whose name is given in lower case. */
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
  /** Selects the responses that report a failure with a 2xx, such as `{"code": 500}`. Their work is rolled back. */
  isFailure?: (response: OutgoingResponse) => boolean;
  /** False if the process is frozen between requests. It then shares no branch, and prepares before it responds. */
  share?: boolean;
  /** Returns the resource of a saga step. It is needed only if several are enlisted. */
  stepResource?: (request: IncomingRequest<Native>) => string;
  /** The limit for a buffered body: a response in a transaction, or a forwarded request. The default is 16 MiB. */
  maxBodyBytes?: number;
}

/** The complete response of a handler, which has not been sent. */
export interface HandlerResult {
  status: number;
  headers: HeaderFields;
  body: Uint8Array;
  /** True if an exception has left the handler, and the framework has turned it into this response. */
  hasThrown?: boolean;
}

/** The response for a request. The `headers` replace those of the handler, and an undefined value removes one. */
export type ServeResult =
  | { kind: "handler"; headers: Record<string, string | undefined> }
  | { kind: "replacement"; status: number; headers: Record<string, string | string[] | undefined>; body: Uint8Array };
