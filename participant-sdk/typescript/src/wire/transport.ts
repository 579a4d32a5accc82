import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { createSecureContext } from "node:tls";

import { errors } from "../catalog.js";
import { Deadline } from "../time.js";
import { outside } from "../context.js";

const HTTP_PORT = 7480;
const THRIFT_PORT = 7400;
const ENDPOINT = /^(?:(http|https|vow):\/\/)?([\w.-]+|\[[0-9A-Fa-f:.]+\])(?::([0-9]{1,5}))?\/?$/;

/** The HTTP address of a node. An IPv6 address keeps its brackets. */
export interface Endpoint {
  host: string;
  port: number;
  isHttps: boolean;
}

/** The credentials for the coordinator. Any of them enables TLS for all nodes, as does an `https://` endpoint. */
export interface Credentials {
  /** The bearer token. The default is VOW_TOKEN. */
  token?: string;
  /** The PEM file of the nodes' authorities. The default is VOW_CA_FILE, or else the authorities of Node.js. */
  caFile?: string;
  /** The PEM file of the client certificate. The default is VOW_CERT_FILE. */
  certFile?: string;
  /** The PEM file of the certificate's key. The default is VOW_KEY_FILE. */
  keyFile?: string;
}

type Action = "commit" | "rollback" | "votes" | "enlistments" | "outcome";

/** A request to the coordinator. It is safe to repeat unchanged. */
export class Request {
  /** The number of attempts that may have taken effect without a response that says so. */
  attemptsInDoubt = 0;
  /** True once an attempt has had no response. */
  hasFailed = false;
  /** The start of the latest attempt. */
  sentAt = Deadline.after(0);
  keepsProcessAlive = true;
  method: "GET" | "POST" | "DELETE";
  readonly body: string | undefined;

  /** A request without a body is a GET. The node may hold the request for `waitMs`. */
  constructor(
    readonly path: string,
    body?: object,
    readonly waitMs = 0,
  ) {
    this.method = body ? "POST" : "GET";
    this.body = body && JSON.stringify(body);
  }

  static about(xid: string, action: Action, body?: object, waitMs = 0): Request {
    return new Request(`/v1/transactions/${xid}/${action}`, body, waitMs);
  }

  static toDelete(path: string): Request {
    const request = new Request(path);
    request.method = "DELETE";
    return request;
  }

  /** Lets the process exit while the request is in flight. */
  inBackground(): this {
    this.keepsProcessAlive = false;
    return this;
  }
}

/** Parses a value of VOW_ENDPOINTS, and skips its Thrift addresses. */
export function parseEndpoints(text: string): Endpoint[] {
  return text.split(",").flatMap((element) => {
    const [, scheme, host, digits] = ENDPOINT.exec(element.trim()) ?? [];
    const port = Number(digits ?? HTTP_PORT);
    if (!host || port > 65535) {
      throw errors.badOptions(`invalid endpoint '${element}'`, "write [http://|https://]HOST[:PORT]");
    }

    const isThrift = scheme ? scheme === "vow" : port === THRIFT_PORT;
    return isThrift ? [] : [{ host, port, isHttps: scheme === "https" }];
  });
}

/** The connections to all nodes. An idle one does not keep the process alive. */
export class Transport {
  readonly #agent: http.Agent;
  readonly #request: typeof http.request;
  readonly #headers: http.OutgoingHttpHeaders = { "Content-Type": "application/json" };

  constructor(endpoints: Endpoint[], credentials: Credentials) {
    const { token, caFile, certFile, keyFile } = credentials;
    if (token !== undefined) {
      if (!/^[!-~]+$/.test(token)) {
        throw errors.badOptions("the token is empty or has an invalid character", "remove any line break from it");
      }
      this.#headers.Authorization = `Bearer ${token}`;
    }

    const usesTls = Boolean(token || caFile || certFile || keyFile) || endpoints.some(({ isHttps }) => isHttps);
    this.#agent = usesTls ? newTlsAgent(credentials) : new http.Agent({ keepAlive: true });
    this.#request = usesTls ? https.request : http.request;
  }

  /** Makes one attempt at the request. Unless `mayForward`, a follower rejects it. */
  send(endpoint: Endpoint, request: Request, mayForward: boolean, timeoutMs: number): Promise<[number, string]> {
    const options = {
      agent: this.#agent,
      host: endpoint.host.replace(/^\[|\]$/g, ""),
      port: endpoint.port,
      method: request.method,
      path: request.path,
      headers: mayForward ? this.#headers : { ...this.#headers, "Vow-Member": "self" },
    };
    return outside(() => this.#exchange(options, request, timeoutMs));
  }

  #exchange(options: http.RequestOptions, request: Request, timeoutMs: number): Promise<[number, string]> {
    return new Promise((resolve, reject) => {
      const outgoing = this.#request(options);
      const timer = setTimeout(() => outgoing.destroy(new Error("the request has timed out")), timeoutMs);
      outgoing.on("close", () => clearTimeout(timer));
      outgoing.on("finish", () => request.attemptsInDoubt++);
      if (!request.keepsProcessAlive) {
        timer.unref();
        outgoing.on("socket", (socket) => socket.unref());
      }

      // The node may have closed an idle connection while this process was frozen, which says nothing about the node.
      outgoing.on("error", (error: NodeJS.ErrnoException) => {
        const isStale = outgoing.reusedSocket && (error.code === "ECONNRESET" || error.code === "EPIPE");
        return isStale ? resolve(this.#exchange(options, request, timeoutMs)) : reject(error);
      });

      outgoing.on("response", (incoming) => {
        const status = incoming.statusCode ?? 500;
        let text = "";
        incoming.setEncoding("utf8");
        incoming.on("data", (chunk: string) => (text += chunk));
        incoming.on("error", reject);
        incoming.on("end", () => {
          const isDefinite = (status < 500 && status !== 408) || status === 503;
          request.attemptsInDoubt -= Number(isDefinite && outgoing.writableFinished);
          resolve([status, text]);
        });
      });
      outgoing.end(request.body);
    });
  }
}

/** Returns an agent that reads the files for each connection, so that a renewed certificate needs no restart. */
function newTlsAgent({ caFile, certFile, keyFile }: Credentials): https.Agent {
  if (!certFile !== !keyFile) {
    throw errors.badOptions("only one of the certificate and its key is set", "set both certFile and keyFile");
  }

  const readContext = () => {
    const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => file && readFileSync(file));
    return createSecureContext({ ca, cert, key });
  };
  try {
    readContext();
  } catch (error) {
    throw errors.badOptions(error, "check the files in VOW_CA_FILE, VOW_CERT_FILE and VOW_KEY_FILE");
  }

  // NODE_TLS_REJECT_UNAUTHORIZED must not reveal the token to an unverified server.
  const agent = new https.Agent({ keepAlive: true, rejectUnauthorized: true, maxCachedSessions: 0 });
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (options, callback) =>
    connect({ ...options, secureContext: readContext() } as object, callback);
  return agent;
}
