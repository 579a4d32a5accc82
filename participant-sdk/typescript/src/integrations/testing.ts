// Starts a private coordinator with an agent, for Vitest, node:test or any other runner.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { configure } from "../client.js";
import { Deadline } from "../time.js";

const START_TIMEOUT_MS = 60_000;

export interface ClusterOptions {
  /** The URL of each resource's database, such as `postgresql://USER:PASSWORD@HOST/NAME` or the same with `mysql://`. */
  databases?: Record<string, string>;
  /** Further flags of `vow serve`, for example to name the services of HTTP saga steps. */
  flags?: readonly string[];
}

export interface Cluster {
  /** The value of VOW_ENDPOINTS. */
  readonly endpoints: string;
  stop(): Promise<void>;
}

/**
 * Runs the program `vow` from PATH or from VOW_BINARY, and waits until it serves all databases. This process and those
 * that it starts afterwards use that cluster. It stops with `stop()`, or when this process exits.
 *
 * @example
 * ```ts
 * import { after } from "node:test";
 * import { startCluster } from "vow-sdk/testing";
 *
 * const cluster = await startCluster({ databases: { orders: "postgresql://test@localhost/orders" } });
 * after(() => cluster.stop());
 * ```
 */
export async function startCluster({ databases = {}, flags = [] }: ClusterOptions = {}): Promise<Cluster> {
  const [http, client, peer] = await freeAddresses(3);
  const parameters = [
    "serve",
    "--dev",
    `--http.listen=${http}`,
    `--client.listen=${client}`,
    `--peer.listen=${peer}`,
    ...flags,
  ];

  // The developer's variables may configure another cluster.
  const isInherited = (name: string) => !name.startsWith("VOW_") || name === "VOW_DB_PASSWORD";
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => isInherited(name)));
  for (const [resource, url] of Object.entries(databases)) {
    parameters.push(`--db=${resource}=${movePassword(new URL(url), env)}`);
  }

  const directory = mkdtempSync(join(tmpdir(), "vow-test-"));
  const log = openSync(join(directory, "vow.log"), "w");
  const child = spawn(process.env.VOW_BINARY ?? "vow", parameters, {
    cwd: directory,
    env,
    stdio: ["ignore", log, log],
  });
  closeSync(log);

  const kill = () => {
    process.off("exit", kill);
    child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  };
  process.on("exit", kill);

  try {
    await awaitAgent(child, http!, Object.keys(databases).length, directory);
  } catch (error) {
    kill();
    throw error;
  }
  child.unref();

  const endpoints = (process.env.VOW_ENDPOINTS = `http://${http},vow://${client}`);
  configure({ endpoints });

  const stop = async () => {
    const exit = isRunning(child) && once(child, "exit");
    child.ref();
    kill();
    await exit;
  };
  return { endpoints, stop };
}

/** Returns the URL without its password, which would be visible in the list of processes. */
function movePassword(url: URL, env: NodeJS.ProcessEnv): string {
  if (url.password) {
    env[url.protocol === "mysql:" ? "VOW_DB_PASSWORD" : "PGPASSWORD"] = decodeURIComponent(url.password);
    url.password = "";
  }
  return url.href;
}

async function awaitAgent(child: ChildProcess, address: string, databases: number, directory: string): Promise<void> {
  await once(child, "spawn").catch((cause: unknown) => {
    throw new Error(`cannot start '${child.spawnfile}'; install Vow, or set VOW_BINARY to its path`, { cause });
  });

  const until = Deadline.after(START_TIMEOUT_MS);
  while ((await countServed(address)) < databases) {
    // These errors report the configuration of a database, which waiting does not change.
    const log = readFileSync(join(directory, "vow.log"), "utf8");
    if (!isRunning(child) || until.hasPassed || /^E.*VOW-51\d\d/m.test(log)) {
      throw new Error(`\`vow serve --dev\` does not serve all databases:\n${log}`);
    }
    await sleep(50);
  }
}

/** Returns the number of resources that have an agent, or -1 if the node is not ready. */
async function countServed(address: string): Promise<number> {
  try {
    const response = await fetch(`http://${address}/v1/resources`, { signal: AbortSignal.timeout(2000) });
    const { resources = [] } = (await response.json()) as { resources?: { agents?: number }[] };
    return response.ok ? resources.filter(({ agents }) => agents).length : -1;
  } catch {
    return -1;
  }
}

function isRunning(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null;
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));

  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return addresses;
}
