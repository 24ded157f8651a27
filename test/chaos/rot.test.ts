import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  commands,
  corruptFollower,
  corruptStandalone,
  makeStore,
  type Outcome,
} from "../harness/faults/corruption.ts";
import { httpRequest } from "../harness/http-request.ts";
import { RaftCluster } from "../harness/raft-cluster.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 60);
const FIRST = Number(process.env.CHAOS_SEED ?? 1);
const IDS = ["n1", "n2", "n3"];

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), "chaos-rot-"));
});
afterAll(() => rmSync(folder, { recursive: true }));

test("DG-1 DR-10 a standalone node with corrupt data returns correct data, reports the corruption, or refuses with the remedy", async () => {
  const outcomes: Record<Outcome, number> = { refused: 0, healthy: 0, known: 0 };
  const stores = [path.join(folder, "whole"), path.join(folder, "cut")] as const;
  await makeStore(stores[0], false);
  await makeStore(stores[1], true);
  for (let seed = FIRST; seed < FIRST + ROUNDS; seed += 1) {
    outcomes[await corruptStandalone(stores[seed % 3 === 0 ? 0 : 1], seed)] += 1;
  }
  process.stdout.write(`${JSON.stringify(outcomes)}\n`);
  expect(outcomes.healthy).toBeGreaterThan(0);
});

test("VF-14 VF-15 the cluster repairs a follower with corrupt data", async () => {
  process.env.NORNICDB_SCRUB_INTERVAL = "1s";
  process.env.NORNICDB_CLUSTER_VERIFY_INTERVAL = "1s";
  const cluster = await RaftCluster.make(folder, IDS);
  try {
    await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
    const { url } = cluster.node(await cluster.leader());
    for (const command of commands)
      await httpRequest(`${url}/commands`, "POST", { commands: [command] });
    for (let seed = FIRST; seed < FIRST + ROUNDS; seed += 1)
      await corruptFollower(cluster, IDS, seed);
  } finally {
    await cluster.close();
  }
});
