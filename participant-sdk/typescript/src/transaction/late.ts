// The enlistments that let a called service respond before it prepares.
//
// The leader must know each branch before the caller can request the commit. So a branch enlists its nonce together with
// its first write, and the service responds first only if every enlistment was accepted. Otherwise it prepares first, and
// sends the same vote.
import type { Server } from "node:net";

import { type Client, warn } from "../client.js";
import { outside, singleton } from "../context.js";
import type { Branch, Database } from "../database/branch.js";
import { toRefusal, VowError } from "../errors.js";
import { Deadline, settlesWithin } from "../time.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import { Request } from "../wire/transport.js";
import { type SessionUse, useOptionalSession } from "./shared.js";

/** A process with more pending votes is saturated. It gains no time by responding first, and saves the enlistment. */
const MAX_PENDING = 8;
const SHUTDOWN_WAIT_MS = 5000;

const pending = singleton("pendingVotes", () => new Set<Promise<void>>());
/** The databases whose latest vote was accepted. A mistake in the configuration should fail the response. */
const proven = singleton("provenDatabases", () => new WeakSet<Database>());
const watchedServers = singleton("watchedServers", () => new WeakSet<Server>());

/** The late votes of one request. */
export class LateVotes {
  /** Whether the leader has accepted the enlistment of each branch. */
  readonly #acceptances = new Map<Branch, Promise<boolean>>();
  #sessionUse: SessionUse | undefined;

  constructor(
    private readonly xid: string,
    private readonly client: Client,
    private readonly server: Server,
  ) {}

  /** Records whether the leader has accepted the votes of these branches. */
  static noteVotes(branches: Branch[], areAccepted: boolean): void {
    branches.forEach(({ database }) => (areAccepted ? proven.add(database) : proven.delete(database)));
  }

  /** Sends the enlistment if the branch could vote late. It does not wait for the response. */
  enlist(branch: Branch): void {
    this.#sessionUse ??= useOptionalSession(this.client);
    const session = this.#sessionUse?.session.freshId;
    if (!session || !proven.has(branch.database) || pending.size >= MAX_PENDING) {
      return;
    }

    const fields = { ...branch.preparation, resource: branch.database.name, session };
    const sending = outside(() => this.client.coordinator.sendUnlessFailing(this.#request("enlistments", fields)));
    this.#acceptances.set(
      branch,
      sending.then(({ verdict }) => verdict === "accepted"),
    );
  }

  /** Returns whether the service may respond before it prepares these branches. */
  async allowsResponse(branches: Branch[]): Promise<boolean> {
    const acceptances = await Promise.all(branches.map((branch) => this.#acceptances.get(branch)));
    const isReady = branches.length > 0 && acceptances.every(Boolean);

    // A close() that has already been called may not wait for the vote.
    return isReady && pending.size < MAX_PENDING && this.server.listening;
  }

  /** Counts the vote as pending until it ends, which also delays the callback of the server's `close()`. */
  watch(vote: Promise<void>): void {
    pending.add(vote);
    void vote.finally(() => pending.delete(vote));

    if (!watchedServers.has(this.server)) {
      watchedServers.add(this.server);
      delayClose(this.server);
    }
  }

  /** Lets the caller commit without the branches, after the request has failed without a vote. */
  async withdraw(): Promise<void> {
    for (const [branch, acceptance] of this.#acceptances) {
      // The withdrawal must not overtake the enlistment, which may have been accepted even without a response.
      await acceptance;
      await this.#vote(branch, { vote_kind: "withdrawn" }, Deadline.after(CALL_TIMEOUT_MS));
    }
  }

  /** Fails the caller's commit with this error, after the response. The branch must not have voted. */
  async refuse(name: string, branch: Branch, error: unknown, deadline: Deadline): Promise<void> {
    if (!(error instanceof VowError && error.retryable)) {
      warn(`'${name}' has responded, but fails the commit of ${this.xid}`, error);
    }
    await this.#vote(branch, { vote_kind: "refused", error: toRefusal(error) }, deadline.plus(CALL_TIMEOUT_MS));
  }

  /** Ends the use of the session, once the request has no further vote to send. */
  end(): void {
    this.#sessionUse?.release();
    this.#sessionUse = undefined;
  }

  async #vote(branch: Branch, fields: object, until: Deadline): Promise<void> {
    const vote = { ...branch.preparation, resource: branch.database.name, ...fields };
    await this.client.coordinator.send(this.#request("votes", vote), until);
  }

  #request(action: "enlistments" | "votes", fields: object): Request {
    return Request.about(this.xid, action, fields);
  }
}

/** An application takes the callback for the end of all requests, and may then end its pools or its process. */
function delayClose(server: Server): void {
  const close = server.close.bind(server);
  server.close = (callback) =>
    close((error) => {
      void settlesWithin(SHUTDOWN_WAIT_MS, Promise.all(pending)).then(() => callback?.(error));
    });
}
