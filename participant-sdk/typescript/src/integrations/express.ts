// The middleware for Express, and for any other framework that exposes the request and response of node:http.
import type { EventEmitter } from "node:events";
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";

import { errors } from "../catalog.js";
import { warn } from "../client.js";
import { outside, storage } from "../context.js";
import { describe } from "../errors.js";
import { ignore } from "../time.js";
import type { HandlerResult, IncomingRequest, RawRequest, ServeOptions, ServeResult } from "../transaction/api.js";
import { RequestServer } from "../transaction/serve.js";
import { contextTransaction } from "../transaction/transaction.js";
import { failedRequests, replaceMethod } from "./hooks.js";

/** Marks a request that has passed the middleware, which an application may have installed twice. */
const SEEN = Symbol.for("vow-sdk.seen");

const BODY_EVENTS: (string | symbol)[] = ["data", "readable", "end"];

type Listener = ((...values: unknown[]) => void) & { listener?: object };

/**
 * Returns a middleware that runs a request in its caller's transaction, or as a saga step. It sends the response only
 * after the work has been prepared. Any other request passes through.
 *
 * @example
 * ```ts
 * import { trustHeader } from "vow-sdk";
 * import { middleware } from "vow-sdk/express";
 *
 * expressApp.use(middleware({ trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) }));
 *
 * expressApp.post("/orders", async (_request, response) => {
 *   response.json(await placeOrder());
 * });
 * ```
 */
export function middleware<Native extends IncomingMessage = IncomingMessage>(options: ServeOptions<Native>) {
  const server = new RequestServer(options);

  return (native: Native, response: ServerResponse, next: (error?: unknown) => void): void => {
    if (SEEN in native) {
      return next();
    }
    Object.assign(native, { [SEEN]: true });
    bindListeners(native);
    bindListeners(response);

    const request = toIncomingRequest(native);
    if (!server.concerns(request)) {
      rejectEarlyResponse(response);
      return next();
    }

    const buffered = new BufferedResponse(response, server);
    const handle = () => {
      bindBody(native);
      watchErrorHandlers(native);
      delete native.headers["accept-encoding"]; // A compressed body could hide a failure.
      return buffered.capture(next);
    };
    server
      .serve(request, handle)
      .then((result) => outside(() => buffered.send(result)))
      .catch((error: unknown) => outside(() => buffered.sendFailure(error)));
  };
}

function toIncomingRequest<Native extends IncomingMessage>(native: Native): IncomingRequest<Native> {
  const { method = "GET", originalUrl, url = "" } = native as Native & { originalUrl?: string };
  const target = originalUrl ?? url;
  return {
    method,
    path: target.split("?", 1)[0]!,
    native,
    header: (name) => native.headers[name]?.toString(),
    get raw() {
      return toRawRequest(native, target);
    },
  };
}

function toRawRequest(native: IncomingMessage, target: string): RawRequest {
  const { headers, socket } = native;
  const host = String(headers.host ?? headers[":authority"] ?? "");

  const body = () => {
    if (native.readableDidRead) {
      throw new Error("another middleware has read the request's body; add Vow's middleware before the body parsers");
    }
    return native.iterator({ destroyOnReturn: false });
  };
  const { localAddress, localPort, server } = socket as typeof socket & Pick<RawRequest, "server">;
  return { target, host, headers, isTls: "encrypted" in socket, localAddress, localPort, server, body };
}

/** The members through which Express 4 and 5 reveal the class of their layers. */
interface Application {
  _router?: Application["router"];
  router?: { stack?: object[] };
}

/**
 * Makes Express report each error that a handler throws or passes to next(). The first of the application's error
 * handlers consumes it, so no middleware could see it. The router offers every error to its layers through one method.
 */
function watchErrorHandlers(request: IncomingMessage): void {
  failedRequests.delete(request); // Earlier middleware has recovered from any error so far.

  const { app } = request as { app?: Application };
  const layer = (app?._router ?? app?.router)?.stack?.[0];
  if (!layer) {
    return;
  }

  const method = "handleError" in layer ? "handleError" : "handle_error";
  replaceMethod(Object.getPrototypeOf(layer) as object, method, (original, _layer, [, failed]) => {
    failedRequests.add(failed as object);
    return original();
  });
}

