import { errors } from "../catalog.js";

/** Returns the value as JSON, and `undefined` as null. Throws for a value that would not come back as the same. */
export function toJson(value: unknown): string {
  // The replacer's argument has already passed through toJSON(), which turns a Date into a string.
  function rejectLoss(this: Record<string, unknown>, key: string, member: unknown) {
    const original = this[key];
    if (typeof original === "number" && !Number.isFinite(original)) {
      throw new TypeError(`JSON cannot represent ${original}`);
    }
    if (typeof original === "object" && original !== null && !isPlain(original)) {
      throw new TypeError(
        `JSON cannot represent ${key ? `'${key}', ` : ""}an instance of ${original.constructor.name}`,
      );
    }
    return member;
  }

  try {
    return JSON.stringify(value, rejectLoss) ?? "null";
  } catch (error) {
    const remedy = "use plain objects, arrays, strings, finite numbers and booleans, and getTime() for a Date";
    throw errors.badOptions(error, remedy);
  }
}

/** An object of another realm, as under Jest, has another Object.prototype. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null;
}
