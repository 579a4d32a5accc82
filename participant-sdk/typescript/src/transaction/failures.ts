// Recognizes the responses that report a failure with a successful status.
import { FAILED_HEADER } from "../wire/names.js";
import type { HandlerResult, ServeOptions } from "./api.js";
import { headerOf, isSuccess } from "./calls.js";

const GRAPHQL_MEMBERS = ["data", "errors", "extensions"];
/** The status of a tRPC batch whose items have different results. */
const MULTI_STATUS = 207;

/** A handler's response, which `hasFailed` if its status is 2xx although its work must be rolled back. */
export interface ExaminedResult extends HandlerResult {
  hasFailed: boolean;
}

/** Throws the error of the predicate. */
export function examine(result: HandlerResult, isFailure: ServeOptions["isFailure"]): ExaminedResult {
  const { status, headers, body, hasThrown = false } = result;
  if (!isSuccess(status)) {
    return { ...result, hasFailed: false };
  }

  const json = parseJson(body);
  const header = (name: string) => headerOf(headers, name);
  const items: unknown[] = Array.isArray(json) ? json : [json];

  const hasFailed =
    hasThrown ||
    header(FAILED_HEADER) !== undefined ||
    items.some(hasGraphqlErrors) ||
    (status === MULTI_STATUS && Array.isArray(json) && items.some((item) => isObject(item) && "error" in item)) ||
    Boolean(isFailure?.({ status, header, body, json }));
  return { ...result, hasFailed };
}

function hasGraphqlErrors(value: unknown): boolean {
  if (!isObject(value) || !Object.keys(value).every((member) => GRAPHQL_MEMBERS.includes(member))) {
    return false;
  }

  const { errors } = value;
  return Array.isArray(errors) && errors.some((error) => isObject(error) && "message" in error);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(body));
  } catch {
    return undefined;
  }
}
