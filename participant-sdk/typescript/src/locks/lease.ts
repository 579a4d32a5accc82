// The lease under which a process holds its named locks. It survives leaders and sessions.
//
// It is valid until one TTL after its latest successful renewal was *sent*. The leader counts from the arrival, so the holder
// learns of the expiry before another process gets its locks.
import { setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import type { Client } from "../client.js";
import { outside } from "../context.js";
import type { VowError } from "../errors.js";
import { Deadline } from "../time.js";
import { processName } from "../wire/commands.js";
import { PAUSE_MS } from "../wire/coordinator.js";
import type { Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";

export const EXPIRED = "its lease has expired";
const RELEASE_RETRY_MS = 200;

export class Lease {
  readonly #client: Client;
  readonly #path: string;
  /** The requests that may be held or queued, by number, each with the function that learns of its loss. */
  readonly #requests = new Map<number, (cause: string) => void>();
  #lastNumber = 0;
  #validUntil: Deadline;
  #idleUntil: Deadline;
  #hasEnded = false;

  private constructor(client: Client, id: number, sentAt: Deadline) {
    this.#client = client;
    this.#path = `/v1/leases/${id}`;
    this.#validUntil = this.#idleUntil = sentAt.plus(client.leaseTtlMs);

    void outside(() => this.#renewRepeatedly());
    void outside(() => this.#watchExpiry());
  }

  static async open(client: Client, lock: string): Promise<Lease> {
    const request = new Request("/v1/leases", { process: processName(), ttl_ms: client.leaseTtlMs });
    const response = await client.coordinator.sendFirst(request);
    if (!response.body.lease) {
      throw lockFailure(lock, response);
    }
    return new Lease(client, response.body.lease, request.sentAt);
  }

  /** An expiry is permanent, even if a late renewal succeeds. */
  get isValid(): boolean {
    return !this.#hasEnded && !this.#validUntil.hasPassed;
  }

  /** Returns the number of a new request, which needs a release. */
  begin(onLost: (cause: string) => void): number {
    this.#requests.set(++this.#lastNumber, onLost);
    return this.#lastNumber;
  }

  pathOf(number: number): string {
    return `${this.#path}/locks/${number}`;
  }

  /** Releases a lock, or leaves its queue. After a failure it retries in the background, or the lock would stay held. */
  async release(number: number, isRetry = false): Promise<void> {
    const request = Request.toDelete(this.pathOf(number));
    const { verdict } = await this.#client.coordinator.sendUnlessFailing(isRetry ? request.inBackground() : request);

    if (this.isValid && (verdict === "no_response" || verdict === "overloaded")) {
      setTimeout(() => void this.release(number, true), RELEASE_RETRY_MS).unref();
      return;
    }
    this.#requests.delete(number);
    this.#idleUntil = Deadline.after(this.#client.leaseTtlMs);
  }

  /** Loses all locks, and lets the leader grant them to others. */
  end(): void {
    if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.#requests.forEach((onLost) => onLost(EXPIRED));
      void this.#client.coordinator.sendUnlessFailing(Request.toDelete(this.#path).inBackground());
    }
  }

  async #renewRepeatedly(): Promise<void> {
    const { coordinator, leaseTtlMs } = this.#client;

    for (let delayMs = leaseTtlMs / 5; ;) {
      await sleep(delayMs, undefined, { ref: false });
      if (!this.isValid || (this.#requests.size === 0 && this.#idleUntil.hasPassed)) {
        return this.end();
      }

      const request = new Request(`${this.#path}/renew`, {}).inBackground();
      const { body } = await coordinator.sendOnce(request);
      if (body.status === 404) {
        return this.end();
      }

      if (body.lease && this.isValid) {
        this.#validUntil = request.sentAt.plus(leaseTtlMs);
      }
      body.revoked?.forEach((number) => this.#requests.get(number)?.("an operator has revoked it"));
      delayMs = body.lease ? leaseTtlMs / 5 : PAUSE_MS;
    }
  }

  /** A renewal can hang past the expiry, so this has a timer of its own. */
  async #watchExpiry(): Promise<void> {
    while (this.isValid) {
      await sleep(this.#validUntil.remainingMs, undefined, { ref: false });
    }
    this.end();
  }
}

export function lockFailure(lock: string, response: Response): VowError {
  switch (response.verdict) {
    case "no_response":
    case "overloaded":
      return errors.lockUnavailable(lock, response.describe());
    case "denied":
      return errors.accessDenied(lock, response.describe());
    default:
      return errors.badOptions(`cannot request the lock '${lock}': ${response.describe()}`, "correct it");
  }
}
