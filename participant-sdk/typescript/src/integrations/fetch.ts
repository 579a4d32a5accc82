import { subscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";

import { errors } from "../catalog.js";
import { rejectUnknownOptions, warn } from "../client.js";
import { singleton } from "../context.js";
import { ignore } from "../time.js";
import { type BaseTransaction, contextTransaction, inContext } from "../transaction/transaction.js";
import { FAILED_HEADER, FORWARDED_HEADER, PROBLEM_TYPE } from "../wire/names.js";

const HOST = /^(\*\.)?([\w.-]+|\[[0-9a-f:.]+\])(?::([0-9]+))?$/;
const MAX_WARNED_HOSTS = 100;
/** An application may copy these from its own request, for which alone they are valid. */
const STALE_HEADERS = ["tx_xid", "tx-xid", FORWARDED_HEADER];

export interface FetchOptions {
  /** Headers for each call in a transaction, such as the secret for which the services trust this one. */
  headers?: Record<string, string | undefined>;
  /** The services whose calls have the mode "shared", whatever the mode of the transaction. */
  sharedHosts?: readonly string[];
  /** The services whose calls have the mode "separate", whatever the mode of the transaction. */
  separateHosts?: readonly string[];
  /** The services that use Seata's client. Only a registered transaction can call them. */
  seataHosts?: readonly string[];
  /** The function to wrap. The default is the global `fetch`. */
  fetch?: typeof fetch;
}

/** The options of `fetch`, and one more. */
export interface CallInit extends RequestInit {
  /** The statuses of the failures after which the transaction may still commit: a 4xx, or a 2xx that reports one. */
  expect?: readonly number[];
}

/** The hosts of all wrapped functions. */
const participants = singleton("participants", () => new Set<string>());

/**
 * Returns a `fetch` that passes the current transaction on to the listed services, and rejects all others. An element is
 * HOST, for any port, or HOST:PORT, and *.DOMAIN matches all subdomains. Outside a transaction, it is the plain `fetch`.
 *
 * The function uses the transaction in which it is called. A client that batches calls it for several transactions at
 * once, and needs a link from `vow-sdk/trpc` or `vow-sdk/apollo`.
 *
 * @example
 * ```ts
 * import { transaction, wrapFetch } from "vow-sdk";
 *
 * const call = wrapFetch(["payments:8080"], { headers: { "X-Service-Token": process.env.SERVICE_TOKEN } });
 *
 * await transaction("place-order", async () => {
 *   const response = await call("http://payments:8080/charges", { method: "POST", expect: [402] });
 *   await orders.query("INSERT INTO purchase (item, is_paid) VALUES ('lamp', $1)", [response.ok]);
 * });
 * ```
 */
export function wrapFetch(hosts: readonly string[], options: FetchOptions = {}) {
  rejectUnknownOptions(options, "headers sharedHosts separateHosts seataHosts fetch");
  const { fetch: plainFetch = globalThis.fetch, headers: commonHeaders = {} } = options;

  const sharedHosts = parseHosts(options.sharedHosts ?? []);
  const separateHosts = parseHosts(options.separateHosts ?? []);
  const seataHosts = parseHosts(options.seataHosts ?? []);
  const allHosts = new Set([...parseHosts(hosts), ...sharedHosts, ...separateHosts, ...seataHosts]);
  allHosts.forEach((host) => participants.add(host));

  const missing = Object.keys(commonHeaders).find((name) => !commonHeaders[name]);
  if (missing) {
    throw errors.badOptions(`the header ${missing} has no value`, "check the variable that holds it");
  }

  return function call(input: string | URL | Request, init: CallInit = {}): Promise<Response> {
    // A step may call anything, and passes its own key on to make that idempotent.
    // A failed try has no cancel, so nothing would revert its call to a participant.
    return inContext("a call", (transaction) => {
      const isCovered = transaction?.kind !== "callback" || (transaction.isTry && isListed(allHosts, urlOf(input)));
      return transaction && isCovered ? callIn(transaction, input, init) : plainFetch(input, init);
    });
  };

  async function callIn(
    transaction: BaseTransaction,
    input: string | URL | Request,
    init: CallInit,
  ): Promise<Response> {
    const original = typeof input === "object" && "url" in input ? input : undefined;
    const url = urlOf(input);
    const target = url.origin + url.pathname; // The query and the user information may be confidential.
    transaction.guard(`the call to ${target}`, () => {
      if (!isListed(allHosts, url)) {
        throw errors.hostNotListed(target);
      }
    });

    const seata = isListed(seataHosts, url);
    const mode = isListed(sharedHosts, url) ? "shared" : isListed(separateHosts, url) ? "separate" : undefined;
    const { response } = await transaction.call({ target, expect: init.expect, seata, mode }, async (context) => {
      const headers = new Headers(init.headers ?? original?.headers);
      STALE_HEADERS.forEach((name) => headers.delete(name));
      for (const [name, value] of Object.entries({ ...commonHeaders, ...context })) {
        headers.set(name, value!);
      }

      // Neither a redirect nor a framework's cache may supply the response.
      const own = init.signal ?? original?.signal;
      const signal = own ? AbortSignal.any([own, transaction.signal]) : transaction.signal;
      return inspect(
        await plainFetch(input, { ...init, headers, signal, redirect: "manual", cache: "no-store" } as RequestInit),
      );
    });
    return response;
  }
}

function urlOf(input: string | URL | Request): URL {
  return new URL(typeof input === "object" && "url" in input ? input.url : String(input));
}

async function inspect(response: Response) {
  const isProblem = !response.ok && response.headers.get("content-type")?.startsWith(PROBLEM_TYPE);
  const problem = isProblem || response.headers.has(FAILED_HEADER) ? await response.clone().text() : undefined;

  // The caller gets an error instead of such a response, and its unread body would occupy the connection.
  if (!response.ok && (response.status < 400 || response.status >= 500)) {
    response.body?.cancel().catch(ignore);
  }
  return { response, status: response.status, headers: response.headers, problem };
}

/** Returns the elements in the spelling of URL. */
function parseHosts(hosts: readonly string[]): Set<string> {
  if (!Array.isArray(hosts)) {
    throw errors.badOptions("the hosts are not an array", 'write wrapFetch(["HOST:PORT"])');
  }

  return new Set(
    hosts.map((element: string) => {
      const [, wildcard = "", host, port] = HOST.exec(String(element).trim().toLowerCase()) ?? [];
      if (!host || !element || !URL.canParse(`http://${host}`)) {
        throw errors.badOptions(`invalid host '${element}'`, "write HOST, HOST:PORT or *.DOMAIN, and not a URL");
      }
      return wildcard + new URL(`http://${host}`).hostname + (port ? `:${port}` : "");
    }),
  );
}

function isListed(hosts: Set<string>, url: URL): boolean {
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  const labels = url.hostname.split(".");
  const names = labels.map((_, index) => (index === 0 ? url.hostname : `*.${labels.slice(index).join(".")}`));
  return names.some((name) => hosts.has(name) || hosts.has(`${name}:${port}`));
}

/**
 * Watches for requests of other HTTP clients, which Node.js reports in the context of their caller. One to a listed
 * service prevents the commit. Any other only earns a warning, because it may come from a logger or an exporter.
 */
function watchOtherClients(): void {
  const warned = new Set<string>();
  const check = (transaction: BaseTransaction, method: string, address: string): Error | undefined => {
    const url = URL.canParse(address) ? new URL(address) : undefined;
    if (!url || !transaction.isActive || transaction.kind === "callback") {
      return undefined;
    }
    if (isListed(participants, url)) {
      return transaction.fail(errors.clientNotWrapped(url.origin));
    }

    if (method !== "GET" && method !== "HEAD" && !warned.has(url.host) && warned.size < MAX_WARNED_HOSTS) {
      warned.add(url.host);
      warn(
        `'${transaction.name}' has sent a ${method} to ${url.origin}, which a rollback cannot revert; ` +
          "call a participant through wrapFetch(), and a third party in afterCommit() or withoutTransaction()",
      );
    }
    return undefined;
  };

  // Such a request cannot be stopped, but the service rejects it with this invalid context.
  subscribe("undici:request:create", (message) => {
    const { request } = message as {
      request: { method: string; origin: string; addHeader(name: string, value: string): void };
    };
    const transaction = contextTransaction();
    if (transaction && check(transaction, request.method, String(request.origin))) {
      request.addHeader("vow-context", "none");
    }
  });

  // Only Node.js 22.12 and later have the first channel, which precedes the sending.
  for (const channel of ["http.client.request.created", "http.client.request.start"]) {
    subscribe(channel, (message) => {
      const { request } = message as { request: ClientRequest };
      const transaction = contextTransaction();
      const error =
        transaction && check(transaction, request.method, `${request.protocol}//${String(request.getHeader("host"))}`);
      if (error) {
        request.destroy(error);
      }
    });
  }
}

singleton("watcher", () => {
  watchOtherClients();
  return true;
});
