import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, it } from "vitest";
import { HaPair } from "../harness/ha-pair.ts";
import { httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

let folder: string;
let pair: HaPair | undefined;

beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "ha-mixed-failover-"));
});
afterEach(async () => {
  await pair?.close();
  rmSync(folder, { recursive: true });
});

it("HA-40 the previous release rejoins a primary that has skipped indexes, and takes its role back", {
  ...requires("history"),
  timeout: 180_000,
}, async ({ expect }) => {
  const program = await buildReleased();
  const environment = { ...PLACEMENT, NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
  const mixed = await HaPair.make(folder, { witness: true, environment });
  pair = mixed;
  const nornicctl = (at: string, ...args: string[]) =>
    runNornicctl(["--endpoint", mixed.node(at).url, "--json", ...args]);
  mixed.programs.set("a", program);
  await mixed.startBoth();
  await httpRequest(`${mixed.node("a").url}/nodes/before?durability=persisted`, "PUT", {});
  await mixed.kill("a");
  await mixed.leads("b");
  expect((await mixed.write("b", "after")).body.version).toBeGreaterThan(10_000);

  await mixed.start("a", "primary");
  await mixed.streams("a");
  expect(JSON.parse((await nornicctl("b", "verify")).out)).toMatchObject({ equal: true });
  expect((await nornicctl("b", "switchover")).err).toBe("");
  await mixed.leads("a");
  expect([await mixed.has("a", "before"), await mixed.has("a", "after")]).toEqual([true, true]);
});

it.for(["a", "b"])(
  "HA-50 a `sync` standby restarts under a write, with the previous release on %s",
  { ...requires("history"), timeout: 180_000 },
  async (old, { expect }) => {
    const environment = { ...PLACEMENT, NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" };
    const mixed = await HaPair.make(folder, { witness: true, environment });
    pair = mixed;
    mixed.programs.set(old, await buildReleased());
    await mixed.startBoth();
    await mixed.kill("b", "SIGTERM");
    const during = httpRequest(`${mixed.node("a").url}/nodes/during?timeout=60s`, "PUT", {});
    await mixed.start("b", "standby");
    expect((await during).status, (await during).text).toBe(201);
    expect(await mixed.has("a", "during")).toBe(true);
    // A standby of either release has its reads confirmed by a primary of the other.
    const read = `${mixed.node("b").url}/nodes/during${old === "b" ? "?consistency=LEADER" : ""}`;
    expect((await httpRequest(read)).status).toBe(200);
    expect((await httpRequest(`${mixed.node("b").url}/read-only`)).status).toBe(200);
  },
);
