// The interceptors for unary methods of gRPC. The transaction travels in metadata, so the .proto file needs no change.
import { AsyncResource } from "node:async_hooks";

import {
  type CallOptions,
  InterceptingCall,
  type InterceptingListener,
  type Interceptor,
  type InterceptorOptions,
  Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  type ServerMethodDefinition,
  status as Code,
  type StatusObject,
} from "@grpc/grpc-js";

import { errors } from "../catalog.js";
import { rejectUnknownOptions, warn } from "../client.js";
import { outside } from "../context.js";
import { describe } from "../errors.js";
import type { HandlerResult, IncomingRequest, ServeOptions } from "../transaction/api.js";
import { RequestServer } from "../transaction/serve.js";
import { type BaseTransaction, contextTransaction, inContext } from "../transaction/transaction.js";
import { truncate } from "../wire/names.js";
import type { CallMode } from "../wire/uses.js";

// The trailers of an error response. They distinguish it from a lost response with the same code.
const RETRYABLE = "vow-retryable";
const CODE = "vow-code";
const REMEDY = "vow-remedy-bin";

/** Some clients reject more than 8 KiB of trailers. */
const MAX_TEXT_BYTES = 1500;

/** The status of HTTP for each code. Any other code counts as 500. */
const STATUSES: Partial<Record<Code, number>> = {
  [Code.OK]: 200,
  [Code.INVALID_ARGUMENT]: 400,
  [Code.FAILED_PRECONDITION]: 400,
  [Code.OUT_OF_RANGE]: 400,
  [Code.UNAUTHENTICATED]: 401,
  [Code.PERMISSION_DENIED]: 403,
  [Code.NOT_FOUND]: 404,
  [Code.ALREADY_EXISTS]: 409,
  [Code.ABORTED]: 409,
  [Code.RESOURCE_EXHAUSTED]: 429,
  [Code.UNAVAILABLE]: 503,
  [Code.DEADLINE_EXCEEDED]: 504,
};

/** The code for each status of the SDK's own errors. */
const CODES: Record<number, Code | undefined> = {
  400: Code.INVALID_ARGUMENT,
  403: Code.PERMISSION_DENIED,
  409: Code.ABORTED,
  503: Code.UNAVAILABLE,
};

/** The status that stands for a code which the caller expects. Several codes share each of the others. */
const EXPECTED = 422;

type Status = Pick<StatusObject, "code" | "details"> & { metadata?: Metadata | null };

export interface ClientOptions {
  /** Metadata for each call in a transaction, such as the secret for which the service trusts this one. */
  metadata?: Record<string, string | undefined>;
  /** The mode of the calls. The default is that of the transaction. */
  mode?: CallMode;
}

/**
 * Returns an interceptor that passes the current transaction on. Give it only to clients of services that take part. After
 * a failed call, the transaction cannot commit.
 *
 * @example
 * ```ts
 * import { Client, credentials } from "@grpc/grpc-js";
 * import { clientInterceptor } from "vow-sdk/grpc";
 *
 * const interceptors = [clientInterceptor({ metadata: { "x-service-token": process.env.SERVICE_TOKEN } })];
 * const payments = new Client("payments:9090", credentials.createSsl(), { interceptors });
 * ```
 */
export function clientInterceptor(options: ClientOptions = {}): Interceptor {
  rejectUnknownOptions(options, "metadata mode");
  const missing = Object.keys(options.metadata ?? {}).find((name) => !options.metadata![name]);
  if (missing) {
    throw errors.badOptions(`the metadata ${missing} has no value`, "check the variable that holds it");
  }

  return (callOptions, nextCall) => {
    const transaction = contextTransaction();
    if (!transaction || (transaction.kind === "callback" && !transaction.isTry)) {
      return new InterceptingCall(nextCall(callOptions));
    }

    const plain = outside(() => nextCall(callOptions));
    const start = (metadata: Metadata, listener: InterceptingListener, next: Start) => {
      const call = new OutgoingCall(callOptions, options, metadata, next);
      const cancel = (details: string) => plain.cancelWithStatus(Code.DEADLINE_EXCEEDED, details);

      // Deferred late work has no transaction by then.
      const send = (current?: BaseTransaction) =>
        current ? call.send(current, cancel) : void next(metadata, listener);
      inContext<StatusObject | undefined>("a call", send).then(
        (status) => status && listener.onReceiveStatus(status),
        (error: unknown) => {
          cancel(describe(error));
          listener.onReceiveStatus(call.statusAfter(error));
        },
      );
    };

    // An earlier interceptor may start the call from a callback, which has another context.
    return new InterceptingCall(plain, { start: AsyncResource.bind(start) });
  };
}

