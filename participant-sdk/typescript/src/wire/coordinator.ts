import { setTimeout as sleep } from "node:timers/promises";

import { describe } from "../errors.js";
import { Deadline } from "../time.js";
import { Response } from "./response.js";
import type { Endpoint, Request, Transport } from "./transport.js";

export const CALL_TIMEOUT_MS = 2000;
export const PAUSE_MS = 50;

/** First requests fail from `failsFrom` on. Without a further failed attempt, the outage `ends`. */
interface Outage {
  failsFrom: Deadline;
  ends: Deadline;
  lastResult: Response;
}

/** The client of the cluster: the choice of a route, repetitions, and the rule for outages. No method throws. */
export class Coordinator {
  readonly #transport: Transport;
  readonly #timeoutMs: number;
  readonly #routes: { endpoint: Endpoint; mayForward: boolean }[];

  #nextRoute = 0;
  #latestOutage: Outage | undefined;
  #isProbing = false;

  constructor(endpoints: Endpoint[], transport: Transport, timeoutMs: number) {
    this.#transport = transport;
    this.#timeoutMs = timeoutMs;
    this.#routes = [false, true].flatMap((mayForward) => endpoints.map((endpoint) => ({ endpoint, mayForward })));
  }

  /** Whether a recent attempt has failed, with no response since. */
  get isFailing(): boolean {
    return this.#outage !== undefined;
  }

  /** Repeats the request until a response `isFinal`. Returns the verdict "no_response" if none arrives in time. */
  async send(request: Request, until: Deadline, isFinal = hasVerdict): Promise<Response> {
    for (let attempts = 1; ; attempts++) {
      const response = await this.#attempt(request);
      const hasFailed = response.verdict === "no_response";
      if (!hasFailed && isFinal(response)) {
        return response;
      }
      if (until.hasPassed) {
        return Response.none(response.describe());
      }

      if (!hasFailed || attempts % this.#routes.length === 0) {
        await sleep(PAUSE_MS, undefined, { ref: request.keepsProcessAlive });
      }
    }
  }

  /** Sends a request that begins new work. Returns the verdict "no_response" once an outage has lasted too long. */
  async sendFirst(request: Request): Promise<Response> {
    const outage = this.#outage;
    if (outage?.failsFrom.hasPassed) {
      return this.#isProbing ? outage.lastResult : this.#probe(request);
    }

    // Responses to other callers end the outage, but must not keep this one waiting.
    const until = Deadline.after(2 * this.#timeoutMs);
    for (let attempts = 1; ; attempts++) {
      const response = await this.#attempt(request);
      if (response.verdict !== "no_response" || this.#outage?.failsFrom.hasPassed || until.hasPassed) {
        return response;
      }

      if (attempts % this.#routes.length === 0) {
        await sleep(PAUSE_MS);
      }
    }
  }

  /** Sends a request that the caller can do without. It makes no attempt during an outage. */
  async sendUnlessFailing(request: Request): Promise<Response> {
    return this.#outage?.lastResult ?? this.sendOnce(request);
  }

  /** Tries each route once, and starts no attempt after one call timeout. */
  async sendOnce(request: Request): Promise<Response> {
    const until = Deadline.after(CALL_TIMEOUT_MS);
    for (let attempts = 1; ; attempts++) {
      const response = await this.#attempt(request);
      if (response.verdict !== "no_response" || attempts === this.#routes.length || until.hasPassed) {
        return response;
      }
    }
  }

  #probe(request: Request): Promise<Response> {
    this.#isProbing = true;
    return this.sendOnce(request).finally(() => (this.#isProbing = false));
  }

  async #attempt(request: Request): Promise<Response> {
    const route = this.#nextRoute;
    const start = performance.now();
    request.sentAt = Deadline.after(0);
    const response = await this.#exchange(route, request);

    if (response.verdict !== "no_response") {
      this.#nextRoute = route;
      this.#latestOutage = undefined;
      return response;
    }

    request.hasFailed = true;

    // Another caller may have moved on already.
    if (this.#nextRoute === route) {
      this.#nextRoute = (route + 1) % this.#routes.length;
    }

    // A commit waits for a frozen leader for longer than the coordinator timeout. If that time counted as an outage,
    // first requests would fail immediately, although another node has long been the leader.
    const downMs = Math.min(performance.now() - start, CALL_TIMEOUT_MS);
    this.#latestOutage = {
      failsFrom: this.#outage?.failsFrom ?? Deadline.after(this.#timeoutMs - downMs),
      ends: Deadline.after(this.#timeoutMs),
      lastResult: response,
    };
    return response;
  }

  async #exchange(route: number, request: Request): Promise<Response> {
    const { endpoint, mayForward } = this.#routes[route]!;
    const node = `${endpoint.host}:${endpoint.port}`;
    try {
      const [status, text] = await this.#transport.send(
        endpoint,
        request,
        mayForward,
        CALL_TIMEOUT_MS + request.waitMs,
      );
      return Response.parse(status, text) ?? Response.none(`${node} responded with ${status}`);
    } catch (error) {
      return Response.none(`no HTTP response from ${node}: ${describe(error)}`);
    }
  }

  get #outage(): Outage | undefined {
    return this.#latestOutage?.ends.hasPassed ? undefined : this.#latestOutage;
  }
}

function hasVerdict(response: Response): boolean {
  return response.verdict !== "undecided" && response.verdict !== "open";
}
