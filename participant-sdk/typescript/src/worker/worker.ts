// The session through which this process serves its TCC actions, saga steps and sagas. It exists only if the application
// has defined any. A session's lists cannot change, so each definition replaces it. That would lose the shared branches,
// which therefore have a session of their own.
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { type Client, client, warn } from "../client.js";
import { outside, singleton } from "../context.js";
import { VowError } from "../errors.js";
import { Deadline, ignore, settlesWithin } from "../time.js";
import { executeSharedCommand } from "../transaction/shared.js";
import { WAIT_FINISHED_MS } from "../transaction/transaction.js";
import { CommandSession, type Executor } from "../wire/commands.js";
import { isTcc } from "../wire/names.js";
import type { Command, Report } from "../wire/response.js";

const NAME = /^[A-Za-z0-9_-]{1,64}$/;
/** An application defines its callbacks one after another, and most of them then share one new session. */
const DEFINITION_DELAY_MS = 20;
const REOPEN_MS = 200;
const REJECTED_MS = 2000;
/** A command beyond these waits for its repetition, instead of using up its timeout in the queue of a pool. */
const MAX_RUNNING_STEPS = 256;

/** The receiver of the commands for one resource, step or saga. */
export interface Handler {
  execute(command: Command, session: WorkerSession): Promise<Report | undefined>;
  /** Starts any work that lasts as long as the session is current. */
  onSession?(session: WorkerSession): void;
}

type Kind = "resources" | "steps" | "sagas";

/** One session, with the lists that it has announced. */
export class WorkerSession implements Executor {
  readonly needsCommands = true;
  readonly announcement: object;
  readonly commands: CommandSession;
  #hasEnded = false;

  constructor(
    private readonly worker: Worker,
    readonly client: Client,
  ) {
    const names = (kind: Kind) => [...worker.handlers[kind].keys()];
    const resources = names("resources").map((resource) => ({ resource }));

    this.announcement = { resources, steps: names("steps"), sagas: names("sagas") };
    this.commands = new CommandSession(client.coordinator, this);
  }

  get isCurrent(): boolean {
    return !this.#hasEnded && this.worker.session === this;
  }

  /** It is read before each poll, and so notices that configure() has replaced the client. */
  get isBusy(): boolean {
    if (this.isCurrent && this.client !== client()) {
      this.worker.maintain();
    }
    return true;
  }

  execute(command: Command): Promise<Report | undefined> {
    // A callback may call enterWith(), which would otherwise change the context of the poll loop, and so of later commands.
    return new AsyncResource("vow.command").runInAsyncScope(() => this.worker.execute(command, this));
  }

  onEnded(): void {
    const wasCurrent = this.isCurrent;
    this.#hasEnded = true;
    if (wasCurrent) {
      this.worker.maintain();
    }
  }
}

class Worker {
  /** A later definition replaces an earlier one, as after a hot reload or in the next test. */
  readonly handlers = {
    resources: new Map<string, Handler>(),
    steps: new Map<string, Handler>(),
    sagas: new Map<string, Handler>(),
  };
  session: WorkerSession | undefined;

  /** The running steps and TCC callbacks. The coordinator repeats the command of a slow one. */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #acceptingClients = new WeakSet<Client>();
  /** Any request may open the session. The callbacks of other requests must not inherit its trace, tenant or user. */
  readonly #inStartupContext = outside(() => AsyncLocalStorage.snapshot());
  #opening: Promise<void> | undefined;
  #isAnnounced = true;
  #isMaintained = false;
  #isStopped = false;
  #onStopped: (() => void)[] = [];

  define(kind: Kind, name: string, handler: Handler): void {
    this.handlers[kind].set(name, handler);
    this.#isAnnounced = false;
    this.#isStopped = false;
    this.maintain(DEFINITION_DELAY_MS);
  }

