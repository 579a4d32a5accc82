// Splits SQL into statements and tokens, as a server with default settings does.
//
// The time is linear in the length of the text. No pattern repeats a group, because that would exhaust the stack on a
// large literal.

export type Dialect = "postgres" | "mysql";

/** One statement, with at least one token. A word is in lowercase. A literal or a quoted name is unchanged. */
export type Tokens = string[];

const WORD = /[\w\x80-\uffff][\w$\x80-\uffff]*|\$\d+/y;
const DOLLAR_QUOTE = /\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$/y;
const EXECUTABLE_COMMENT = /\/\*M?!\d*/y;

const SPACE_OR_LINE_COMMENT: Record<Dialect, RegExp> = {
  postgres: /[\0- ]+|--[^\n\r]*/y,
  // MySQL requires a space after the dashes, so that 1--1 is a subtraction.
  mysql: /[\0- ]+|(?:#|--(?![^\0- ]))[^\n]*/y,
};

/**
 * Returns the statements of the SQL. A body in BEGIN ATOMIC is part of the statement that creates its function, because
 * its END would otherwise pass for a commit. MySQL has no such synonym, and runs the parts of a compound statement
 * immediately, so they count as statements of their own.
 */
export function splitStatements(sql: string, dialect: Dialect): Tokens[] {
  const statements: Tokens[] = [[]];
  let isInBody = false;

  for (const token of tokenize(sql, dialect)) {
    const current = statements.at(-1)!;
    const previous = current.at(-1);
    if (token === ";" && !isInBody) {
      statements.push([]);
      continue;
    }

    if (isInBody) {
      // The END of a CASE expression never starts a statement of the body.
      isInBody = token !== "end" || (previous !== ";" && previous !== "atomic");
    } else {
      isInBody = dialect === "postgres" && current[0] === "create" && previous === "begin" && token === "atomic";
    }
    current.push(token);
  }
  return statements.filter((tokens) => tokens.length > 0);
}

/** Returns a quoted name in lowercase and without its quotes, and any other token unchanged. */
export function unquote(token: string): string {
  return /^["`]/.test(token) ? token.slice(1, -1).toLowerCase() : token;
}

/** Skips spaces and comments. A literal or a comment that is not terminated extends to the end. */
function tokenize(sql: string, dialect: Dialect): string[] {
  const tokens = [];
  // MySQL executes the content of /*! ... */, so only the delimiters of such a comment are skipped.
  let isInExecutableComment = false;

  for (let start = 0, end; start < sql.length; start = end) {
    end = endOfMatch(SPACE_OR_LINE_COMMENT[dialect], sql, start);
    if (end) {
      continue;
    }

    if (sql.startsWith("/*", start)) {
      const content = dialect === "mysql" && endOfMatch(EXECUTABLE_COMMENT, sql, start);
      isInExecutableComment ||= Boolean(content);
      end = content || endOfBlockComment(sql, start, dialect);
    } else if (isInExecutableComment && sql.startsWith("*/", start)) {
      isInExecutableComment = false;
      end = start + 2;
    } else if ((end = endOfLiteral(sql, start, dialect))) {
      tokens.push(sql.slice(start, end));
    } else {
      end = endOfMatch(WORD, sql, start) ?? start + 1;
      tokens.push(sql.slice(start, end).toLowerCase());
    }
  }
  return tokens;
}

function endOfMatch(sticky: RegExp, sql: string, start: number): number | undefined {
  sticky.lastIndex = start;
  return sticky.test(sql) ? sticky.lastIndex : undefined;
}

/** Only PostgreSQL nests comments. */
function endOfBlockComment(sql: string, start: number, dialect: Dialect): number {
  let index = start + 2;
  for (let depth = 1; depth > 0 && index < sql.length;) {
    if (sql.startsWith("*/", index)) {
      depth--;
      index += 2;
    } else if (dialect === "postgres" && sql.startsWith("/*", index)) {
      depth++;
      index += 2;
    } else {
      index++;
    }
  }
  return index;
}

/** Returns nothing unless a literal or a quoted name begins at the position. */
function endOfLiteral(sql: string, start: number, dialect: Dialect): number | undefined {
  const first = sql[start];
  if (first === "'" || first === '"') {
    return endOfQuotes(sql, start, dialect === "mysql");
  }
  if (dialect === "mysql") {
    return first === "`" ? endOfQuotes(sql, start, false) : undefined;
  }
  if ((first === "e" || first === "E") && sql[start + 1] === "'") {
    return endOfQuotes(sql, start + 1, true);
  }

  const body = first === "$" && endOfMatch(DOLLAR_QUOTE, sql, start);
  if (!body) {
    return undefined;
  }
  const delimiter = sql.slice(start, body);
  const closing = sql.indexOf(delimiter, body);
  return closing < 0 ? sql.length : closing + delimiter.length;
}

function endOfQuotes(sql: string, start: number, hasBackslashEscapes: boolean): number {
  const quote = sql[start];
  for (let index = start + 1; index < sql.length; index++) {
    const character = sql[index];
    if ((character === "\\" && hasBackslashEscapes) || (character === quote && sql[index + 1] === quote)) {
      index++;
    } else if (character === quote) {
      return index + 1;
    }
  }
  return sql.length;
}
