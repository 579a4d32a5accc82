import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import { describe } from "../errors.js";
import { Deadline, ignore } from "../time.js";
import { CALL_TIMEOUT_MS, type Coordinator, PAUSE_MS } from "./coordinator.js";
import { formatXid, MAX_SEQUENCE, truncate } from "./names.js";
import type { Body, Command, Report, Response } from "./response.js";
import { Request } from "./transport.js";

const POLL_WAIT_MS = 1000;
/** The time after which the leader has ended a session that does not poll. */
const EXPIRY_MS = 10_000;
const IDLE_MS = 10_000;
/** The time from the start of a successful poll for which the session counts as alive. The next one ends 2 s after it. */
const FRESH_MS = 2500;

/** A report may have an output of 64 KiB, and a request has at most 1 MiB. */
const MAX_BATCH_BYTES = 512 << 10;

/** The receiver of a session's commands. */
export interface Executor {
  /** Whether any work depends on the session. */
  readonly isBusy: boolean;
  /** Whether any work needs its commands, and so cannot do without it. */
  readonly needsCommands: boolean;
  /** The resources, steps and sagas that it serves. Without them, it gets only the commands for its own enlistments. */
  readonly announcement?: object;

  /** Returns the report, unless there is none. An exception is reported as a failure. */
  execute(command: Command): Promise<Report | undefined>;
  /** Learns that no further command will arrive. */
  onEnded(): void;
}

/**
 * A session with the coordinator, which polls for commands until it is lost, idle or closed. It also issues xids, and its
 * expiry tells the leader that this process has died. Its polls do not keep the process alive.
 */
export class CommandSession {
  /** The ID, once the session is open. */
  readonly id: Promise<string>;
  readonly #coordinator: Coordinator;
  readonly #executor: Executor;
  #idleUntil = Deadline.after(IDLE_MS);
  #isClosed = false;
  /** The reports that wait for the request which is in flight, if there is one. */
  #reports: object[] | undefined;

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

  /** Ends the session. The leader passes its commands to other processes. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await outside(() => this.id.then((id) => this.#close(id, /* isAwaited */ true), ignore));
  }

  get cluster(): number {
    return this.#opened.cluster_id ?? 0;
  }

  /** Reports that arise during a request travel together. A lost one needs no retry, because its command is repeated. */
  async report({ xid, preparation, action }: Command, result: Report): Promise<void> {
    const report = { xid, preparation, action, ...result, error: result.error && truncate(result.error, 1000) };
    if (this.#reports) {
      this.#reports.push(report);
      return;
    }

    const queue: object[] = (this.#reports = [report]);
    while (queue.length > 0) {
      const request = new Request(`/v1/sessions/${this.#opened.session}/reports`, { reports: takeBatch(queue) });
      await this.#coordinator.send(request, Deadline.after(CALL_TIMEOUT_MS), () => true);
    }
    this.#reports = undefined;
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
    const { announcement } = this.#executor;
    const subject = announcement ? "the actions, steps and sagas of this process" : "a shared call";

    let response: Response | undefined;
    if (announcement) {
      const request = new Request("/v1/sessions", { process: processName(), is_stateless: true, ...announcement });
      response = await this.#observe(this.#coordinator.sendOnce(request.inBackground()));
    } else if (!this.#executor.needsCommands) {
      const request = new Request("/v1/sessions", { process: processName(), is_optional: true }).inBackground();
      response = await this.#observe(this.#coordinator.sendUnlessFailing(request));
    }

    // A shared branch may have arrived meanwhile.
    if (!response || (!announcement && !response.body.session && this.#executor.needsCommands)) {
      const request = new Request("/v1/sessions", { process: processName() });
      response = await this.#observe(this.#coordinator.sendFirst(request));
    }

    const { session, supports_stateless_sharing: supportsSharing } = response.body;
    if (response.verdict === "no_response") {
      throw errors.noCoordinator(subject, response.describe());
    }
    if (response.body.message?.includes("is_stateless")) {
      throw errors.badOptions(`the coordinator is too old for ${subject}`, "upgrade its nodes to 0.3.0");
    }
    if (!session) {
      throw response.toError(subject);
    }
    if (!supportsSharing) {
      await this.#close(session);
      throw errors.sharingUnsupported("the coordinator");
    }

    this.#opened = response.body;
    return session;
  }

  async #poll(id: string): Promise<void> {
    while (!this.#isClosed && (this.#executor.isBusy || !this.#idleUntil.hasPassed)) {
      const request = new Request(`/v1/sessions/${id}/poll`, { wait_ms: POLL_WAIT_MS }, POLL_WAIT_MS).inBackground();
      this.#currentPoll = request;

      // A failed poll is repeated in the same session, because a successor would not get its commands.
      const response = await this.#observe(this.#coordinator.send(request, Deadline.after(EXPIRY_MS), () => true));
      if (response.verdict === "overloaded") {
        await sleep(PAUSE_MS, undefined, { ref: false });
      } else if (response.verdict === "no_response" || response.isRejection) {
        break;
      }
      response.body.commands?.forEach((command) => void this.#execute(command));
    }

    this.#fresh = undefined;
    this.#executor.onEnded();
    if (!this.#isClosed) {
      await this.#close(id);
    }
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

  async #execute(command: Command): Promise<void> {
    const result = await this.#executor.execute(command).catch(failure);
    if (result) {
      await this.report(command, result);
    }
  }

  async #close(id: string, isAwaited = false): Promise<void> {
    const request = Request.toDelete(`/v1/sessions/${id}`);
    await this.#coordinator.send(isAwaited ? request : request.inBackground(), Deadline.after(0), () => true);
  }
}

/** Returns the report of a command that has failed with this error. */
export function failure(error: unknown): Report {
  return { completed: false, error: describe(error) || "the callback has failed" };
}

function takeBatch(queue: object[]): object[] {
  let count = 0;
  for (let bytes = 0; bytes < MAX_BATCH_BYTES && count < queue.length; count++) {
    bytes += Buffer.byteLength(JSON.stringify(queue[count]));
  }
  return queue.splice(0, count);
}

/** Returns the name under which the cluster shows this process. */
export function processName(): string {
  const program = truncate(basename(process.argv[1] ?? "node"), 32);
  return truncate(process.env.VOW_PROCESS || `${program}/${process.pid}@${truncate(hostname(), 64)}`, 128);
}
