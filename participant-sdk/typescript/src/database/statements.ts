// Classifies the application's statements by their text.
import { errors } from "../catalog.js";

const LEVELS = ["read uncommitted", "read committed", "repeatable read", "serializable"] as const;

/** An isolation level. */
export type Isolation = (typeof LEVELS)[number];

export type Dialect = "postgres" | "mysql";

/** The characteristics that a library requests for its own transaction. */
export interface Modes {
  isolation?: Isolation;
  isReadOnly?: boolean;
}

export type Statement =
  | ({ kind: "begin" | "set_modes" } & Modes)
  | { kind: "commit" | "rollback" }
  | { kind: "savepoint" | "rollback_to"; name: string }
  /** A "call" is a query with a function that may write. A "write" changes rows, and any "other" statement may. */
  | { kind: "read" | "call" | "lock" | "write" | "set" | "other" };

const COMMENTS = String.raw`--[^\n]*|/\*[^]*?\*/`;
const LITERALS_AND_COMMENTS: Record<Dialect, RegExp> = {
  postgres: new RegExp(
    String.raw`${COMMENTS}|\be'(?:[^'\\]+|\\[^]?|'')*(?:'|$)|'[^']*'|"[^"]*"|(\$(?:[a-z_]\w*)?\$)[^]*?\1`,
    "g",
  ),
  mysql: /--\s[^\n]*|#[^\n]*|\/\*[^]*?\*\/|'[^']*'|"[^"]*"|`[^`]*`/g,
};

const MODES = String.raw`(?:[\s,]+(?:isolation\s+level\s+\w+(?:\s+(?:read|(?:un)?committed))?|read\s+(?:only|write)|(?:not\s+)?deferrable|with\s+consistent\s+snapshot))*$`;
const BEGIN = new RegExp(String.raw`^(?:begin(?:\s+(?:work|transaction))?|start\s+transaction)${MODES}`);
const SET_MODES = new RegExp(
  String.raw`^set\s+(?:local\s+|session\s+(?:characteristics\s+as\s+)?)?transaction${MODES}`,
);
const COMMIT = /^(?:commit|end)(?:\s+(?:work|transaction))?$/;
const ROLLBACK = /^(?:rollback|abort)(?:\s+(?:work|transaction))?$/;
const SAVEPOINT = /^(savepoint|rollback\s+(?:(?:work|transaction)\s+)?to)\b/;

const TRANSACTION_CONTROL =
  /(?:^|;)\s*(begin|commit|end|abort|xa|(?:start|prepare|set)\s+transaction|set\s[^;=]*\bautocommit|rollback(?!(?:\s+work|\s+transaction)?\s+to\b))\b/;
