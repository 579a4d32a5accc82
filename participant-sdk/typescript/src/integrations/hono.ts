// The middleware for Hono.
import type { ServeOptions } from "../transaction/api.js";
import { failedRequests } from "./hooks.js";
import { wrapHandler } from "./web.js";

/** The members of Hono's context that the middleware uses. */
export interface HonoContext {
  readonly req: { raw: Request };
  readonly env: unknown;
  readonly error: Error | undefined;
  readonly finalized: boolean;
  get res(): Response;
  set res(response: Response | undefined);
}

/**
 * Returns a middleware that runs a request in its caller's transaction, or as a saga step. An exception fails the
 * request, whatever status `onError()` gives it. Add it before the routes.
 *
 * @example
 * ```ts
 * import { Hono } from "hono";
 * import { trustHeader } from "vow-sdk";
 * import { middleware } from "vow-sdk/hono";
 *
 * const app = new Hono();
 * app.use(middleware({ trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) }));
 * app.post("/orders", async (context) => context.json(await placeOrder()));
 * ```
 */
export function middleware(options: ServeOptions<Request>) {
  const serve = wrapHandler(
    options,
    async (request, _env: unknown, context: HonoContext, next: () => Promise<void>) => {
      await next();

      // Hono reports a handler without a response only after all middleware has returned.
      if (context.error || !context.finalized) {
        failedRequests.add(request);
      }
      return context.res;
    },
  );

  return async (context: HonoContext, next: () => Promise<void>): Promise<void> => {
    const response = await serve(context.req.raw, context.env, context, next);
    if (response !== context.res) {
      context.res = undefined; // Hono would otherwise copy the headers of the handler's response.
      context.res = response;
    }
  };
}
