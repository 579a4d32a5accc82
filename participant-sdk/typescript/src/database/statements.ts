// Classifies the application's statements by their text. participant-sdk/sql_corpus.json has the answers on which all
// SDKs agree.
import { errors } from "../catalog.js";
import { type Dialect, splitStatements, type Tokens, unquote } from "./tokens.js";

const LEVELS = ["read uncommitted", "read committed", "repeatable read", "serializable"] as const;

/** An isolation level. */
export type Isolation = (typeof LEVELS)[number];

/** The characteristics that a library requests for its own transaction. */
export interface Modes {
  isolation?: Isolation;
  isReadOnly?: boolean;
}

export type Statement =
  | ({ kind: "begin" | "set_modes" } & Modes)
  | { kind: "commit" | "rollback" }
  | { kind: "savepoint" | "release" | "rollback_to"; name: string }
  /** A "call" is a query with a function that may write. A "write" changes rows, and any "other" statement may. */
  | { kind: "read" | "call" | "lock" | "write" | "set" | "other" };

/** A script has the kind of its most specific statement, and lists all of them as `parts`. */
export type Script = Statement & { parts?: Statement[] };

const words = (list: string) => new Set(list.split(/\s+/));

const MODE_WORDS = words(
  `isolation level read uncommitted committed repeatable serializable only write not deferrable with consistent snapshot ,`,
);
const SESSION_LOCKS: Record<Dialect, Set<string>> = {
  postgres: words("pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock pg_try_advisory_lock_shared"),
  mysql: words("get_lock"),
};
const TRANSACTION_LOCKS = words(
  "pg_advisory_xact_lock pg_advisory_xact_lock_shared pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared",
);
const FUNCTIONS_WITH_EFFECTS = words(
  "set_config pg_notify pg_advisory_unlock pg_advisory_unlock_shared pg_advisory_unlock_all",
);
const HARMLESS_BEFORE_PARENTHESIS = words(
  `abs all and any array as avg by case cast coalesce concat count date_trunc else exists extract filter from having in join
  json_agg json_build_array json_build_object lateral length lower max min not now nullif on or over round row row_number select
  sum then union upper using values when where`,
);
const QUERIES = words("select with values table show");
const WRITES = words("insert update delete merge replace truncate");
/** A query that inserts or merges has INTO. */
const WRITES_IN_QUERIES = words("into update delete");
const LOCK_STRENGTHS = words("update share no key");

/** In MySQL, these commit the open transaction, unless they concern a temporary table. */
const COMMITTING = words("alter check create drop flush grant lock optimize rename repair revoke truncate");
/** MariaDB also analyzes queries. */
const ANALYZED_TABLES = words("table tables local no_write_to_binlog");

/** The kinds that a script takes from any of its statements, if none of them has a more specific one. */
const GENERAL_KINDS = ["other", "call", "release", "read"];
const READING_KINDS = ["read", "call", "savepoint", "release", "rollback_to"];

/** Throws if the SQL would end a branch, or relies on its immediate commit. */
export function classify(sql: string, dialect: Dialect, resource: string): Script {
  const statements = splitStatements(sql, dialect);

  const emulated = statements.length === 1 && parsePlainControl(statements[0]!);
  if (emulated) {
    return emulated;
  }

  const classified = statements.map((tokens) => {
    const calls = namesBeforeParentheses(tokens);
    requireNoControl(tokens, dialect, resource);

    const lock = calls.find((name) => SESSION_LOCKS[dialect].has(name));
    if (lock) {
      throw errors.sessionLock(lock, resource);
    }
    return classifyOne(tokens, calls);
  });

  const specific = classified.find(({ kind }) => !GENERAL_KINDS.includes(kind));
  const [general] = GENERAL_KINDS.flatMap((wanted) => classified.find(({ kind }) => kind === wanted) ?? []);
  const statement = specific ?? general ?? { kind: "other" };
  return classified.length > 1 ? { ...statement, parts: classified } : statement;
}

/** Returns whether the text shows neither a write nor a lock. A function or a view can still hide one. */
export function looksLikeRead(script: Script): boolean {
  return (script.parts ?? [script]).every(({ kind }) => READING_KINDS.includes(kind));
}

/** Returns whether MySQL commits a local transaction before one of these statements. */
export function commitsImplicitly(sql: string): boolean {
  return splitStatements(sql, "mysql").some(([first = "", second = ""]) =>
    first === "analyze" ? ANALYZED_TABLES.has(second) : COMMITTING.has(first) && second !== "temporary",
  );
}