const SESSION_LOCK = /\b(pg_(?:try_)?advisory_lock(?:_shared)?|get_lock)\s*\(/;
const READ = /^[(\s]*(?:select|with|values|table|show)\b/;
const NOT_A_READ = /;|\b(?:insert|update|delete|merge|into|share|set_config|pg_notify|pg_\w*advisory\w*)\b/;
const LOCKING = /\bfor\s+(?:update|share|no\s+key|key)\b|\bshare\s+mode\b|_advisory_xact_lock/;
const CALL = /\b(\w+)\s*\(/g;
const HARMLESS_BEFORE_PARENTHESIS = new Set(
  `abs all and any array as avg by case cast coalesce concat count date_trunc else exists extract filter from having in join
  json_agg json_build_array json_build_object lateral length lower max min not now nullif on or over round row row_number select
  sum then union upper using values when where`.split(/\s+/),
);
const WRITE = /^(?:insert|update|delete|merge|replace|truncate)\b/;

/** Throws if the statement would end a branch, or relies on its immediate commit. */
export function classify(sql: string, dialect: Dialect, resource: string): Statement {
  const text = sql.toLowerCase();
  const code = withoutFinalSemicolons(withoutLiterals(text, dialect));

  if (BEGIN.test(code) || SET_MODES.test(code)) {
    return { kind: code.startsWith("set") ? "set_modes" : "begin", ...parseModes(code) };
  }
  if (COMMIT.test(code) || ROLLBACK.test(code)) {
    return { kind: COMMIT.test(code) ? "commit" : "rollback" };
  }

  const control = TRANSACTION_CONTROL.exec(code)?.[1];
  if (control) {
    throw errors.badOptions(
      `cannot run ${control.toUpperCase()} on ${resource} in a transaction, in this form`,
      "send BEGIN, COMMIT and ROLLBACK as plain statements of their own, or remove them",
    );
  }
  const lock = SESSION_LOCK.exec(code)?.[1];
  if (lock) {
    throw errors.sessionLock(lock, resource);
  }

  if (SAVEPOINT.test(code)) {
    const name = withoutFinalSemicolons(text).split(/\s+/).at(-1)!;
    return { kind: code.startsWith("savepoint") ? "savepoint" : "rollback_to", name };
  }
  if (READ.test(code) && !NOT_A_READ.test(code)) {
    const hasCall = [...code.matchAll(CALL)].some(([, name]) => !HARMLESS_BEFORE_PARENTHESIS.has(name!));
    return { kind: hasCall ? "call" : "read" };
  }
  if (READ.test(code) && LOCKING.test(code)) {
    return { kind: "lock" };
  }
  if (/^(?:set|use)\b/.test(code)) {
    return { kind: "set" };
  }
  return { kind: WRITE.test(code) ? "write" : "other" };
}

/** Returns the settings of PostgreSQL that the statement changes until the end of its transaction. */
export function localSettings(sql: string, values: unknown): string[] {
  const resolve = (argument: string) =>
    argument.startsWith("$")
      ? String((values as unknown[])?.[Number(argument.slice(1)) - 1])
      : argument.replaceAll("'", "");

  const names = [];
  for (const [, name] of sql.matchAll(/\bset\s+local\s+(time\s+zone|session\s+authorization|[\w."]+)/gi)) {
    names.push(name!.toLowerCase().replaceAll('"', "").replace(/\s+/, " "));
  }
  for (const [, name, isLocal] of sql.matchAll(
    /\bset_config\s*\(\s*('[^']+'|\$\d+)[^]*?,\s*(true|false|\$\d+)\s*\)/gi,
  )) {
    if (/^t/i.test(resolve(isLocal!))) {
      names.push(resolve(name!).toLowerCase());
    }
  }
  return names.map((name) => SETTINGS_BY_KEYWORD[name] ?? name);
}

const SETTINGS_BY_KEYWORD: Record<string, string> = {
  "time zone": "timezone",
  "session authorization": "session_authorization",
  schema: "search_path",
  names: "client_encoding",
};

/** Returns whether the first level gives guarantees that the second lacks. */
export function isStricter(level: Isolation, other: Isolation): boolean {
  return LEVELS.indexOf(level) > LEVELS.indexOf(other);
}

export function validIsolation(level: Isolation | undefined): Isolation | undefined {
  if (level !== undefined && !LEVELS.includes(level)) {
    throw errors.badOptions(`invalid isolation level '${level}'`, `use one of: ${LEVELS.join(", ")}`);
  }
  return level;
}

function parseModes(code: string): Modes {
  const words = code.replace(/\s+/g, " ");
  const named = LEVELS.find((level) => words.includes(level));
  return {
    isolation: named ?? (words.includes("consistent snapshot") ? "repeatable read" : undefined),
    isReadOnly: words.includes("read only"),
  };
}

/** Replaces literals and comments with spaces, and quoted names with a plain one. */
function withoutLiterals(text: string, dialect: Dialect): string {
  // A pattern that skips the escapes itself would exhaust the stack on a large value.
  const unescaped = dialect === "mysql" ? text.replace(/\\[\\'"]/g, "") : text;
  return unescaped.replace(LITERALS_AND_COMMENTS[dialect], (match) => (/^["`]/.test(match) ? " _ " : " "));
}

function withoutFinalSemicolons(text: string): string {
  let rest = text.trim();
  while (rest.endsWith(";")) {
    rest = rest.slice(0, -1).trimEnd();
  }
  return rest;
}