/**
 * Returns the options for a call whose caller handles these codes. If the service has rolled back the request and responds
 * with one of them, the transaction can still commit.
 *
 * @example
 * ```ts
 * import { type CallOptions, status } from "@grpc/grpc-js";
 * import { expecting } from "vow-sdk/grpc";
 *
 * const options: CallOptions = { deadline: Date.now() + 1000, ...expecting(status.NOT_FOUND) };
 * ```
 */
export function expecting(...codes: Code[]): CallOptions {
  return { vowExpected: codes } as CallOptions;
}

type Start = (metadata: Metadata, listener: Partial<InterceptingListener>) => void;

class OutgoingCall {
  #received: StatusObject | undefined;

  constructor(
    private readonly callOptions: InterceptorOptions & { vowExpected?: Code[] },
    private readonly options: ClientOptions,
    private readonly metadata: Metadata,
    private readonly start: Start,
  ) {}

  /** Returns the service's status, unless that prevents the commit. */
  async send(transaction: BaseTransaction, cancel: (details: string) => void): Promise<StatusObject> {
    const method = this.callOptions.method_definition;
    if (method.requestStream || method.responseStream) {
      throw transaction.fail(notUnary(method.path));
    }

    const onAbort = () => cancel("the transaction has ended");
    await transaction.call({ target: method.path, expect: [EXPECTED], mode: this.options.mode }, async (context) => {
      const metadata = this.metadata.clone();
      metadata.remove("tx_xid");
      for (const [name, value] of Object.entries({ ...this.options.metadata, ...context })) {
        metadata.set(name, value!);
      }

      transaction.signal.addEventListener("abort", onAbort);
      this.#received = await new Promise<StatusObject>((onReceiveStatus) => this.start(metadata, { onReceiveStatus }));
      transaction.signal.removeEventListener("abort", onAbort);
      return this.#resultOf(this.#received);
    });
    return this.#received!;
  }

  /** Returns the status for the application. It keeps the service's code. */
  statusAfter(error: unknown): StatusObject {
    const code = this.#received?.code || Code.FAILED_PRECONDITION;
    return { code, details: describe(error), metadata: this.#received?.metadata ?? new Metadata() };
  }

  #resultOf({ code, details, metadata }: StatusObject) {
    const status = statusOf(code);
    const retryable = valueOf(metadata, RETRYABLE);
    if (status > 500 && !retryable) {
      throw new Error(`${Code[code]}: ${details}`); // The service has not responded.
    }

    const problem = {
      detail: details || Code[code],
      code: valueOf(metadata, CODE),
      remedy: valueOf(metadata, REMEDY),
      retryable: retryable ? retryable === "true" : code === Code.ABORTED || code === Code.RESOURCE_EXHAUSTED,
    };
    const isExpected = code !== Code.OK && this.callOptions.vowExpected?.includes(code);
    const headers = { get: (name: string) => valueOf(metadata, name) };
    return { status: isExpected ? EXPECTED : status, headers, problem: JSON.stringify(problem) };
  }
}

/**
 * Returns an interceptor that runs each request in its caller's transaction, and responds once the work has voted. Any
 * code but OK rolls the work back.
 *
 * @example
 * ```ts
 * import { Server } from "@grpc/grpc-js";
 * import { trustHeader } from "vow-sdk";
 * import { serverInterceptor } from "vow-sdk/grpc";
 *
 * const trusted = trustHeader("X-Service-Token", process.env.SERVICE_TOKEN);
 * const server = new Server({ interceptors: [serverInterceptor({ trusted })] });
 * ```
 */
export function serverInterceptor(
  options: Pick<ServeOptions<Metadata>, "trusted" | "mandatory" | "share">,
): ServerInterceptor {
  const server = new RequestServer<Metadata>(options);
  return (method, call) => new IncomingCall(server, method, call);
}

type ServerListener = Parameters<ServerInterceptingCallInterface["start"]>[0];

