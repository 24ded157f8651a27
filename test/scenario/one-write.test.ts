import { readFileSync } from "node:fs";
import { type Profiler, Session } from "node:inspector/promises";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { modeEnvironment } from "../../cmd/testing/launcher/index.js";
import { httpRequest } from "../harness/http-request.js";
import { until } from "../harness/until.js";
import { ScenarioContext } from "./context.js";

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
function documentedPath(): readonly string[] {
  const page = readFileSync(chapter, "utf8");
  const [, part = ""] = page.split("### In a cluster, by function\n");
  const [table = ""] = part.split("\n## ");
  return [...table.matchAll(/^\| `(\S+)` \| `(\S+)` \|/gm)].map(
    ([, file, name]) => `${file} ${name}`,
  );
}

/** Call counts, keyed by `file function`. */
function countCalls(scripts: readonly Profiler.ScriptCoverage[]): ReadonlyMap<string, number> {
  const calls = new Map<string, number>();
  const root = fileURLToPath(new URL("../../", import.meta.url));
  for (const { url, functions } of scripts) {
    const loaded = url.replace("file://", "").replace(root, "");
    const file = loaded.replace(/^dist\/modules\/(.*)\.js$/, "$1.ts");
    for (const { functionName, ranges } of functions) {
      const key = `${file} ${functionName}`;
      calls.set(key, (calls.get(key) ?? 0) + (ranges[0]?.count ?? 0));
    }
  }
  return calls;
}

it("a write calls every function of the chapter's write path, and that path is short", async () => {
  const writePath = documentedPath();
  expect(writePath.length).toBeGreaterThan(0);
  expect(writePath.length).toBeLessThanOrEqual(CALLS_MAX);
  const leader = await until("a leader is elected", async () => {
    for (const { url } of context.members()) {
      if ((await httpRequest(`${url}/health`)).body.replication.is_leader) return url;
    }
    return undefined;
  });
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
    for (let n = 0; n < WRITES; n += 1) {
      const response = await httpRequest(`${leader}/nodes/n${n}`, "PUT", {});
      expect(response.body.receipt, response.text).toMatchObject({ durability: "quorum" });
    }
    const { result } = await session.post("Profiler.takePreciseCoverage");
    const calls = countCalls(result);
    expect(writePath.filter((step) => (calls.get(step) ?? 0) < WRITES)).toEqual([]);
  } finally {
    session.disconnect();
  }
});
