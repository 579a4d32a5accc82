import { errors } from "../catalog.js";
import { singleton } from "../context.js";
import type { Database } from "../database/branch.js";

/** The enlisted databases by name. A later pool replaces an earlier one, as after a hot reload or in the next test. */
export const resources = singleton("resources", () => new Map<string, Database>());

export function resourceNamed(name: string): Database {
  const database = resources.get(name);
  if (!database) {
    const remedy = resources.size > 0 ? `use one of: ${[...resources.keys()].join(", ")}` : "enlist its pool first";
    throw errors.badOptions(`no resource is named '${String(name)}'`, remedy);
  }
  return database;
}
