import { errors } from "../catalog.js";

/** Returns the value as JSON, and `undefined` as null. Throws for a value whose content JSON would drop silently. */
export function toJson(value: unknown): string {
  const rejectLoss = (_key: string, member: unknown) => {
    const isUnbounded = typeof member === "number" && !Number.isFinite(member);
    if (isUnbounded || member instanceof Map || member instanceof Set || member instanceof Promise) {
      throw new TypeError(`JSON cannot represent ${String(member)}`);
    }
    return member;
  };

  try {
    return JSON.stringify(value, rejectLoss) ?? "null";
  } catch (error) {
    throw errors.badOptions(error, "use plain objects, arrays, strings, finite numbers and booleans");
  }
}