/**
 * Makes each listener run in the scope that has added it, instead of that of the socket. Body parsers and streams would
 * otherwise continue without the transaction, and their writes would commit alone.
 */
function bindListeners(emitter: EventEmitter): void {
  for (const method of ["on", "addListener", "prependListener"] as const) {
    const add = emitter[method];
    emitter[method] = (event, listener) => add.call(emitter, event, bindListener(emitter, event, listener));
  }
}

function bindListener(emitter: EventEmitter, event: string | symbol, listener: Listener): Listener {
  const scope = storage.getStore();
  if (!scope) {
    return listener;
  }

  // The member `listener` lets off() find a wrapper. If the listener has one, it is itself a wrapper, from once().
  const bound = (...values: unknown[]) => {
    if (listener.listener) {
      emitter.off(event, bound);
    }
    storage.run(scope, () => listener.apply(emitter, values));
  };
  return Object.assign(bound, { listener: listener.listener ?? listener });
}

/** Keeps the body in the transaction even if earlier middleware has begun to read it. */
function bindBody(request: EventEmitter): void {
  const scope = storage.getStore();
  const emit = request.emit.bind(request);
  request.emit = (event, ...values) =>
    BODY_EVENTS.includes(event) ? storage.run(scope, emit, event, ...values) : emit(event, ...values);
}

/** A response from inside `transaction()` would precede the commit, which can still fail. */
function rejectEarlyResponse(response: ServerResponse): void {
  const writeHead = response.writeHead.bind(response) as (status: number, ...rest: unknown[]) => ServerResponse;

  response.writeHead = (status: number, ...rest: unknown[]) => {
    const transaction = contextTransaction();
    const remedy = "return a value or throw in the function, and respond after transaction() has finished";

    if (transaction?.isActive && status >= 400) {
      transaction.preventCommit(`it has responded with ${status}`, remedy);
    } else if (transaction?.isActive) {
      throw transaction.fail(errors.badOptions(`cannot respond inside the transaction '${transaction.name}'`, remedy));
    }
    return writeHead(status, ...rest);
  };
}

/** Holds back a response. These frameworks have no hook before the sending, so it replaces the methods that send. */
class BufferedResponse {
  readonly #response: ServerResponse;
  readonly #server: Pick<RequestServer, "admitsBody">;
  /** The headers of earlier middleware, which a replacement keeps. */
  readonly #initialHeaders: OutgoingHttpHeaders;

  readonly #chunks: Buffer[] = [];
  #bytes = 0;
  /** The status and the headers at the time at which they would have been sent. */
  #status: number | undefined;
  #headers: OutgoingHttpHeaders = {};
  #hasEnded = false;
  #restore = ignore;

  constructor(response: ServerResponse, server: Pick<RequestServer, "admitsBody">) {
    this.#response = response;
    this.#server = server;
    this.#initialHeaders = response.getHeaders();
  }

