// The branches that several calls of one transaction continue.
//
// Such a branch outlives its request unprepared, and keeps its connection. The process enlists it with the coordinator,
// which has it prepared at the commit, through a session. An agent then commits it like any other.
//
// Two things could commit work that the caller does not know of, or omit work that it relies on. First, a branch is lost,
// and a later call begins another under the same name. So each has a random enlistment, and the coordinator accepts only
// one. Second, a proxy discards a response, while its work stays in the branch. So each request also enlists a receipt,
// and the coordinator commits only if the commit lists all of them.
import { randomBytes } from "node:crypto";

import { errors } from "../catalog.js";
import { type Client, warn } from "../client.js";
import { singleton } from "../context.js";
import type { Branch } from "../database/branch.js";
import { toRefusal } from "../errors.js";
import { Deadline, ignore, settlesWithin } from "../time.js";
import { CommandSession, type Executor } from "../wire/commands.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import { branchName, type Preparation, SHARED_PATH } from "../wire/names.js";
import type { Command, Report, Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";

const RECEIPT_ENLISTMENT = "1";
/** The time after the opening of a session in which no optional one follows it. */
const REOPEN_MS = 5000;

/** The shared branches of this process, by `keyOf()`. */
const table = singleton("shared", () => new Map<string, SharedBranch>());
const currentGroups = singleton("groups", () => new WeakMap<Client, Group>());
const nextOpenings = singleton("nextOpenings", () => new WeakMap<Client, Deadline>());

/** The request that uses a shared branch. */
interface User {
  readonly name: string;
  readonly path: string;
  readonly deadline: Deadline;
  readonly client: Client;
}

/** An entry of the table. One request or command uses it at a time. */
export class SharedBranch {
  readonly branch: Branch;
  readonly #xid: string;
  readonly #deadline: Deadline;
  readonly #group: Group;
  readonly #enlistment = String((randomBytes(8).readBigUInt64BE() >> 1n) | 1n);
  /** The paths of the requests that the branch contains. */
  readonly #paths = new Set<string>();
  /** Ends the branch at the deadline, and keeps the process alive until then. */
  readonly #timer: NodeJS.Timeout;

  #use: { user: object; ended: Promise<void>; end(): void } | undefined;
  /** The vote, once a command has tried to prepare the branch. */
  #vote: object | undefined;

  /** Adds the new branch of a request to the table, in use by that request. */
  constructor(xid: string, branch: Branch, user: User) {
    const resource = branch.database.name;
    if (SharedBranch.find(xid, resource)) {
      throw errors.sharedInUse(resource);
    }

    this.branch = branch;
    this.#xid = xid;
    this.#deadline = user.deadline;
    this.#timer = setTimeout(() => this.abort("its deadline has passed"), user.deadline.remainingMs);
    this.#acquire(user);

    table.set(keyOf(xid, resource), this);
    this.#group = Group.current(user.client, /* isOptional */ false);
    this.#group.members.add(this);
  }

  static find(xid: string, resource: string): SharedBranch | undefined {
    return table.get(keyOf(xid, resource));
  }

  /** Calls the function in the same microtask in which no other user has the branch, or after one call timeout. */
  async whenAvailable<T>(user: object, action: () => T | Promise<T>): Promise<T> {
    const until = Deadline.after(CALL_TIMEOUT_MS);
    while (this.#use && this.#use.user !== user && !until.hasPassed) {
      await settlesWithin(until.remainingMs, this.#use.ended);
    }
    return action();
  }

  /** Reserves the branch for a further request. After a failure, the branch is unchanged. */
  take(user: User): void {
    if (!this.#use && (this.#vote || this.#paths.has(user.path))) {
      throw errors.duplicateCall(this.#resource);
    }
    this.#acquire(user);
  }

  /** Tells the coordinator that the branch contains the request. Returns the branches for the response. */
  async enlist(user: User): Promise<Preparation[]> {
    const isNew = this.#paths.size === 0;
    const own = this.branch.preparation.branch;
    const receipt = branchName(user.path, this.#resource);
    this.#paths.add(user.path);

    await Promise.all([
      isNew && this.#enlist(user, own, this.#enlistment),
      this.#enlist(user, receipt, RECEIPT_ENLISTMENT),
    ]);
    return [own, receipt].map((branch) => ({ branch, nonce: 0 }));
  }

  /** Ends the current use. */
  release(): void {
    this.#use?.end();
    this.#use = undefined;
  }

  /** Removes the entry, which never returns. The caller finishes the branch. */
  remove(): void {
    if (SharedBranch.find(this.#xid, this.#resource) === this) {
      table.delete(keyOf(this.#xid, this.#resource));
    }
    clearTimeout(this.#timer);
    this.#group.members.delete(this);
    this.#group.session.touch();
  }

  /** Removes the entry, and rolls back the branch unless it is prepared, even while it is in use. */
  abort(reason: string): void {
    this.remove();
    this.branch.abort(errors.sharedBranchUnreachable(this.#resource, reason));
  }

  /** Executes the command `prepare`. The entry stays until its vote has had a response, so a repetition repeats the vote. */
  prepare(): Promise<void> {
    return this.#asCommand(async () => {
      this.#vote ??= { ...(await this.#prepareBranch()), enlistment: this.#enlistment };

      const response = await this.#group.vote(this.#xid, this.#vote, this.#deadline);
      this.remove();
      if (response.verdict === "rolled_back") {
        this.branch.onRolledBack(response);
        await this.branch.rollBack();
      }
    });
  }

  /** Executes the command `rollback`. */
  rollBack(): Promise<void> {
    return this.#asCommand(() => {
      this.remove();
      return this.branch.rollBack();
    });
  }

  get #resource(): string {
    return this.branch.database.name;
  }

  #acquire(user: object): void {
    if (this.#use) {
      throw errors.sharedInUse(this.#resource);
    }

    let end = ignore;
    const ended = new Promise<void>((resolve) => (end = resolve));
    this.#use = { user, ended, end };
  }

  #asCommand(execute: () => Promise<void>): Promise<void> {
    const command = {};
    return this.whenAvailable(command, () => {
      this.#acquire(command);
      return execute().finally(() => this.release());
    });
  }

  async #enlist(user: User, branch: string, enlistment: string): Promise<void> {
    const session = await this.#group.session.id;
    const request = Request.about(this.#xid, "enlistments", { branch, resource: this.#resource, session, enlistment });

    const response = await user.client.coordinator.send(request, this.#deadline);
    if (response.verdict === "no_response") {
      throw errors.inDoubt(user.name, response.describe());
    }
    if (response.verdict !== "accepted") {
      throw response.toError(user.name);
    }
  }

  /** Returns the vote, which passes an error on to the initiator. */
  async #prepareBranch(): Promise<object> {
    try {
      await this.branch.prepare(this.#xid);
      return this.branch.takeVote();
    } catch (error) {
      warn(`the shared branch of ${this.#xid} on ${this.#resource} could not be prepared`, error);
      await this.branch.rollBack();
      return { ...this.branch.preparation, resource: this.#resource, vote_kind: "refused", error: toRefusal(error) };
    }
  }
}

/** The use of a session that only saves time. It keeps the session open until `release()`. */
export interface SessionUse {
  readonly session: CommandSession;
  release(): void;
}

/** Returns the current session, which may not be open yet. If there is none, it begins to open one for later work. */
export function useOptionalSession(client: Client): SessionUse | undefined {
  // A cluster of release 0.2.0, or one with too many sessions, rejects each attempt.
  if (!currentGroups.has(client) && nextOpenings.get(client)?.hasPassed === false) {
    return undefined;
  }

  const group = Group.current(client, /* isOptional */ true);
  group.optionalUses++;
  const release = () => {
    group.optionalUses--;
    group.session.touch();
  };
  return { session: group.session, release };
}

/** A session, and the shared branches that are enlisted with it. */
class Group implements Executor {
  readonly members = new Set<SharedBranch>();
  readonly session: CommandSession;
  needsCommands: boolean;
  optionalUses = 0;
  readonly #client: Client;

  private constructor(client: Client, isOptional: boolean) {
    this.#client = client;
    this.needsCommands = !isOptional;
    this.session = new CommandSession(client.coordinator, this);
    nextOpenings.set(client, Deadline.after(REOPEN_MS));
  }

  static current(client: Client, isOptional: boolean): Group {
    const group = currentGroups.get(client) ?? new Group(client, isOptional);
    group.needsCommands ||= !isOptional;
    currentGroups.set(client, group);
    return group;
  }

  get isBusy(): boolean {
    return this.members.size > 0 || this.optionalUses > 0;
  }

  execute(command: Command): Promise<Report> {
    return executeSharedCommand(this.#client, command);
  }

  /** The leader rolls back the transactions of a lost session. */
  onEnded(): void {
    currentGroups.delete(this.#client);
    this.members.forEach((member) => member.abort("its session with the coordinator was lost"));
  }

  vote(xid: string, vote: object, deadline: Deadline): Promise<Response> {
    return sendVote(this.#client, xid, vote, deadline);
  }
}

/** Prepares or rolls back a shared branch. Throws if the command has to be repeated. */
export async function executeSharedCommand(client: Client, command: Command): Promise<Report> {
  const { action, xid, resource, preparation } = command;
  if (preparation.nonce !== 0 || (action !== "prepare" && action !== "rollback")) {
    throw new Error(`only an agent can execute the command ${action} for a prepared branch`);
  }

  const isReceipt = preparation.branch !== branchName(SHARED_PATH, resource);
  const entry = isReceipt ? undefined : SharedBranch.find(xid, resource);
  if (action === "rollback") {
    await entry?.rollBack();
  } else if (entry) {
    await entry.prepare();
  } else {
    const fields = isReceipt ? { vote_kind: "read_only", enlistment: RECEIPT_ENLISTMENT } : { vote_kind: "refused" };
    await sendVote(client, xid, { branch: preparation.branch, nonce: 1, resource, ...fields }, Deadline.after(0));
  }
  return { completed: true };
}

/** Returns the response, and throws without a verdict. The vote names no session, so that the agent gets the commit. */
async function sendVote(client: Client, xid: string, vote: object, deadline: Deadline): Promise<Response> {
  const response = await client.coordinator.send(Request.about(xid, "votes", vote), deadline.plus(CALL_TIMEOUT_MS));
  if (response.verdict === "no_response" || response.verdict === "overloaded") {
    throw new Error(`the vote has not reached the coordinator: ${response.describe()}`);
  }
  return response;
}

function keyOf(xid: string, resource: string): string {
  return `${xid}.${resource}`;
}
