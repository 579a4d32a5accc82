// The wrapper for handlers of the standard Request, as in Next.js and Hono.
import type { HandlerResult, ServeOptions } from "../transaction/api.js";
import { RequestServer } from "../transaction/serve.js";
import { BRANCHES_HEADER } from "../wire/names.js";

/**
 * Returns a handler that runs a request in its caller's transaction, or as a saga step. It responds only after the work
 * has been prepared. Any other request passes through.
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
    const header = (name: string) => native.headers.get(name) ?? undefined;
    const request = { method: native.method, path: new URL(native.url).pathname, native, header };
    if (!server.concerns(request)) {
      return handler(native, ...rest);
    }

    let response: Response;
    let body: Uint8Array<ArrayBuffer>;
    const result = await server.serve(request, async (): Promise<HandlerResult> => {
      response = await handler(native, ...rest);
      body = await readBody(response, server);
      native.signal.throwIfAborted();
      return { status: response.status, body, branches: response.headers.get(BRANCHES_HEADER) };
    });

    if (result.kind === "replacement") {
      return newResponse(Buffer.from(result.body), result.status, new Headers(result.headers));
    }

    const headers = new Headers(response!.headers);
    headers.delete(BRANCHES_HEADER);
    if (result.branches) {
      headers.set(BRANCHES_HEADER, result.branches);
    }
    return newResponse(body!, response!.status, headers);
  };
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
