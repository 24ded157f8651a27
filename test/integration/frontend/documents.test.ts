import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph } from "../../harness/library.ts";
import { ROOT, startNornicd } from "../../harness/nornicd.ts";
import { RegionsCluster } from "../../harness/regions-cluster.ts";
import { untilSucceeds } from "../../harness/until.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const installed = (file: string): unknown =>
  JSON.parse(readFileSync(path.join(ROOT, "node_modules", file), "utf8"));

/** Third-party JSON documents from installed packages, and shapes that common tools produce. */
const DOCUMENTS: Readonly<Record<string, unknown>> = {
  "lock-file": installed(".package-lock.json"),
  "json-schema": installed("@biomejs/biome/configuration_schema.json"),
  geojson: installed("world-countries/data/deu.geo.json"),
  topojson: installed("world-countries/data/deu.topo.json"),
  table: installed("world-countries/countries.json"),
  translation: installed("typescript/lib/ja/diagnosticMessages.generated.json"),
  "mongodb-export": {
    _id: { $oid: "5ee5ff90dc6eac1874a45629" },
    at: { $date: { $numberLong: "1592131472594" } },
    price: { $numberDecimal: "12.50" },
    raw: { $binary: { base64: "AAEC", subType: "00" } },
    min: { $minKey: 1 },
  },
  "dynamodb-export": { Item: { id: { S: "a" }, n: { N: "1e400" }, gone: { NULL: true } } },
  measured: Array.from({ length: 2_000 }, (_, at) => [
    at / 7,
    Math.sin(at) * 10 ** ((at % 600) - 300),
  ]),
};

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), "nornic-documents-"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function writeAll(url: string): Promise<void> {
  for (const [id, document] of Object.entries(DOCUMENTS)) {
    const { status, text } = await httpRequest(`${url}/nodes/${id}`, "PUT", {
      properties: { document },
    });
    expect([id, status], text.slice(0, 500)).toEqual([id, 201]);
  }
}

/** @returns the names of the documents that did not round-trip unchanged */
async function changed(read: (id: string) => Promise<unknown>): Promise<readonly string[]> {
  const ids: string[] = [];
  for (const [id, document] of Object.entries(DOCUMENTS)) {
    if (!isDeepStrictEqual(await read(id), document)) ids.push(id);
  }
  return ids;
}

const overHttp = (url: string) => async (id: string) =>
  (await httpRequest(`${url}/nodes/${id}?consistency=ONE`)).body.properties?.document;

it("documents round-trip over HTTP, through a backup and through the library", async () => {
  const node = await startNornicd({ dataDir: path.join(folder, "node") });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  await writeAll(node.url);
  expect(await changed(overHttp(node.url))).toEqual([]);
  const [copy, restored] = [path.join(folder, "copy"), path.join(folder, "restored")];
  const ctl = (...args: string[]) => runNornicctl(args);
  expect(await ctl("--endpoint", node.url, "snapshot", "save", copy)).toMatchObject({ code: 0 });
  await node.kill("SIGTERM");
  expect(await ctl("snapshot", "restore", copy, "--data-dir", restored)).toMatchObject({ code: 0 });

  const graph = await openGraph({ dataDir: restored });
  const read = async (id: string) => (await graph.get(id))?.properties.document;
  expect(await changed(read)).toEqual([]);
  for (const [id, document] of Object.entries(DOCUMENTS)) {
    const { results } = await graph.put(id, { properties: { document } });
    expect([id, results[0]?.outcome]).toEqual([id, "unchanged"]);
  }
  await graph.close();
});

it("documents replicate unchanged to another region", async () => {
  const regions = await RegionsCluster.make(folder, { nodes: { eu: 1, us: 1 } });
  try {
    await regions.startAll();
    await writeAll(regions.node("eu1").url);
    const there = overHttp(regions.node("us1").url);
    await untilSucceeds(
      "the last one has come",
      async () => (await there("measured")) !== undefined,
    );
    expect(await changed(there)).toEqual([]);
  } finally {
    await regions.close();
  }
});