  /** Calls the function, and waits until the response is complete. */
  capture(runHandler: () => void): Promise<HandlerResult> {
    const response = this.#response;
    const scope = storage.getStore();
    const transaction = contextTransaction()!;

    return new Promise((resolve, reject) => {
      const write = (chunk: unknown, ...rest: unknown[]) => {
        const fits = storage.run(scope, () => this.#write(chunk, rest));
        if (!fits) {
          reject(transaction.failure);
        }
        return fits;
      };

      const end = (chunk: unknown, ...rest: unknown[]) => {
        if (this.#hasEnded && chunk) {
          transaction.fail(
            errors.badOptions(`'${transaction.name}' has responded twice`, "return after the first response"),
          );
        }

        const callback = [chunk, ...rest].find((argument) => typeof argument === "function");
        response.once("finish", (callback as (() => void) | undefined) ?? ignore);
        write(chunk === callback ? undefined : chunk, rest[0] === callback ? undefined : rest[0]);

        this.#hasEnded = true;
        const hasThrown = failedRequests.has(response.req);
        resolve({ status: this.#status!, headers: this.#headers, body: Buffer.concat(this.#chunks), hasThrown });
        return response;
      };

      this.#replace({
        writeHead: { value: (status: number, ...rest: unknown[]) => this.#writeHead(status, rest), writable: true },
        flushHeaders: { value: () => write(undefined), writable: true },
        _implicitHeader: { value: () => write(undefined), writable: true },
        write: { value: write, writable: true },
        end: { value: end, writable: true },
        headersSent: { get: () => this.#status !== undefined },
        writableEnded: { get: () => this.#hasEnded },
      });

      // A handler whose response is too large may go on writing after the error has been sent.
      response.on("error", ignore);

      // After a disconnect, a framework may stop the handler without a response.
      const onClose = () => reject(new Error("the caller has disconnected"));
      response.once("close", onClose);
      return response.destroyed ? onClose() : runHandler();
    });
  }

  send(result: ServeResult): void {
    const response = this.#response;
    this.#restore();
    response.getHeaderNames().forEach((name) => response.removeHeader(name));

    if (result.kind === "replacement") {
      this.#setHeaders({ ...this.#initialHeaders, "content-length": result.body.length, ...result.headers });
      response.statusCode = result.status;
      response.statusMessage = "";
      response.end(result.body);
      return;
    }

    this.#setHeaders({ ...this.#headers, ...result.headers });
    response.statusCode = this.#status!;
    response.end(Buffer.concat(this.#chunks));
  }

  /** Responds after an error of the options' functions, or of the response itself. */
  sendFailure(error: unknown): void {
    this.#restore();
    if (this.#response.destroyed) {
      return;
    }

    warn(`a request in a transaction has failed: ${describe(error)}`, error);
    if (this.#response.headersSent) {
      this.#response.destroy();
    } else {
      this.send({ kind: "replacement", status: 500, headers: {}, body: Buffer.alloc(0) });
    }
  }

  #writeHead(status: number, rest: unknown[]): ServerResponse {
    if (this.#status !== undefined) {
      throw Object.assign(new Error("Cannot write headers after they are sent"), { code: "ERR_HTTP_HEADERS_SENT" });
    }
    this.#status = this.#response.statusCode = status;

    const headers = rest.find((argument) => typeof argument === "object") ?? {};
    if (Array.isArray(headers)) {
      const list = (Array.isArray(headers[0]) ? headers.flat() : headers) as string[];
      list.forEach((name, index) => index % 2 === 0 && this.#response.appendHeader(name, list[index + 1]!));
    } else {
      this.#setHeaders(headers as OutgoingHttpHeaders);
    }

    this.#headers = this.#response.getHeaders();
    return this.#response;
  }

  /** Returns false if the body has become too large. */
  #write(chunk: unknown, [encoding, callback]: unknown[]): boolean {
    const isData = typeof chunk === "string" || ArrayBuffer.isView(chunk);
    if (chunk && !isData) {
      throw Object.assign(new TypeError("The chunk must be a string or a Uint8Array"), {
        code: "ERR_INVALID_ARG_TYPE",
      });
    }

    // Later middleware may have wrapped writeHead(), to add its headers at the last moment.
    if (this.#status === undefined) {
      this.#response.writeHead(this.#response.statusCode);
    }

    if (!this.#hasEnded && isData) {
      const bytes = Buffer.from(
        chunk as string,
        typeof encoding === "string" ? (encoding as BufferEncoding) : undefined,
      );
      if (!this.#server.admitsBody((this.#bytes += bytes.length))) {
        return false;
      }
      this.#chunks.push(bytes);
    }

    const onWritten = [encoding, callback].find((argument) => typeof argument === "function");
    if (onWritten) {
      process.nextTick(onWritten as () => void);
    }
    return true;
  }

  #setHeaders(headers: OutgoingHttpHeaders): void {
    for (const [name, value] of Object.entries(headers)) {
      if (value !== undefined) {
        this.#response.setHeader(name, value);
      }
    }
  }

  #replace(members: PropertyDescriptorMap): void {
    const response = this.#response;
    const originals = Object.keys(members).map(
      (name) => [name, Object.getOwnPropertyDescriptor(response, name)] as const,
    );
    for (const [name, member] of Object.entries(members)) {
      Object.defineProperty(response, name, { ...member, configurable: true });
    }

    this.#restore = () => {
      for (const [name, original] of originals) {
        Reflect.deleteProperty(response, name);
        Object.defineProperties(response, original ? { [name]: original } : {});
      }
    };
  }
}
