// The examples in the comments of the sources.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { describe, test } from "node:test";

import "./fixture.mjs";

const DIRECTORY = "build/examples";
const EXAMPLE = /@example\n *\* ```ts\n([^]*?)\n *\* ```/g;

/** The parts of an application that an example may use without defining them. */
const APPLICATION = `
declare const orders: import("pg").Pool;
declare const stock: import("mysql2/promise").Pool;
declare const expressApp: import("express").Express;
declare const PrismaClient: typeof import("../../tests/prisma/client/client.js").PrismaClient;
declare function placeOrder(): Promise<{ id: number }>;
`;

const CONFIGURATION = {
  extends: "../../tests/tsconfig.json",
  compilerOptions: { noEmit: true, noUnusedLocals: false, rootDir: "../.." },
  include: ["."],
};

const sources = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".ts"))
  .map((path) => ({ name: basename(path, ".ts"), text: readFileSync(`src/${path}`, "utf8") }));

describe("examples", () => {
  test("each function and class of an entry point has one", () => {
    const load = createRequire(`${process.cwd()}/`);
    const entryPoints = Object.values<string>(load("./package.json").exports).filter((path) => path.endsWith(".js"));
    const exported = entryPoints.flatMap((path) => Object.keys(load(path)));
    assert.ok(exported.includes("transaction"));

    const hasExample = (name: string) => {
      const declaration = new RegExp(`\\* \`\`\`\\n \\*/\\nexport (?:async )?(?:function|class) ${name}\\b`);
      return sources.some(({ text }) => declaration.test(text));
    };
    assert.deepEqual(
      exported.filter((name) => !hasExample(name)),
      [],
    );
  });

  test("they compile against the package's declarations", () => {
    rmSync(DIRECTORY, { recursive: true, force: true });
    mkdirSync(DIRECTORY);
    writeFileSync(`${DIRECTORY}/application.d.ts`, APPLICATION);
    writeFileSync(`${DIRECTORY}/tsconfig.json`, JSON.stringify(CONFIGURATION));

    for (const { name, text } of sources) {
      const examples = [...text.matchAll(EXAMPLE)];
      assert.equal(examples.length, text.split("```ts").length - 1, `a block of code in ${name}.ts is no @example`);

      for (const [index, [, code]] of examples.entries()) {
        writeFileSync(`${DIRECTORY}/${name}-${index + 1}.mts`, code!.replace(/^ *\* ?/gm, ""));
      }
    }

    const { status, stdout } = spawnSync("node_modules/.bin/tsc", ["--project", DIRECTORY], { encoding: "utf8" });
    assert.equal(status, 0, stdout);
  });
});
