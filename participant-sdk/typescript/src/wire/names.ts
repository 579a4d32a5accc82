// The names and headers of the protocol. A name that has passed a parser is safe inside a string literal of SQL.
import { createHash, randomBytes, randomInt } from "node:crypto";

import { errors } from "../catalog.js";

export const ROOT_PATH = "0".repeat(16);
export const SHARED_PATH = "f".repeat(16);
export const XID = /^[0-9a-v]{40}$/;
export const RESOURCE = /^[A-Za-z0-9._-]{1,64}$/;
export const BRANCHES_HEADER = "vow-branches";
export const FAILED_HEADER = "vow-failed";
export const FORWARDED_HEADER = "vow-forwarded";
export const MODE_HEADER = "vow-calls";
export const RESOURCES_HEADER = "vow-resources";
export const PROBLEM_TYPE = "application/problem+json";
export const MAX_SEQUENCE = 2 ** 28 - 1;

const NONCE_LIMIT = 2 ** 40;
const CONTEXT = /^1\.([0-9a-v]{40})\.([0-9a-f]{16})(?:\..*)?$/;
const PREPARATION = /^1\.([0-9a-z_-]{1,10})\.([0-9]{1,13})$/;
const STEP_KEY = /^(([0-9a-v]{40})(?:\.[0-9]+)?\/([A-Za-z0-9_-]{1,64}))(\/undo)?(?:\/([0-9]{1,9}))?$/;

/** The position of a request in a transaction. */
export interface Context {
  xid: string;
  path: string;
}

/** One attempt at a branch, as a commit lists it. */
export interface Preparation {
  branch: string;
  nonce: number;
}

/** A request for a saga step. The xid and the branch identify the row that it shares with its compensation. */
export interface Step {
  xid: string;
  branch: string;
  name: string;
  isCompensation: boolean;
  generation: number;
}

/** Names and values by which `vow search` finds a transaction or a saga. */
export type Labels = Record<string, string | number | bigint>;

/** The parts of an xid. `session` is the decimal ID, of which the xid has the low bits. */
interface XidFields extends Record<"cluster" | "term" | "beginMs" | "timeoutS" | "epoch" | "sequence", number> {
  session: string;
}

export function formatXid({ cluster, term, beginMs, timeoutS, epoch, session, sequence }: XidFields): string {
  let xid = BigInt(cluster);
  const append = (value: number | string, bits: number) => {
    xid = (xid << BigInt(bits)) | BigInt.asUintN(bits, BigInt(value));
  };

  append(term, 28);
  append(beginMs, 42);
  append(timeoutS, 18);
  append(epoch, 24);
  append(session, 28);
  append(sequence, 28);
  return xid.toString(32).padStart(40, "0");
}

export function clusterOf(xid: string): number {
  return Math.floor(digits(xid, 0, 7) / 8);
}

/** Returns the deadline in Unix milliseconds. */
export function deadlineOf(xid: string): number {
  return Math.floor(digits(xid, 12, 21) / 8) + 1000 * (digits(xid, 20, 24) % 2 ** 18);
}

export function isRegistered(xid: string): boolean {
  return digits(xid, 28, 29) % 2 === 1;
}

export function callPath(path: string, index: number): string {
  return sha256(`${path}.${index}`).slice(0, 16);
}

export function branchName(path: string, resource: string): string {
  return sha256(`${path}.${resource}`).slice(0, 10);
}

export function newPreparation(path: string, resource: string): Preparation {
  return { branch: branchName(path, resource), nonce: randomInt(1, NONCE_LIMIT) };
}

/** `index` counts the tries of a path on all resources. */
export function newTryPreparation(path: string, resource: string, index: number): Preparation {
  return { branch: `-${sha256(`${path}.${resource}.${index}`).slice(0, 9)}`, nonce: randomInt(1, NONCE_LIMIT) };
}

/** Returns the least xid of a cluster. */
export function firstXid(cluster: number): string {
  return formatXid({ cluster, term: 0, beginMs: 0, timeoutS: 0, epoch: 0, session: "0", sequence: 0 });
}

/** Returns whether the branch is a TCC try, whose writes are visible until it is cancelled. */
export function isTcc({ branch }: Preparation): boolean {
  return branch.startsWith("-");
}

export function preparedName(xid: string, { branch, nonce }: Preparation): string {
  return `vow.${xid}.${branch}.${eightDigits(nonce)}`;
}

export function randomHex(length: number): string {
  return randomBytes(length / 2).toString("hex");
}

export function parseContext(header: string): Context | undefined {
  const [, xid, path] = CONTEXT.exec(header) ?? [];
  return xid && path ? { xid, path } : undefined;
}

export function parseBranches(header: string): Preparation[] | undefined {
  const preparations = [];
  for (const element of header === "1" ? [] : header.split(",")) {
    const [, branch, nonce] = PREPARATION.exec(element) ?? [];
    if (!branch || Number(nonce) >= NONCE_LIMIT) {
      return undefined;
    }
    preparations.push({ branch, nonce: Number(nonce) });
  }
  return preparations;
}

export function formatBranches(preparations: Preparation[]): string {
  return preparations.map(({ branch, nonce }) => `1.${branch}.${nonce}`).join(",") || "1";
}

/** Parses the headers Vow-Saga, Vow-Step and Idempotency-Key, which must agree. */
export function parseStep(saga: string, step: string, key: string): Step | undefined {
  const [, row, xid, name, undo, generation] = STEP_KEY.exec(key) ?? [];
  if (!xid || !name || row !== `${saga}/${step}`) {
    return undefined;
  }

  const branch = `-_${eightDigits(parseInt(sha256(row).slice(0, 10), 16))}`;
  return { xid, branch, name, isCompensation: undo !== undefined, generation: Number(generation ?? 0) };
}

/** Validates the labels, and returns them as the coordinator takes them. */
export function formatLabels(labels: Labels): string[] {
  const formatted = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  const isValid = (label: string) => /^[\w.-]+=[^\p{Cc}\p{Cs}]*$/u.test(label) && Buffer.byteLength(label) <= 128;

  if (formatted.length > 15 || !formatted.every(isValid)) {
    throw errors.badOptions(
      `invalid labels: ${Object.keys(labels).join(", ")}`,
      "use at most 15 labels of up to 128 bytes, whose names have letters, digits, '_', '-' and '.'",
    );
  }
  return formatted;
}

/** Returns the longest prefix that has at most this many bytes in UTF-8. */
export function truncate(text: string, maxBytes: number): string {
  const bytes = Buffer.allocUnsafe(maxBytes);
  return bytes.toString("utf8", 0, bytes.write(text)); // write() omits a character that does not fit.
}

function digits(xid: string, start: number, end: number): number {
  return parseInt(xid.slice(start, end), 32);
}

function eightDigits(number: number): string {
  return number.toString(32).padStart(8, "0");
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
