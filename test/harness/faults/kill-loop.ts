import { setTimeout as sleep } from "node:timers/promises";
import { startNornicd } from "../nornicd.ts";
import { checkPairs, PairWriters, verifyDigest } from "../workloads/pair-writers.ts";

export interface KillLoopReport {
  readonly kills: number;
  readonly acknowledged: number;
  readonly unknown: number;
  /** Writes without a response that turned out to be fully applied. */
  readonly unknownApplied: number;
  readonly lost: readonly number[];
  readonly half: number;
}

/**
 * Repeatedly starts the server, writes, kills it at a random moment and restarts it. Every
 * acknowledged write must be present, every other write fully applied or absent, and the stored
 * digest must match the rows. The writes of all rounds are checked again at the end.
 */
export async function killLoop(options: {
  readonly dataDir: string;
  readonly kills: number;
  readonly writers: number;
  readonly log?: (line: string) => void;
}): Promise<KillLoopReport> {
  const all: number[] = [];
  const lost: number[] = [];
  let [unknown, unknownWhole, half, next] = [0, 0, 0, 1];
  for (let kill = 1; kill <= options.kills; kill += 1) {
    const server = await startNornicd({ dataDir: options.dataDir });
    const writers = new PairWriters(next);
    const writing = writers.run(server.url, options.writers);
    // A new process can take longer for its first write than the delay below.
    while (writers.acknowledged.length + writers.unknown.length + writers.refused === 0)
      await sleep(5);
    await sleep(40 + Math.random() * 260);
    await server.kill("SIGKILL");
    await writing;
    next = writers.nextNumber;

    const again = await startNornicd({ dataDir: options.dataDir });
    const kept = await checkPairs(again.url, writers.acknowledged);
    const others = await checkPairs(again.url, writers.unknown);
    await verifyDigest(again.url);
    await again.kill("SIGKILL");
    all.push(...writers.acknowledged);
    lost.push(...kept.missing);
    unknown += writers.unknown.length;
    unknownWhole += others.whole;
    half += kept.half + others.half;
    if (kill % 10 === 0)
      options.log?.(`${kill} kills, ${all.length} acknowledged, ${lost.length} lost`);
  }
  const server = await startNornicd({ dataDir: options.dataDir });
  const final = await checkPairs(server.url, all);
  await verifyDigest(server.url);
  await server.kill("SIGTERM");
  lost.push(...final.missing);
  half += final.half;
  return {
    kills: options.kills,
    acknowledged: all.length,
    unknown,
    unknownApplied: unknownWhole,
    lost,
    half,
  };
}
