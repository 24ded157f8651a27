import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import neo4j from "neo4j-driver";
import { afterEach, beforeEach, expect, it } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";
import { codeBlocks } from "../../harness/runbooks/markdown.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "examples-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Starts an example and waits for the address that it prints. */
async function start(name: string, args: readonly string[]) {
  const program = path.join(ROOT, "dist/examples", name, "main.js");
  const child = spawn(process.execPath, [program, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  for await (const line of createInterface({ input: child.stdout })) {
    const [url] = /(bolt|http):\/\/[\d.]+:\d+/.exec(line) ?? [];
    if (url !== undefined) return { child, url };
  }
  throw new Error(`${name} ended without an address`);
}

/** Stops an example as Ctrl-C does. */
async function stop(child: ChildProcess): Promise<unknown> {
  child.kill("SIGINT");
  const [code] = await once(child, "exit");
  return code;
}

it("examples/files serves the imported files to Neo4j's driver", async () => {
  mkdirSync(path.join(folder, "notes"));
  writeFileSync(path.join(folder, "notes/a.txt"), "twelve bytes");
  const { child, url } = await start("files", [folder, "--bolt", "127.0.0.1:0"]);
  const driver = neo4j.driver(url, undefined, { disableLosslessIntegers: true });
  const { records } = await driver.executeQuery(
    "MATCH (:Folder {name: 'notes'})-[:CONTAINS]->(f:File) RETURN f.name, f.size, f.type",
  );
  expect(records.map((record) => [...record.values()])).toEqual([["a.txt", 12, ".txt"]]);
  await driver.close();
  expect(await stop(child)).toBe(0);
});

it("examples/people serves HTTP, also after a restart", async () => {
  const args = ["--port", "0", "--data", path.join(folder, "data")];
  const first = await start("people", args);
  const ask = async (url: string, body?: object) => {
    const method = body === undefined ? "GET" : "PUT";
    const answer = await fetch(url, { method, ...(body ? { body: JSON.stringify(body) } : {}) });
    return [answer.status, await answer.json()];
  };
  for (const name of ["Ada", "Alan", "Grace"]) {
    const id = name.toLowerCase();
    expect(await ask(`${first.url}/people/${id}`, { name })).toEqual([200, { id, name }]);
  }
  await ask(`${first.url}/people/ada/knows/alan`, {});
  await ask(`${first.url}/people/grace/knows/alan`, {});
  expect((await ask(`${first.url}/people/ada/knows/nobody`, {}))[0]).toBe(409);
  expect((await ask(`${first.url}/people/%zz`))[0]).toBe(400);
  expect((await ask(`${first.url}/people/ada`, { name: 1 }))[0]).toBe(400);
  expect((await ask(`${first.url}/people/nobody`))[0]).toBe(404);
  expect(await stop(first.child)).toBe(0);

  const second = await start("people", args);
  expect(await ask(`${second.url}/people/ada/suggestions`)).toEqual([
    200,
    [{ id: "grace", name: "Grace", friends: 1 }],
  ]);
  expect(await stop(second.child)).toBe(0);
});

it("docs/database/embedded.md is one program, which prints what the page shows", async () => {
  const blocks = codeBlocks(readFileSync(path.join(ROOT, "docs/database/embedded.md"), "utf8"));
  const texts = (language: string) =>
    blocks.filter((block) => block.language === language).map(({ text }) => text.trimEnd());
  // Inside the package, so that the program can import it by name.
  const program = path.join(ROOT, `dist/library-page-${process.pid}.mjs`);
  writeFileSync(program, texts("js").join("\n").replace("./ships", path.join(folder, "ships")));
  try {
    const { out, err } = await runNode([program]);
    expect([err, out.trimEnd()]).toEqual(["", texts("text").join("\n")]);
  } finally {
    rmSync(program);
  }
});
