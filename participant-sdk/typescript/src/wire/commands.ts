import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import { describe } from "../errors.js";
import { Deadline } from "../time.js";
import { CALL_TIMEOUT_MS, type Coordinator, PAUSE_MS } from "./coordinator.js";
import { truncate } from "./names.js";
import type { Command } from "./response.js";
import { Request } from "./transport.js";

const POLL_WAIT_MS = 1000;
/** The time after which the leader has ended a session that does not poll. */
const EXPIRY_MS = 10_000;
const IDLE_MS = 10_000;

/** The receiver of a session's commands. */
export interface Executor {
  /** Whether any work depends on the session. */
  readonly isBusy: boolean;

  /** Throws if the command has to be repeated. */
  execute(command: Command): Promise<void>;
  /** Learns that no further command will arrive. */
  onEnded(): void;
}

/**
 * A session with the coordinator, which polls for commands until it is lost or idle. It announces no resource, so it gets
 * only the commands for its own enlistments. Its polls do not keep the process alive.
 */
export class CommandSession {
  /** The ID, once the session is open. */
  readonly id: Promise<string>;
  readonly #coordinator: Coordinator;
  readonly #executor: Executor;
  #idleUntil = Deadline.after(IDLE_MS);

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

  async #open(): Promise<string> {
    const response = await this.#coordinator.sendFirst(new Request("/v1/sessions", { process: processName() }));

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
    return session;
  }

  async #poll(id: string): Promise<void> {
    const request = new Request(`/v1/sessions/${id}/poll`, { wait_ms: POLL_WAIT_MS }, POLL_WAIT_MS).inBackground();

    while (this.#executor.isBusy || !this.#idleUntil.hasPassed) {
      // A failed poll is repeated in the same session, because a successor would not get its commands.
      const response = await this.#coordinator.send(request, Deadline.after(EXPIRY_MS), () => true);
      if (response.verdict === "overloaded") {
        await sleep(PAUSE_MS, undefined, { ref: false });
      } else if (response.verdict === "no_response" || response.isRejection) {
        break;
      }
      response.body.commands?.forEach((command) => void this.#execute(id, command));
    }

    this.#executor.onEnded();
    await this.#close(id);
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
  return `${truncate(basename(process.argv[1] ?? "node"), 32)}/${process.pid}@${truncate(hostname(), 64)}`;
}