/** Returns whether MySQL may run a part of the text that the scanner skips. That depends on its version and its sql_mode. */
export function isAmbiguous(text: string): boolean {
  const hasExecutableComment = /\/\*m?!/i.test(text);
  const hasUncertainBoundary = /\\['"]|--\x7f|[0-9.](for|lock)\b/i.test(text);
  return hasExecutableComment || (hasUncertainBoundary && /\b(update|delete|share)\b/i.test(text));
}

/** Returns the longest runs of the characters of a name, in lowercase, wherever they occur. */
export function wordsOf(text: string): string[] {
  return text.toLowerCase().match(/[\w$]+/g) ?? [];
}

/** Recognizes the forms of BEGIN, SET TRANSACTION, COMMIT and ROLLBACK that a session emulates. */
function parsePlainControl(tokens: Tokens): Statement | undefined {
  const [first, second] = tokens;
  const hasNoise = second === "work" || second === "transaction";
  const isBare = tokens.length === (hasNoise ? 2 : 1);

  if (first === "begin" || (first === "start" && second === "transaction")) {
    const modes = parseModes(tokens.slice(hasNoise ? 2 : 1));
    return modes && { kind: "begin", ...modes };
  }
  if (first === "set") {
    const start = /^set (?:local |session (?:characteristics as )?)?transaction(?= |$)/.exec(
      tokens.slice(0, 5).join(" "),
    );
    const modes = start ? parseModes(tokens.slice(start[0].split(" ").length)) : undefined;
    return modes && { kind: "set_modes", ...modes };
  }
  if (isBare && (first === "commit" || first === "end")) {
    return { kind: "commit" };
  }
  if (isBare && (first === "rollback" || first === "abort")) {
    return { kind: "rollback" };
  }
  return undefined;
}

function parseModes(tokens: Tokens): Modes | undefined {
  if (!tokens.every((token) => MODE_WORDS.has(token))) {
    return undefined;
  }

  const text = tokens.join(" ");
  const named = LEVELS.find((level) => text.includes(level));
  return {
    isolation: named ?? (text.includes("consistent snapshot") ? "repeatable read" : undefined),
    isReadOnly: text.includes("read only"),
  };
}

function requireNoControl(tokens: Tokens, dialect: Dialect, resource: string): void {
  const control = findControl(tokens, dialect);
  if (control) {
    throw errors.badOptions(
      `cannot run ${control.toUpperCase()} on ${resource} in a transaction, in this form`,
      "send BEGIN, COMMIT and ROLLBACK as plain statements of their own, or remove them",
    );
  }
}

/** Returns the name of a statement that begins, changes, ends or prepares a transaction. */
function findControl(tokens: Tokens, dialect: Dialect): string | false {
  const [first, second] = tokens;
  switch (first) {
    case "commit":
      return first;
    case "rollback":
      return !tokens.includes("to") && first;
    case "begin":
      // In MySQL, any other BEGIN opens the block of a compound statement.
      return (dialect !== "mysql" || tokens.length === (second === "work" ? 2 : 1)) && first;
    case "end":
    case "abort":
      return dialect !== "mysql" && first;
    case "start":
      return second === "transaction" && "start transaction";
    case "prepare":
      // A prepared statement may have the name transaction, but more than one token follows that name.
      return second === "transaction" && tokens.length === 3 && "prepare transaction";
    case "xa":
      return second !== "recover" && first;
    case "set":
      return second === "transaction" ? "set transaction" : setsAutocommit(tokens) && "set autocommit";
    default:
      return false;
  }
}

/** Distinguishes the setting from the user variable `@autocommit`, and from a value such as `@@autocommit`. */
function setsAutocommit(tokens: Tokens): boolean {
  return tokens.some((token, index) => {
    const isUserVariable = tokens[index - 1] === "@" && tokens[index - 2] !== "@";
    const isAssigned = tokens[index + 1] === "=" || tokens[index + 1] === ":";
    return isAssigned && !isUserVariable && unquote(token) === "autocommit";
  });
}

function classifyOne(tokens: Tokens, calls: string[]): Statement {
  const first = tokens.find((token) => token !== "(") ?? "";

  if (first === "savepoint" || first === "release" || first === "rollback") {
    return { kind: first === "rollback" ? "rollback_to" : first, name: unquote(tokens.at(-1)!) };
  }
  if (first === "set" || first === "use") {
    return { kind: "set" };
  }
  if (!QUERIES.has(first)) {
    return { kind: WRITES.has(first) ? "write" : "other" };
  }

  const hasLockingClause = tokens.some((token, index) => {
    const next = tokens[index + 1] ?? "";
    return (token === "for" && LOCK_STRENGTHS.has(next)) || (token === "share" && next === "mode");
  });
  if (hasLockingClause || calls.some((name) => TRANSACTION_LOCKS.has(name))) {
    return { kind: "lock" };
  }

  const writes = tokens.some((token, index) => WRITES_IN_QUERIES.has(token) && tokens[index - 1] !== ".");
  if (writes || calls.some((name) => FUNCTIONS_WITH_EFFECTS.has(name))) {
    return { kind: "other" };
  }
  return { kind: calls.every((name) => HARMLESS_BEFORE_PARENTHESIS.has(name)) ? "read" : "call" };
}

/** Returns the names of the functions that the statement calls, among other words such as IN. */
function namesBeforeParentheses(tokens: Tokens): string[] {
  return tokens.filter((token, index) => tokens[index + 1] === "(" && /^["`\w\x80-\uffff]/.test(token)).map(unquote);
}

/** Returns whether PostgreSQL's statement fails instead of waiting for a lock. */
export function hasNowait(sql: string): boolean {
  return splitStatements(sql, "postgres").some((tokens) => tokens.includes("nowait"));
}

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
