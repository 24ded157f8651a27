import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { digestOf } from "./source-digest.ts";

const FILES = {
  "package.json": JSON.stringify({ imports: { "#limits/*": "./limits/*.mjs" } }),
  "app.mjs": `import { openStateMachine } from "nornic-replication";
    import fs from "node:fs";
    import type { Command } from "some-types";
    import {
      check, // a comment
    } from './rules.js';
    import "@scope/modern/fees";import legacy from"legacy";
    const late = () => import("#limits/daily");
    listen(process.env.APP_PORT, process.env.NORNICDB_DATA_DIR, process.env["STRICT"]);`,
  "rules.ts": `export * from "./deep"; const lazy = () => require("./lazy.cjs"); require("absent");`,
  "deep/index.js": `import "../app.mjs";`,
  "lazy.cjs": "",
  "computed.json": "{}",
  "limits/daily.mjs": "",
  "node_modules/@scope/modern/package.json": JSON.stringify({
    exports: {
      ".": "./other.js",
      "./fees": { types: "./other.js", node: { import: "./fees.js" } },
    },
  }),
  "node_modules/@scope/modern/fees.js": `import "inner"; import("optional"); import(plugin);`,
  "node_modules/@scope/modern/other.js": "",
  "node_modules/legacy/package.json": JSON.stringify({ main: "lib/main" }),
  "node_modules/legacy/lib/main.js": "",
  "node_modules/inner/index.js": "",
  "notes.js": "",
};

/** Each call installs the program in another directory. */
function digestWith(changed = {}, program = {}) {
  const root = realpathSync(mkdtempSync(path.join(tmpdir(), "sources-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries({ ...FILES, ...changed })) {
    mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    writeFileSync(path.join(root, name), text);
  }
  const [entries, required] = [[`${root}/app.mjs`], [`${root}/computed.json`]];
  return digestOf({ entries, required, env: {}, startMs: Infinity, ...program });
}

it("SM-24 the digest covers exactly the modules that the program can load", () => {
  const { hash, gap } = digestWith();
  const modules = Object.keys(FILES).filter((name) => !name.endsWith("package.json"));
  const ignored = modules.filter((name) => digestWith({ [name]: `${FILES[name]} ` }).hash === hash);
  expect([gap, ignored]).toEqual([undefined, ["node_modules/@scope/modern/other.js", "notes.js"]]);
});

it("SM-24 the digest covers the program's variables, except those of one member", () => {
  const { hash } = digestWith();
  const env = { APP_PORT: "1", NORNICDB_DATA_DIR: "a", UNUSED: "1" };
  expect(digestWith({}, { env }).hash).toBe(hash);
  expect(digestWith({}, { env: { STRICT: "1" } }).hash).not.toBe(hash);
});

it("SM-24 with a release id, the digest still covers the modules beside a gap", () => {
  const hashWith = (text: string) =>
    digestWith({ "rules.ts": "import(name)", "limits/daily.mjs": text }, { hasReleaseId: true })
      .hash;
  expect(hashWith("1")).not.toBe(hashWith("2"));
});

it.each([
  [{ "rules.ts": `await import(\`./\${name}.js\`)` }, {}, /imports a computed name/],
  [{ "rules.ts": `await import("./v" + version)` }, {}, /imports a computed name/],
  [{ "rules.ts": `import { fee } from "@/fees"` }, {}, /imports @\/fees/],
  [{}, { startMs: 0 }, /has changed since the process started/],
  [{}, { entries: ["[eval]"] }, /cannot be read/],
  [{}, { entries: [] }, /has no file/],
])("SM-24 a digest that may miss code says why: %#", (changed, program, cause) => {
  expect(digestWith(changed, program).gap).toMatch(cause);
});
