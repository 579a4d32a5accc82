// The wrapper for handlers of the standard Request, as in Next.js.
import type { Socket } from "node:net";

import type { HandlerResult, IncomingRequest, RawRequest, ServeOptions, ServeResult } from "../transaction/api.js";
import { RequestServer } from "../transaction/serve.js";
import { failedRequests } from "./hooks.js";

/**
 * Returns a handler that runs a request in its caller's transaction, or as a saga step. It responds only after the work
 * has been prepared. Any other request passes through.
 *
 * It cannot see an exception that the handler turns into a 2xx by itself. Use `vow-sdk/hono` for Hono, and the option
 * `isFailure` for any other framework with an error handler.
 *
 * @example
 * ```ts
 * import { trustHeader } from "vow-sdk";
 * import { wrapHandler } from "vow-sdk/web";
 *
 * const trusted = trustHeader("X-Service-Token", process.env.SERVICE_TOKEN);
 *
 * export const POST = wrapHandler({ trusted }, async () => Response.json(await placeOrder()));
 * ```
 */
export function wrapHandler<Native extends Request, Rest extends unknown[]>(
  options: ServeOptions<Native>,
  handler: (request: Native, ...rest: Rest) => Response | Promise<Response>,
): (request: Native, ...rest: Rest) => Promise<Response> {
  const server = new RequestServer(options);

  return async (native, ...rest) => {
    const request = toIncomingRequest(native, rest[0]);
    if (!server.concerns(request)) {
      return handler(native, ...rest);
    }

    let response: Response;
    let body: Uint8Array<ArrayBuffer>;
    const result = await server.serve(request, async (): Promise<HandlerResult> => {
      native.headers.delete("accept-encoding"); // A compressed body could hide a failure.
      response = await handler(native, ...rest);
      body = await readBody(response, server);
      native.signal.throwIfAborted();
      return { status: response.status, headers: response.headers, body, hasThrown: failedRequests.has(native) };
    });

    if (result.kind === "replacement") {
      return newResponse(Buffer.from(result.body), result.status, withChanges(new Headers(), result));
    }
    return newResponse(body!, response!.status, withChanges(new Headers(response!.headers), result));
  };
}

function toIncomingRequest<Native extends Request>(native: Native, environment: unknown): IncomingRequest<Native> {
  const url = new URL(native.url);
  return {
    method: native.method,
    path: url.pathname,
    native,
    header: (name) => native.headers.get(name) ?? undefined,
    get raw() {
      return toRawRequest(native, url, environment);
    },
  };
}

/** A Request does not reveal its connection. Hono's server for Node.js passes that in the handler's second argument. */
function toRawRequest(native: Request, url: URL, environment: unknown): RawRequest {
  const socket = (environment as { incoming?: { socket?: Socket & Pick<RawRequest, "server"> } } | undefined)?.incoming
    ?.socket;
  return {
    target: url.pathname + url.search,
    host: native.headers.get("host") ?? url.host,
    headers: Object.fromEntries(native.headers),
    isTls: socket ? "encrypted" in socket : url.protocol === "https:",
    localAddress: socket?.localAddress,
    localPort: socket?.localPort,
    server: socket?.server,
    body: () => {
      if (native.bodyUsed) {
        throw new Error("another middleware has read the request's body; add Vow's middleware before it");
      }
      return (native.body ?? []) as AsyncIterable<Uint8Array>;
    },
  };
}

function withChanges(headers: Headers, result: ServeResult): Headers {
  for (const [name, values = []] of Object.entries<string | string[] | undefined>(result.headers)) {
    headers.delete(name);
    [values].flat().forEach((value) => headers.append(name, value));
  }
  return headers;
}

/** A stream may do its work only while it is read, so that happens in the transaction. */
async function readBody(
  response: Response,
  server: Pick<RequestServer, "admitsBody">,
): Promise<Uint8Array<ArrayBuffer>> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (response.body ?? []) as AsyncIterable<Uint8Array>) {
    if (!server.admitsBody((bytes += chunk.length))) {
      break;
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Some statuses, such as 204, forbid even an empty body. */
function newResponse(body: Uint8Array<ArrayBuffer>, status: number, headers: Headers): Response {
  return new Response(body.length > 0 ? body : null, { status, headers });
}
