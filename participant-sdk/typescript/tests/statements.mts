// The scanner for the application's SQL. Its functions are internal, so they come from the build's directory.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { describe, test } from "node:test";

import "./fixture.mjs";

const load = createRequire(`${process.cwd()}/dist/`);
const { classify } = load("./database/statements.js");
const { localSettings } = load("./database/settings.js");

/** An element of `cases` or `large`. The corpus describes the fields. */
interface Case extends Record<"name" | "sql" | "start" | "repeat" | "end", string> {
  dialects: string[];
  control: boolean;
  session_lock?: string | null;
  read?: boolean;
}

const corpus: Record<"cases" | "large", Case[]> = JSON.parse(readFileSync("../sql_corpus.json", "utf8"));

/** Returns each case with each of its dialects that this SDK supports. */
function withDialects(cases: Case[]): [Case, string][] {
  assert.ok(cases.length > 0);
  return cases.flatMap((each) =>
    each.dialects.filter((dialect) => dialect !== "sqlite").map((dialect): [Case, string] => [each, dialect]),
  );
}

/** Returns the answers of the corpus. A session emulates plain transaction control, and rejects any other. */
function scan(sql: string, dialect: string) {
  try {
    const { kind } = classify(sql, dialect, "orders");
    return { control: ["begin", "commit", "rollback"].includes(kind), read: ["read", "call"].includes(kind) };
  } catch (error) {
    assert.match(String(error), /VOW-5004/);
    const control = String(error).includes("in this form");
    return { control, read: false, lock: control ? undefined : /\b\w+_lock\w*/.exec(String(error))![0] };
  }
}

describe("statements", () => {
  test("the corpus", () => {
    const wrong = withDialects(corpus.cases).filter(([expected, dialect]) => {
      const { control, read, lock = null } = scan(expected.sql, dialect);
      return control !== expected.control || lock !== expected.session_lock || read !== (expected.read ?? read);
    });
    assert.deepEqual(
      wrong.map(([{ name }, dialect]) => `${name} in ${dialect}`),
      [],
    );
  });

  // One long text and many short ones have the same total length. A linear scan takes equally long for both, and a
  // quadratic one 256 times longer for the first. The limit lies in between, and only a repeated excess counts, so
  // neither the speed nor the load of the machine matters.
  test("a scan takes linear time", () => {
    const [copies, parts, maxRatio, attempts] = [8192, 256, 8, 10];

    for (const [{ name, start, repeat, end, control }, dialect] of withDialects(corpus.large)) {
      const measure = (texts: number) => {
        const sql = start + repeat.repeat(copies / texts) + end;
        const began = performance.now();
        for (let count = 0; count < texts; count++) {
          assert.equal(scan(sql, dialect).control, control, name);
          localSettings(sql, []);
        }
        return performance.now() - began;
      };

      const isLinear = Array.from({ length: attempts }).some(() => measure(1) <= maxRatio * measure(parts));
      assert.ok(isLinear, `the time for ${name} in ${dialect} grows faster than the length`);
    }
  });

  test("the kinds that sessions distinguish", () => {
    const kinds = {
      "/* trace */ BEGIN TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY;": "begin",
      "start transaction with consistent snapshot, read write": "begin",
      "set transaction isolation level read committed": "set_modes",
      "set session characteristics as transaction read only": "set_modes",
      "END ; ": "commit",
      'ROLLBACK TO SAVEPOINT "a"': "rollback_to",
      "select count(*) from item where (quantity) in (1)": "read",
      'select 1; select "Reserve"(1)': "call",
      "select case when a then 1 end from item for update": "lock",
      "select pg_advisory_xact_lock(1)": "lock",
      "with gone as (delete from item returning *) select * from gone": "other",
      "select set_config('a.b', '', true)": "other",
      "select 1; insert into item values ('begin', 1)": "write",
    };
    for (const [sql, kind] of Object.entries(kinds)) {
      assert.equal(classify(sql, "postgres", "orders").kind, kind, sql);
    }

    assert.deepEqual(classify("savepoint `a` /* trace */", "mysql", "stock"), { kind: "savepoint", name: "a" });
  });

  test("only an assignment to autocommit is rejected", () => {
    for (const sql of ["set autocommit = 1", "set @a = 1, @@session.autocommit := 1"]) {
      assert.throws(() => classify(sql, "mysql", "stock"), /SET AUTOCOMMIT/, sql);
    }
    assert.equal(classify("set @autocommit = @@autocommit", "mysql", "stock").kind, "set");
  });

  test("only local settings with known names are found", () => {
    const settings = {
      "SET LOCAL \"App\".tenant TO 1; SET LOCAL SCHEMA 'a'; SET b.c = 1": ["app.tenant", "search_path"],
      "select set_config('a.b', f(1, 2), true), set_config($1::text, '', $2)": ["a.b", "app.user"],
      "select set_config('a.b', '', false), set_config('a.' || $1, '', true), set_config(key, '', true)": [],
      "do $$ begin set local role admin; perform set_config('a.b', '', true); end $$": ["role", "a.b"],
      "select 'set local a = 1' for update -- set local b = 1": [],
    };
    for (const [sql, names] of Object.entries(settings)) {
      assert.deepEqual(localSettings(sql, ["app.user", true]), names, sql);
    }
  });
});