/** Holds back the handler's response, which must not leave before the vote. */
class IncomingCall extends ServerInterceptingCall {
  #request: IncomingRequest<Metadata> | undefined;
  #messages: unknown[] = [];
  #onStatus: ((status: Status) => void) | undefined;

  constructor(
    private readonly server: RequestServer<Metadata>,
    private readonly method: ServerMethodDefinition<unknown, unknown>,
    private readonly plain: ServerInterceptingCallInterface,
  ) {
    super(plain);
  }

  override start(listener: ServerListener): void {
    this.plain.start({
      onReceiveMetadata: (metadata) => this.#admit(metadata) && listener.onReceiveMetadata(metadata),
      onReceiveMessage: (message) => listener.onReceiveMessage(message),
      onCancel: () => listener.onCancel(),

      // The handler of a unary method starts at the end of its request.
      onReceiveHalfClose: () => {
        const handle = () => listener.onReceiveHalfClose();
        return this.#request ? void this.#serve(this.#request, handle) : handle();
      },
    });
  }

  override sendMessage(message: unknown, callback: () => void): void {
    if (!this.#onStatus) {
      return this.plain.sendMessage(message, callback);
    }

    this.#messages.push(message);
    callback();
  }

  override sendStatus(status: Status): void {
    return this.#onStatus ? this.#onStatus(status) : this.plain.sendStatus(status);
  }

  /** Returns false after it has rejected the request. */
  #admit(metadata: Metadata): boolean {
    const { path, requestStream, responseStream } = this.method;
    const request = { method: "RPC", path, native: metadata, header: (name: string) => valueOf(metadata, name) };
    if (!this.server.concerns(request)) {
      return true;
    }

    if (requestStream || responseStream) {
      this.plain.sendStatus({ code: Code.UNIMPLEMENTED, details: notUnary(path).message });
      return false;
    }
    this.#request = request;
    return true;
  }

  async #serve(request: IncomingRequest<Metadata>, handle: () => void): Promise<void> {
    let status: Status | undefined;
    const runHandler = async (): Promise<HandlerResult> => {
      status = await new Promise<Status>((resolve) => ((this.#onStatus = resolve), handle()));
      return { status: statusOf(status.code), headers: {}, body: new Uint8Array() };
    };

    try {
      const result = await this.server.serve(request, runHandler);
      if (result.kind === "replacement") {
        return this.plain.sendStatus(statusOfProblem(result.body));
      }
      this.#respond(status!, result.headers);
    } catch (error) {
      warn(`${request.path} has failed`, error);
      this.plain.sendStatus({ code: Code.INTERNAL, details: "the request failed; the service's log has the cause" });
    }
  }

  #respond({ code, details, metadata: own }: Status, headers: Record<string, string | undefined>): void {
    const metadata = own?.clone() ?? new Metadata();
    for (const [name, value] of Object.entries(headers)) {
      metadata.remove(name);
      if (value !== undefined && name.startsWith("vow-")) {
        metadata.set(name, value);
      }
    }

    // Without the trailer, the caller would take the handler's ABORTED for a transient error.
    if (code === Code.ABORTED) {
      metadata.set(RETRYABLE, "false");
    }

    const finish = () => this.plain.sendStatus({ code, details, metadata });
    return this.#messages.length > 0 ? this.plain.sendMessage(this.#messages[0], finish) : finish();
  }
}

function statusOfProblem(body: Uint8Array): Status {
  const problem = JSON.parse(new TextDecoder().decode(body)) as Record<"code" | "detail" | "remedy", string> & {
    status: number;
    retryable: boolean;
  };

  const metadata = new Metadata();
  metadata.set(RETRYABLE, String(problem.retryable));
  metadata.set(CODE, problem.code);
  metadata.set(REMEDY, Buffer.from(truncate(problem.remedy, MAX_TEXT_BYTES)));
  return { code: CODES[problem.status] ?? Code.INTERNAL, details: truncate(problem.detail, MAX_TEXT_BYTES), metadata };
}

function statusOf(code: Code): number {
  return STATUSES[code] ?? 500;
}

function valueOf(metadata: Metadata, name: string): string | undefined {
  return metadata.get(name).join(",") || undefined;
}

function notUnary(path: string) {
  return errors.badOptions(
    `cannot use the streaming method ${path} in a transaction`,
    "use a unary method, or call it in withoutTransaction()",
  );
}
