import Database from "better-sqlite3";
import { expect, it } from "vitest";
import type { MultiRegionReplicator } from "../../../pkg/replication/client/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import { repeated, runsOf } from "../../support/lane-sampling.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const SCHEMA = `CREATE TABLE calls (n INTEGER PRIMARY KEY, id TEXT);
  CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER);
  INSERT INTO accounts VALUES (0, 1000), (1, 1000), (2, 1000)`;
const SWITCHOVERS = repeated(4, 20);
const ONE_WAY_MS = 50;
const PAUSE_MS_MAX = 2_000;
const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);

interface Call {
  readonly id: string;
  readonly caller: string;
  readonly script: string;
  readonly startMs: number;
  endMs?: number;
  rows?: unknown;
  error?: string;
}

const regionOf = ({ name }: SqliteMember): string => name.slice(0, 2);

/** Moves a third of a balance, so that the result depends on the order of all earlier calls. */
const transfer = (id: string, from: number): string =>
  `INSERT INTO calls (id) VALUES ('${id}');
  UPDATE accounts SET balance = balance + (SELECT balance / 3 FROM accounts WHERE id = ${from}) WHERE id = ${(from + 1) % 3};
  UPDATE accounts SET balance = balance - balance / 3 WHERE id = ${from};
  SELECT group_concat(balance, ' ') || ' after ' || (SELECT count(*) FROM calls) FROM accounts`;

async function start(seed: number): Promise<SqliteCluster> {
  const settings = { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" };
  const cluster = await SqliteCluster.start("multi_region", SCHEMA, { seed, settings });
  const link = { delayMsMin: ONE_WAY_MS - 5, delayMsMax: ONE_WAY_MS + 5 };
  for (const from of cluster.members) {
    for (const to of cluster.members.filter((one) => regionOf(one) !== regionOf(from)))
      cluster.world.network.setLink(from.name, to.name, link);
  }
  await cluster.time.advance(2_000);
  return cluster;
}

/** Switches over repeatedly while every node writes, without waiting for its earlier calls. */
async function switchUnderLoad(cluster: SqliteCluster): Promise<readonly Call[]> {
  const { time, members } = cluster;
  const random = cluster.world.random.fork("load");
  const timers = time.clock();
  const journal: Call[] = [];
  let isWriting = true;
  const write = async ({ name: caller }: SqliteMember, at: number): Promise<void> => {
    while (isWriting) {
      const id = `${caller}-${journal.length}`;
      const script = transfer(id, random.between(0, 2));
      const call: Call = { id, caller, script, startMs: time.monotonicMs() };
      journal.push(call);
      members[at].execute(script).then(
        ({ result }) => Object.assign(call, { endMs: time.monotonicMs(), rows: result.at(-1) }),
        (error) => Object.assign(call, { error: String(error) }),
      );
      await delay(timers, random.between(0, 300));
    }
  };
  members.forEach(write);
  for (let round = 0; round < SWITCHOVERS; round += 1) {
    const [was, promoted] = round % 2 === 0 ? ["eu", "us"] : ["us", "eu"];
    const { replicator } = members.filter((one) => regionOf(one) === promoted)[
      random.between(0, 2)
    ];
    const result = await cluster.run((replicator as MultiRegionReplicator).promoteRegion());
    expect(result).toMatchObject({ promoted, was, missing: [] });
    expect(replicator.leaderId()).toMatch(promoted);
    await time.advance(random.between(0, 600));
  }
  isWriting = false;
  await time.advance(PAUSE_MS_MAX);
  return journal;
}

it.each(Array.from({ length: runsOf(24) }, (_, at) => FIRST_SEED + at))(
  "RA-61 switchovers under writes from both regions fail, lose, repeat and reorder no call (seed %i)",
  async (seed) => {
    const cluster = await start(seed);
    const journal = await switchUnderLoad(cluster);
    expect(journal.filter(({ endMs }) => endMs === undefined)).toEqual([]);
    const longestMs = Math.max(...journal.map(({ startMs, endMs }) => Number(endMs) - startMs));
    expect(longestMs).toBeLessThan(PAUSE_MS_MAX);

    const ids = (await cluster.rows("SELECT id FROM calls ORDER BY n")).flat() as string[];
    for (const { name } of cluster.members) {
      const issued = journal.filter(({ caller }) => caller === name).map(({ id }) => id);
      expect(ids.filter((id) => id.startsWith(name))).toEqual(issued);
    }
    const oracle = new Database(":memory:").exec(SCHEMA).defaultSafeIntegers();
    let latestStartMs = 0;
    for (const id of ids) {
      const { script, rows, startMs, endMs } = journal[Number(id.split("-")[1])];
      expect(endMs, `${id} follows a call that began later`).toBeGreaterThanOrEqual(latestStartMs);
      latestStartMs = Math.max(latestStartMs, startMs);
      const query = oracle.exec(script).prepare(script.slice(script.lastIndexOf(";") + 1));
      expect(JSON.stringify(rows)).toContain(`"${query.pluck().get()}"`);
    }
    const all = "SELECT * FROM calls UNION ALL SELECT * FROM accounts";
    for (const member of cluster.members) {
      const { rows } = await cluster.run(member.connect().execute(all));
      expect(rows, member.name).toEqual(oracle.prepare(all).raw().all());
    }
    oracle.close();
  },
);

it("RA-61 a switchover that reaches the former leader is sent on to its successor", async () => {
  const cluster = await start(FIRST_SEED);
  const { members, world } = cluster;
  const promote = ({ replicator }: SqliteMember) =>
    cluster.run((replicator as MultiRegionReplicator).promoteRegion());
  const former = members[0].replicator.leaderId();
  const late = members.find((one) => regionOf(one) === "eu" && one.name !== former);
  const others = members.filter((one) => regionOf(one) === "us");
  for (const { name } of others)
    world.network.setLink(name, late.name, { delayMsMin: 400, delayMsMax: 400 });
  await promote(others[0]);
  await cluster.time.advance(2 * ONE_WAY_MS);
  expect(late.replicator.leaderId()).toBe(former);
  expect(await promote(late)).toMatchObject({ promoted: "eu", was: "us", missing: [] });
});
