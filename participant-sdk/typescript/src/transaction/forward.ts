// Passes a request on to the instance that has its shared branch.
import http from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";

import { errors } from "../catalog.js";
import { variable } from "../client.js";
import { outside } from "../context.js";
import { VowError } from "../errors.js";
import type { Deadline } from "../time.js";
import { FORWARDED_HEADER } from "../wire/names.js";
import type { RawRequest, ServeResult } from "./api.js";
import type { Holder } from "./holders.js";

const HOP_BY_HOP =
  "connection keep-alive proxy-authenticate proxy-authorization proxy-connection te trailer transfer-encoding upgrade";

type Fields = Record<string, string | string[] | undefined>;

export interface Limits {
  deadline: Deadline;
  maxBodyBytes: number;
}

/** Sends the request once, and returns the holder's response. Throws an error of the SDK if there is none. */
export async function forward(
  name: string,
  method: string,
  request: RawRequest,
  { resource, url }: Holder,
  { deadline, maxBodyBytes }: Limits,
): Promise<ServeResult> {
  try {
    const body = await readAll(name, request.body(), maxBodyBytes);

    // The body is complete, so the holder need not confirm that it expects one.
    const { expect: _, ...headers } = endToEnd(request.headers);
    const options = {
      ...addressOf(url, request.host),
      method,
      path: request.target,
      headers: { ...headers, host: request.host, "content-length": body.length, [FORWARDED_HEADER]: "1" },
      signal: AbortSignal.timeout(deadline.remainingMs),
    };
    const response = await outside(() => send(url.protocol === "https:" ? https : http, options, body));

    const content = await readAll(name, response, maxBodyBytes);
    return { kind: "replacement", status: response.statusCode!, headers: endToEnd(response.headers), body: content };
  } catch (error) {
    throw error instanceof VowError ? error : errors.sharedBranchUnreachable(resource, error);
  }
}

/**
 * Returns the options that select and verify the server. The path is no part of them, so it cannot change the address.
 * The connection is new, because a request cannot be repeated after an idle one has turned out to be closed.
 */
function addressOf(url: URL, host: string): https.RequestOptions {
  const address = { host: withoutBrackets(url.hostname), port: url.port || undefined, agent: false };
  if (url.protocol !== "https:") {
    return address;
  }

  // A discovered address is an IP address, for which the service usually has no certificate.
  const name = withoutBrackets((variable("VOW_INSTANCE_URL") ? url : new URL(`https://${host}`)).hostname);
  return {
    ...address,
    servername: isIP(name) ? "" : name,
    rejectUnauthorized: true,
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
  };
}

function send(client: Pick<typeof https, "request">, options: https.RequestOptions, body: Buffer) {
  return new Promise<http.IncomingMessage>((resolve, reject) => {
    client.request(options, resolve).on("error", reject).end(body);
  });
}

async function readAll(name: string, stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, maxBytes: number) {
  const chunks = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > maxBytes) {
      throw errors.bodyTooLarge(name, maxBytes);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Omits the headers of one connection, and the pseudo-headers of HTTP/2. */
function endToEnd(headers: Fields): Fields {
  const omitted = `${HOP_BY_HOP} ${String(headers.connection ?? "")}`.toLowerCase().split(/[ ,]+/);
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !omitted.includes(name) && name[0] !== ":"));
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, "");
}