  /** Throws unless a leader has accepted a session. An older one would commit a try that nothing ever confirms. */
  async requireAccepted(deadline: Deadline): Promise<void> {
    const until = Deadline.after(Math.min(deadline.remainingMs, WAIT_FINISHED_MS));
    const keepAlive = setInterval(ignore, WAIT_FINISHED_MS);
    try {
      while (!this.#acceptingClients.has(client())) {
        await this.#open().catch((error: VowError) =>
          error.retryable && !until.hasPassed ? sleep(REOPEN_MS) : Promise.reject(error),
        );
      }
    } finally {
      clearInterval(keepAlive);
    }
  }

  /** Opens a session in the background, and retries until one has announced everything. */
  maintain(delayMs = 0): void {
    if (!this.#isMaintained) {
      this.#isMaintained = true;
      void this.#inStartupContext(() => this.#reopen(delayMs));
    }
  }

  async execute(command: Command, session: WorkerSession): Promise<Report | undefined> {
    const { action, xid, resource, preparation, run, step } = command;
    if (run) {
      return this.handlers.sagas.get(run.name)?.execute(command, session);
    }
    if (!step && !isTcc(preparation)) {
      return executeSharedCommand(session.client, command); // The branch's own session has ended.
    }

    const key = `${xid}.${preparation.branch}.${preparation.nonce}.${action}`;
    if (this.#running.has(key) || (step && (this.#isStopped || this.#running.size >= MAX_RUNNING_STEPS))) {
      return undefined;
    }

    const running = this.handlers[step ? "steps" : "resources"].get(resource)!.execute(command, session);
    this.#running.set(key, running);
    return running.finally(() => this.#running.delete(key));
  }

  async run(): Promise<void> {
    this.#isStopped = false;
    this.maintain();

    const keepAlive = setInterval(ignore, WAIT_FINISHED_MS);
    await new Promise<void>((resolve) => this.#onStopped.push(resolve));
    clearInterval(keepAlive);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    const onStopped = this.#onStopped.splice(0);
    await settlesWithin(WAIT_FINISHED_MS, Promise.allSettled([this.#opening, ...this.#running.values()]));

    // A definition, as in a hot reload, may have restarted the worker meanwhile.
    if (this.#isStopped) {
      const session = this.session;
      this.session = undefined;
      await session?.commands.close();
    }
    onStopped.forEach((resolve) => resolve());
  }

  get #needsSession(): boolean {
    const hasHandlers = Object.values(this.handlers).some(({ size }) => size > 0);
    const isServing = this.#isAnnounced && this.session?.isCurrent && this.session.client === client();
    return hasHandlers && !this.#isStopped && !isServing;
  }

  async #reopen(firstDelayMs: number): Promise<void> {
    let delayMs = firstDelayMs;
    let lastCode = "";

    for (;;) {
      await sleep(delayMs, undefined, { ref: false });
      try {
        if (!this.#needsSession) {
          this.#isMaintained = false;
          return;
        }
        await this.#open();
        delayMs = 0;
      } catch (error) {
        const code = error instanceof VowError ? error.code : "other";
        if (code !== lastCode) {
          warn("cannot serve actions, steps and sagas yet; retrying", error);
        }
        lastCode = code;
        delayMs = error instanceof VowError && error.retryable ? REOPEN_MS : REJECTED_MS;
      }
    }
  }

  /** Makes one attempt, or joins the one that is running. */
  #open(): Promise<void> {
    this.#opening ??= this.#inStartupContext(() => this.#replaceSession()).finally(() => (this.#opening = undefined));
    return this.#opening;
  }

  async #replaceSession(): Promise<void> {
    this.#isAnnounced = true;
    const previous = this.session;
    const opened = new WorkerSession(this, client());

    // The first poll may already bring a command, whose run needs the session to be current.
    this.session = opened;
    void previous?.commands.close();
    await opened.commands.id;

    this.#acceptingClients.add(opened.client);
    this.handlers.resources.forEach((handler) => handler.onSession?.(opened));
  }
}

export const worker = singleton("worker", () => new Worker());

export function requireValidName(kind: string, name: unknown): void {
  if (typeof name !== "string" || !NAME.test(name)) {
    throw errors.badOptions(
      `invalid name of the ${kind} '${String(name)}'`,
      "use 1 to 64 letters, digits, hyphens and underscores",
    );
  }
}

/**
 * Keeps the process alive until `stopWorker()`. A process serves its actions, steps and sagas from their definition on, so
 * it needs this function only if it has no server that keeps it alive.
 *
 * @example
 * ```ts
 * import { runWorker, stopWorker } from "vow-sdk";
 *
 * process.on("SIGTERM", stopWorker);
 * await runWorker();
 * ```
 */
export function runWorker(): Promise<void> {
  return worker.run();
}

/**
 * Waits for up to 5 s for the running steps and TCC callbacks, and leaves further ones to the other instances. Call it after
 * the server has closed, and before the pools end.
 *
 * @example
 * ```ts
 * import { stopWorker } from "vow-sdk";
 *
 * await stopWorker();
 * await orders.end();
 * ```
 */
export function stopWorker(): Promise<void> {
  return worker.stop();
}
