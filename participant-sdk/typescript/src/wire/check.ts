// The two requests with which the cluster accepts or rejects a connection. A copy of the database has the same tables,
// and would prepare branches that no agent sees. But the agent stores a new position every second, which a copy lacks.
import { errors } from "../catalog.js";
import { processName } from "./commands.js";
import type { Coordinator } from "./coordinator.js";
import type { Body } from "./response.js";
import { Request } from "./transport.js";

/** Both numbers are 0 in a database without an agent. */
export interface Identity {
  tableId: number;
  position: number;
  isWritable: boolean;
}

export const NO_IDENTITY: Identity = { tableId: 0, position: 0, isWritable: true };

export interface Check {
  resource: string;
  /** On PostgreSQL, the role that prepares the branches. */
  role?: string;
  isSuperuser?: boolean;
  /** False if the caller can continue without a verdict, and so must not wait for an election. */
  mayWait: boolean;

  readIdentity(cluster: number): Promise<Identity>;
}

/** Throws if the cluster rejects the connection, or gives no verdict. Unless the result `isFinal`, it holds for one branch. */
export async function checkDatabase(
  coordinator: Coordinator,
  check: Check,
): Promise<{ cluster: number; tableId: number; isFinal: boolean }> {
  const first = await send(coordinator, check, {});
  const cluster = first.cluster_id ?? 0;

  // Read only now, because an earlier position would look like that of a copy.
  const { tableId, position, isWritable } = await check.readIdentity(cluster);
  if (tableId === 0 || !first.expected) {
    return { cluster, tableId, isFinal: tableId !== 0 }; // An agent may still create a missing ID.
  }

  // The position of a demoted primary has stopped, so the cluster would report a copy. A new connection may reach the
  // successor.
  if (!isWritable && position < (first.expected.position ?? 0)) {
    throw errors.transient(check.resource, "the server is read-only, and lacks the latest writes of the primary");
  }

  const second = await send(coordinator, check, {
    expected: first.expected,
    found: { table_id: tableId, position },
    role: check.role,
    is_superuser: check.isSuperuser,
  });
  if (second.wrong_database) {
    throw errors.databaseRejected(check.resource, second.wrong_database);
  }
  if (second.wrong_role) {
    throw errors.roleRejected(check.resource, second.wrong_role);
  }
  return { cluster, tableId, isFinal: !second.is_provisional };
}

async function send(coordinator: Coordinator, { resource, mayWait }: Check, fields: object): Promise<Body> {
  const request = new Request("/v1/check-database", {
    resource,
    process: processName(),
    is_stateless: true,
    ...fields,
  });
  const response = await (mayWait ? coordinator.sendFirst(request) : coordinator.sendUnlessFailing(request));

  if (response.verdict === "no_response") {
    throw errors.noCoordinator(resource, response.describe());
  }

  // A cluster of release 0.2.0 lacks the call.
  if (response.isRejection && response.body.status !== 404) {
    throw response.toError(resource);
  }
  return response.body;
}
