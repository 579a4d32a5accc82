// Names the process that has a shared branch, so that another instance of the service can forward a request to it.
//
// The name travels through the callers, and any of them could replace its address. The service would then send a
// request, with its credentials, wherever that caller likes. So the name is signed with a key from the service's database.
import { createHmac, timingSafeEqual } from "node:crypto";

import { variable, warn } from "../client.js";
import { singleton } from "../context.js";
import type { Database } from "../database/branch.js";
import { readHolderKey } from "../database/tables.js";
import { Deadline } from "../time.js";
import { randomHex } from "../wire/names.js";
import { HOLDER, type Uses } from "../wire/uses.js";
import type { RawRequest } from "./api.js";
import { resources } from "./resources.js";

const KEY_LIFETIME_MS = 10_000;
const PARTS = /^([0-9a-f]{16}):([0-9a-f]{32}):(https?:\/\/.+)$/;

const ownProcess = singleton("process", () => randomHex(16));
const keys = singleton("keys", () => new WeakMap<Database, { key: Promise<string | undefined>; expiry: Deadline }>());

/** Another process that has a shared branch. */
export interface Holder {
  resource: string;
  url: URL;
}

/** Returns the holder that names this process, or nothing if it has no address or no key. */
export async function ownHolder(request: RawRequest, xid: string, database: Database): Promise<string | undefined> {
  const url = ownUrl(request);
  const key = url && (await keyOf(database));
  if (!key) {
    return undefined;
  }

  const holder = `${ownProcess}:${sign(key, xid, serviceOf(request), database.name, ownProcess, url)}:${url}`;
  return HOLDER.test(holder) && PARTS.test(holder) ? holder : undefined;
}

/** Returns the process to which the request has to be forwarded, if there is one. */
export async function findHolder(request: RawRequest, xid: string, uses: Uses): Promise<Holder | undefined> {
  for (const [resource, { holder = "" }] of uses) {
    const [, process, signature, url] = PARTS.exec(holder) ?? [];
    const database = resources.get(resource);
    if (!database || !process || !url || process === ownProcess) {
      continue;
    }

    const key = await keyOf(database);
    const expected = key && sign(key, xid, serviceOf(request), resource, process, url);
    if (!expected || !timingSafeEqual(Buffer.from(expected), Buffer.from(signature!))) {
      continue;
    }

    const losesTls = request.isTls && !url.startsWith("https:");
    return url === ownUrl(request) || losesTls || !URL.canParse(url) ? undefined : { resource, url: new URL(url) };
  }
  return undefined;
}

/** The address never comes from a header, because the caller chooses those. */
function ownUrl({ isTls, localAddress, localPort }: RawRequest): string | undefined {
  const configured = variable("VOW_INSTANCE_URL");
  if (configured || !localAddress) {
    return configured?.replace(/\/$/, "");
  }

  // A socket that listens for both families reports an IPv4 address in the form of IPv6.
  const address = localAddress.replace(/^::ffff:(?=[\d.]+$)/, "");
  return `${isTls ? "https" : "http"}://${address.includes(":") ? `[${address}]` : address}:${localPort}`;
}

function serviceOf(request: RawRequest): string {
  return variable("VOW_SERVICE") ?? request.host.toLowerCase();
}

function sign(key: string, ...parts: string[]): string {
  return createHmac("sha256", key).update(parts.join("\n")).digest("hex").slice(0, 32);
}

/** A restore can replace the key, so the copy expires. */
function keyOf(database: Database): Promise<string | undefined> {
  const copy = keys.get(database);
  if (copy && !copy.expiry.hasPassed) {
    return copy.key;
  }

  const key = readHolderKey(database).catch(async (error: unknown) => {
    const earlier = await copy?.key;
    if (!earlier) {
      warn(`cannot read the key of ${database.name}, so instances cannot forward shared calls to each other`, error);
      keys.delete(database);
    }
    return earlier;
  });
  keys.set(database, { key, expiry: Deadline.after(KEY_LIFETIME_MS) });
  return key;
}
