import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { BOLT, checkSum, driverAt, driverOf, Writers } from "./support/application.ts";
import { CLIENTS, contend } from "./support/contended-work.ts";
import { ChaosPair } from "./support/ha-pair.ts";
import { ChaosCluster } from "./support/raft-cluster.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 100);
const WRITERS = Number(process.env.CHAOS_CLIENTS ?? 32);

/**
 * A driver retries with backoff for 30 s. Kills are spaced so that they cannot hit every attempt.
 */
const BETWEEN_KILLS_MS = 15_000;
/** Transactions between a leader's election and its kill. */
const BETWEEN = 200;

const openThree = () => ChaosCluster.start({ nodes: 3, environment: BOLT });
/**
 * In this sync mode a primary without a standby accepts no writes, so clients wait until the other
 * node is back.
 */
const openPair = () =>
  ChaosPair.open({ arbiter: "witness", syncMode: "semi_sync", environment: BOLT });

it.each([true, false])(
  `${ROUNDS} x kill -9 of a raft leader under managed transactions (named: %s): none fails`,
  async (named) => {
    await using cluster = await openThree();
    await killLeaders(cluster, ROUNDS, { named, waitsForRestart: false });
  },
);

it(`${Math.ceil(ROUNDS * 0.3)} x kill -9 of a pair's primary under managed transactions: none fails`, async () => {
  await using pair = await openPair();
  await killLeaders(pair, Math.ceil(ROUNDS * 0.3), { named: true, waitsForRestart: true });
});

it.each([
  ["a cluster", openThree],
  ["a pair", openPair],
])(
  "jobs are claimed once, no increment is lost and MERGE creates no duplicate while the leader of %s is killed",
  async (_, open) => {
    await using cluster = await open();
    const driver = driverOf(cluster);
    const amounts = { jobs: 10 * ROUNDS, additions: ROUNDS, keys: 10 * ROUNDS };
    let isDone = false;
    const progress = { completed: 0 };
    const work = contend(driver, amounts, progress).finally(() => {
      isDone = true;
    });
    let kills = 0;
    for (; !isDone; kills += 1) {
      await Promise.race([sleep(BETWEEN_KILLS_MS), work]);
      const enough = progress.completed + BETWEEN;
      while (!isDone && progress.completed < enough) await sleep(100);
      const leader = await cluster.leader();
      await leader.kill("SIGKILL");
      await leader.start();
    }
    const { taken, ...counts } = await work;
    console.log(`${kills} kills: ${JSON.stringify(counts)}`);
    expect(new Set(taken).size).toBe(taken.length);
    expect(counts).toEqual({
      sum: CLIENTS * amounts.additions,
      done: amounts.jobs,
      keys: amounts.keys,
      different: amounts.keys,
    });
    await driver.close();
  },
);

it(`${100 * ROUNDS} x a read at a write's bookmark sees that write on every follower`, async () => {
  await using cluster = await openThree();
  const leader = await cluster.leader();
  const followers = cluster.followers(leader).map(driverAt);
  const writer = driverAt(leader).session();
  for (let number = 1; number <= 100 * ROUNDS; number += 1) {
    await writer.run("MERGE (c:Counter) SET c.number = $number", { number });
    const reads = followers.map(async (driver) => {
      const session = driver.session({ bookmarks: writer.lastBookmarks() });
      const { records } = await session.run("MATCH (c:Counter) RETURN c.number AS number");
      await session.close();
      return records[0]?.get("number");
    });
    expect(await Promise.all(reads)).toEqual([number, number]);
  }
});

async function killLeaders(
  cluster: ChaosCluster,
  rounds: number,
  { named, waitsForRestart }: { readonly named: boolean; readonly waitsForRestart: boolean },
): Promise<void> {
  const driver = driverOf(cluster);
  const writers = new Writers({ driver, writers: WRITERS, named });
  await writers.start();
  for (let round = 1; round <= rounds && writers.problems.length === 0; round += 1) {
    await writers.more(BETWEEN);
    const leader = await cluster.leader();
    await leader.kill("SIGKILL");
    if (!waitsForRestart) await writers.more(BETWEEN);
    await leader.start();
  }
  await writers.stop();
  const { committed, longestPauseMs, repeated, problems } = writers;
  console.log(
    `${rounds} kills: ${committed} transactions, longest pause ${Math.round(longestPauseMs)} ms, ${repeated} applied twice`,
  );
  expect(problems).toEqual([]);
  expect(await checkSum(driver)).toEqual([]);
  if (named) expect(repeated).toBe(0);
  await driver.close();
}
