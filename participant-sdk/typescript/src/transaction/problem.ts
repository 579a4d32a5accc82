import { errors } from "../catalog.js";
import type { VowError } from "../errors.js";
import { BRANCHES_HEADER, FAILED_HEADER, PROBLEM_TYPE, RESOURCES_HEADER } from "../wire/names.js";
import type { ServeResult } from "./api.js";

/** Returns the response with which a service reports an error of the SDK. */
export function problem(error: VowError, status = statusOf(error)): ServeResult {
  const { code, detail, remedy } = error;

  // After an unknown outcome the caller will not commit, so it may retry.
  const retryable = error.retryable || error.outcome === "unknown";
  const body = Buffer.from(JSON.stringify({ status, title: code, detail, code, remedy, retryable }));

  const headers = {
    "content-type": PROBLEM_TYPE,
    "cache-control": "no-store",
    ...(status === 503 && { "retry-after": "1" }),
  };
  return { kind: "replacement", status, headers, body };
}

/** Returns the handler's response with these headers of the protocol, and without any that the handler has relayed. */
export function handlerResponse(own: Record<string, string | undefined> = {}): ServeResult {
  const relayed = { [BRANCHES_HEADER]: undefined, [RESOURCES_HEADER]: undefined, [FAILED_HEADER]: undefined };
  return { kind: "handler", headers: { ...relayed, "cache-control": "no-store", ...own } };
}

function statusOf(error: VowError): number {
  if (error.code === errors.badContext.code) {
    return 400;
  }
  if (error.code === errors.untrustedCaller.code) {
    return 403;
  }
  if (error.errorClass === "unavailable" || error.outcome === "unknown") {
    return 503;
  }
  return error.retryable || error.errorClass === "rolled_back" || error.errorClass === "service_error" ? 409 : 500;
}
