// Finds the settings that the application's SQL changes for one transaction of PostgreSQL.
import { splitStatements, type Tokens, unquote } from "./tokens.js";

/** Returns the settings of PostgreSQL that the SQL changes until the end of its transaction. */
export function localSettings(sql: string, values: unknown): string[] {
  // The body of a DO block is a literal, but runs immediately.
  const statements = splitStatements(sql, "postgres").flatMap((tokens) => {
    const body = tokens[0] === "do" && tokens.find((token) => token.startsWith("$"));
    return body ? splitStatements(body.slice(body.indexOf("$", 1) + 1), "postgres") : [tokens];
  });

  const names = statements.flatMap((tokens) => [...namesInSetLocal(tokens), ...namesInSetConfig(tokens, values)]);
  return names.filter((name) => name !== "");
}

/** The settings for which SET has a syntax of its own, by its first word. */
const SETTINGS_BY_KEYWORD = new Map([
  ["role", "role"],
  ["time", "timezone"],
  ["session", "session_authorization"],
  ["schema", "search_path"],
  ["names", "client_encoding"],
]);

function namesInSetLocal(tokens: Tokens): string[] {
  const start = tokens.findIndex((token, index) => token === "set" && tokens[index + 1] === "local");
  if (start < 0) {
    return [];
  }

  const rest = tokens.slice(start + 2);
  const end = rest.findIndex((token) => token === "=" || token === "to");
  return [end < 0 ? (SETTINGS_BY_KEYWORD.get(rest[0] ?? "") ?? "") : rest.slice(0, end).map(unquote).join("")];
}

function namesInSetConfig(tokens: Tokens, values: unknown): string[] {
  /** Returns the literal or the parameter between two positions, without its cast, and "" for any other expression. */
  const constant = (before: number, after: number) => {
    const token = tokens[before + 1]!;
    const hasCast = after === before + 5 && tokens[before + 2] === ":";
    if (after !== before + 2 && !hasCast) {
      return "";
    }
    if (/^\$\d/.test(token)) {
      return String((values as unknown[] | undefined)?.[Number(token.slice(1)) - 1] ?? "").toLowerCase();
    }
    return token.startsWith("'") || token === "true" ? token.replaceAll("'", "").toLowerCase() : "";
  };

  // Each open bracket has its position, followed by those of its own commas.
  const open: number[][] = [];
  const names = [];
  for (const [index, token] of tokens.entries()) {
    if (token === "(" || token === "[") {
      open.push([index]);
    } else if (token === ",") {
      open.at(-1)?.push(index);
    } else if (token === ")" || token === "]") {
      const [start = 0, firstComma, secondComma] = open.pop() ?? [];
      if (tokens[start - 1] === "set_config" && secondComma && /^(?:t|true|on)$/.test(constant(secondComma, index))) {
        names.push(constant(start, firstComma!));
      }
    }
  }
  return names;
}
