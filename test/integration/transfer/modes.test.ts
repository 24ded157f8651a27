import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { getJson, httpRequest } from "../../harness/http-request.ts";
import { NORNICD, spawnNode } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

const PEOPLE = 1_500;
const lines = (line: (at: number) => string) =>
  Array.from({ length: PEOPLE }, (_, at) => `${line(at)}\n`).join("");

const CASES: readonly { topology: Topology; ids: string[] }[] = [
  { topology: { mode: "ha_standby", members: ["a", "b"], witness: "w" }, ids: ["w", "a", "b"] },
  { topology: { mode: "multi_region", regions: { eu: ["a"], us: ["b"] } }, ids: ["a", "b"] },
];

it.each(CASES)("an import in $topology.mode reaches the other node", async ({ topology, ids }) => {
  const directory = mkdtempSync(path.join(tmpdir(), "import-modes-"));
  const cluster = new LocalCluster({
    topology,
    addresses: await loopbackAddresses(ids),
    directory,
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(() => cluster.destroy());
  await Promise.all(ids.map((id) => cluster.launch(id)));
  const leader = await until("there is a leader", () => cluster.findLeader(["a", "b"]), 1_200);
  const file = (name: string, text = "") => {
    writeFileSync(path.join(directory, name), text);
    return path.join(directory, name);
  };
  const nornicctl = async (id: string, ...args: string[]) => {
    const result = await run(["--endpoint", cluster.node(id).url, ...args]);
    expect(result, result.err).toMatchObject({ exit: 0 });
  };

  // The standby, or the second region.
  const entry = leader === "a" ? "b" : "a";
  const people = file("people.csv", `id,name\n${lines((at) => `${at},name ${at}`)}`);
  const knows = file("knows.csv", `from,to\n${lines((at) => `${at},${(at * 7) % PEOPLE}`)}`);
  await nornicctl(entry, "import", `--relationships=KNOWS=${knows}`, "--create-endpoints=Person");
  await nornicctl(entry, "import", `--nodes=Person=${people}`, "--key=id");
  await nornicctl(entry, "import", file("script.cypher", "CREATE (:Scripted);\n"));

  const exported: string[] = [];
  for (const id of ["a", "b"]) {
    const { url } = cluster.node(id);
    const isComplete = async () => {
      const { nodes, edges } = JSON.parse((await httpRequest(`${url}/counts`)).text);
      const markers = (await getJson(`${url}/nodes?label=Scripted`)).items;
      return nodes === PEOPLE + 1 && edges === PEOPLE && markers.length === 1;
    };
    await until(`${id} has the import`, isComplete, 1_200);
    const target = path.join(directory, `${id}.csv`);
    const query = "MATCH (x:Person)-[:KNOWS]->(y) RETURN x.name AS p, y.name AS f ORDER BY x.id";
    await nornicctl(id, "export", target, "--query", query);
    await nornicctl(id, "export", file("all.jsonl"));
    await nornicctl(id, "import", path.join(directory, "all.jsonl"), "--only=tables");
    exported.push(readFileSync(target, "utf8").replaceAll("\r", ""));
  }
  const expected = `p,f\n${lines((at) => `name ${at},name ${(at * 7) % PEOPLE}`)}`;
  expect(exported).toEqual([expected, expected]);
});
