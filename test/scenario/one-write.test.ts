import { readFileSync } from "node:fs";
import { type Profiler, Session } from "node:inspector/promises";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { modeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { openStateMachine } from "../../pkg/api/index.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { httpRequest } from "../harness/http-request.ts";
import { until } from "../harness/until.ts";
import { set, store } from "../support/release-cluster.ts";
import { ScenarioContext } from "./context.ts";

/** Sequential writes, so that no two share a batch. */
const WRITES = 40;
const CALLS_MAX = 25;
const MEMBERS = ["n1", "n2", "n3"];
const chapter = new URL("../../docs/architecture/life-of-a-query.md", import.meta.url);

const context = new ScenarioContext();
beforeAll(async () => {
  const members = await Promise.all(MEMBERS.map((id) => context.ensureMember(id)));
  const address = (id: string) => context.member(id).address;
  for (const member of members) {
    member.configure(modeEnvironment({ mode: "raft", voters: MEMBERS }, member.id, address));
  }
  await Promise.all(members.map((member) => member.start()));
});
afterAll(() => context.close());

/** The write path in the chapter's table, as `file function` strings. */
function documentedPath(heading: string): readonly string[] {
  const page = readFileSync(chapter, "utf8");
  const [, part = ""] = page.split(`### ${heading}, by function\n`);
  const [table = ""] = part.split("\n##");
  return [...table.matchAll(/^\| `(\S+)` \| `(\S+)` \|/gm)].map(
    ([, file, name]) => `${file} ${name}`,
  );
}

/** Call counts, keyed by `file function`. */
function countCalls(scripts: readonly Profiler.ScriptCoverage[]): ReadonlyMap<string, number> {
  const calls = new Map<string, number>();
  const root = fileURLToPath(new URL("../../", import.meta.url));
  for (const { url, functions } of scripts) {
    const file = url.replace("file://", "").replace(root, "");
    for (const { functionName, ranges } of functions) {
      const key = `${file} ${functionName}`;
      calls.set(key, (calls.get(key) ?? 0) + (ranges[0]?.count ?? 0));
    }
  }
  return calls;
}

async function expectPath(heading: string, write: (n: number) => Promise<unknown>): Promise<void> {
  const writePath = documentedPath(heading);
  expect(writePath.length).toBeGreaterThan(0);
  expect(writePath.length).toBeLessThanOrEqual(CALLS_MAX);
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
    for (let n = 0; n < WRITES; n += 1) await write(n);
    const { result } = await session.post("Profiler.takePreciseCoverage");
    const calls = countCalls(result);
    expect(writePath.filter((step) => (calls.get(step) ?? 0) < WRITES)).toEqual([]);
  } finally {
    session.disconnect();
  }
}

it("a write calls every function of the chapter's write path, and that path is short", async () => {
  const leader = await until("a leader is elected", async () => {
    for (const { url } of context.members()) {
      if ((await httpRequest(`${url}/health`)).body.replication.is_leader) return url;
    }
    return undefined;
  });
  await expectPath("In a cluster", async (n) => {
    const response = await httpRequest(`${leader}/nodes/n${n}`, "PUT", {});
    expect(response.body.receipt, response.text).toMatchObject({ durability: "quorum" });
  });
});

it("a library write calls every function of its documented path", async () => {
  const environments = await clusterEnvironments("raft", { NORNICDB_CLUSTER_THREADS: "single" });
  const nodes = await Promise.all(environments.map((env) => openStateMachine(store, { env })));
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))));
  const leader = await until("a leader is elected", async () =>
    nodes.find(({ replicator }) => replicator.isLeader()),
  );
  await expectPath("In an application", (n) => leader.apply(set(`k${n}`)));
});
