import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import { describe } from "../errors.js";
import { Deadline } from "../time.js";
import { CALL_TIMEOUT_MS, type Coordinator, PAUSE_MS } from "./coordinator.js";
import { formatXid, MAX_SEQUENCE, truncate } from "./names.js";
import type { Body, Command, Response } from "./response.js";
import { Request } from "./transport.js";

const POLL_WAIT_MS = 1000;
/** The time after which the leader has ended a session that does not poll. */
const EXPIRY_MS = 10_000;
const IDLE_MS = 10_000;
/** The time from the start of a successful poll for which the session counts as alive. The next one ends 2 s after it. */
const FRESH_MS = 2500;

/** The receiver of a session's commands. */
export interface Executor {
  /** Whether any work depends on the session. */
  readonly isBusy: boolean;
  /** Whether any work needs its commands, and so cannot do without it. */
  readonly needsCommands: boolean;

  /** Throws if the command has to be repeated. */
  execute(command: Command): Promise<void>;
  /** Learns that no further command will arrive. */
  onEnded(): void;
}

/**
 * A session with the coordinator, which polls for commands until it is lost or idle. It announces no resource, so it gets
 * only the commands for its own enlistments. It also issues xids, and its expiry tells the leader that this process has
 * died. Its polls do not keep the process alive.
 */
export class CommandSession {
  /** The ID, once the session is open. */
  readonly id: Promise<string>;
  readonly #coordinator: Coordinator;
  readonly #executor: Executor;
  #idleUntil = Deadline.after(IDLE_MS);

  /** The response to the opening, with the epoch of the latest poll. */
  #opened: Body = {};
  /** The leader's clock, less the monotonic one. */
  #clockOffsetMs = -Infinity;
  #sequence = 0;
  #currentPoll: Request | undefined;
  /** The wall clock counts too, because the monotonic one may stand still while the process is frozen. */
  #fresh: { until: Deadline; untilWallMs: number } | undefined;

  constructor(coordinator: Coordinator, executor: Executor) {
    this.#coordinator = coordinator;
    this.#executor = executor;

    this.id = outside(() => this.#open());
    outside(() =>
      this.id.then(
        (id) => this.#poll(id),
        () => executor.onEnded(),
      ),
    );
  }

  /** Restarts the time after which an idle session is closed. */
  touch(): void {
    this.#idleUntil = Deadline.after(IDLE_MS);
  }

  /** Returns the ID if the leader has just confirmed the session, and supports late votes. It never waits. */
  get freshId(): string | undefined {
    const isFresh = this.#fresh && !this.#fresh.until.hasPassed && Date.now() < this.#fresh.untilWallMs;
    const isUsable = isFresh && !this.#currentPoll?.hasFailed && this.#opened.supports_late_votes;
    return isUsable ? this.#opened.session : undefined;
  }

  /** Returns a new xid, unless the leader might reject it. */
  newXid(timeoutS: number): string | undefined {
    const { cluster_id: cluster = 0, term = 0, epoch = 0, max_timeout_s: maxTimeoutS = 0 } = this.#opened;
    const session = this.freshId;
    if (!session || timeoutS > maxTimeoutS || this.#sequence === MAX_SEQUENCE) {
      return undefined;
    }

    const beginMs = Math.floor(performance.now() + this.#clockOffsetMs);
    return formatXid({ cluster, term, beginMs, timeoutS, epoch, session, sequence: ++this.#sequence });
  }

  async #open(): Promise<string> {
    let response: Response | undefined;
    if (!this.#executor.needsCommands) {
      const request = new Request("/v1/sessions", { process: processName(), is_optional: true }).inBackground();
      response = await this.#observe(this.#coordinator.sendUnlessFailing(request));
    }

    // A shared branch may have arrived meanwhile.
    if (!response || (!response.body.session && this.#executor.needsCommands)) {
      const request = new Request("/v1/sessions", { process: processName() });
      response = await this.#observe(this.#coordinator.sendFirst(request));
    }

    const { session, supports_stateless_sharing: supportsSharing } = response.body;
    if (response.verdict === "no_response") {
      throw errors.noCoordinator("a shared call", response.describe());
    }
    if (!session) {
      throw response.toError("a shared call");
    }
    if (!supportsSharing) {
      await this.#close(session);
      throw errors.sharingUnsupported("the coordinator");
    }

    this.#opened = response.body;
    return session;
  }

  async #poll(id: string): Promise<void> {
    while (this.#executor.isBusy || !this.#idleUntil.hasPassed) {
      const request = new Request(`/v1/sessions/${id}/poll`, { wait_ms: POLL_WAIT_MS }, POLL_WAIT_MS).inBackground();
      this.#currentPoll = request;

      // A failed poll is repeated in the same session, because a successor would not get its commands.
      const response = await this.#observe(this.#coordinator.send(request, Deadline.after(EXPIRY_MS), () => true));
      if (response.verdict === "overloaded") {
        await sleep(PAUSE_MS, undefined, { ref: false });
      } else if (response.verdict === "no_response" || response.isRejection) {
        break;
      }
      response.body.commands?.forEach((command) => void this.#execute(id, command));
    }

    this.#fresh = undefined;
    this.#executor.onEnded();
    await this.#close(id);
  }

  /** Takes the leader's clock and epoch from the response to a request that has just been sent. */
  async #observe(sending: Promise<Response>): Promise<Response> {
    // The response may have waited in a socket while the process was frozen, so only the request has a known age.
    const fresh = { until: Deadline.after(FRESH_MS), untilWallMs: Date.now() + FRESH_MS };
    const response = await sending;

    const { clock_ms: clockMs, epoch } = response.body;
    this.#fresh = clockMs === undefined ? undefined : fresh;
    if (clockMs !== undefined) {
      this.#clockOffsetMs = Math.max(this.#clockOffsetMs, clockMs - performance.now());
      this.#opened.epoch = epoch;
    }
    return response;
  }

  /** A lost report needs no retry, because the leader repeats its command. */
  async #execute(id: string, command: Command): Promise<void> {
    const result = await this.#executor.execute(command).then(
      () => ({ completed: true }),
      (error: unknown) => ({ completed: false, error: truncate(describe(error), 1000) }),
    );

    const { xid, preparation, action } = command;
    const request = new Request(`/v1/sessions/${id}/reports`, { reports: [{ xid, preparation, action, ...result }] });
    await this.#coordinator.send(request, Deadline.after(CALL_TIMEOUT_MS), () => true);
  }

  async #close(id: string): Promise<void> {
    const request = Request.toDelete(`/v1/sessions/${id}`).inBackground();
    await this.#coordinator.send(request, Deadline.after(0), () => true);
  }
}

/** Returns the name under which the cluster shows this process. */
export function processName(): string {
  const program = truncate(basename(process.argv[1] ?? "node"), 32);
  return truncate(process.env.VOW_PROCESS || `${program}/${process.pid}@${truncate(hostname(), 64)}`, 128);
}
