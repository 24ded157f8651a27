import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { MODES } from "../../pkg/replication/index.ts";
import { runProcessRounds } from "../harness/backup-rounds.ts";
import { runFaultyRestores } from "../harness/faulty-restores.ts";
import { SeaweedProcess } from "../harness/peers/seaweed-process.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 5);

describe("continuous backup to a bucket while leaders are killed", requires("seaweedfs"), () => {
  let server: SeaweedProcess;
  beforeAll(async () => {
    server = await SeaweedProcess.start();
  });
  afterAll(() => server?.close());

  it("BK-6 BK-13 a continued backup of the previous release restores exactly under faults, or not at all", {
    ...requires("history"),
    timeout: 3_600_000,
  }, async () => {
    const programs = [await buildReleased(), undefined, undefined];
    const counts = await runFaultyRestores({ server, programs, restores: 8 * ROUNDS });
    process.stdout.write(`${JSON.stringify(counts)}\n`);
    expect(counts.failed).toBeGreaterThan(0);
  });

  it.each(MODES.flatMap((mode) => [1, 2].map((seed) => [mode, seed] as const)))(
    "BK-7 %s, seed %i: each restore to a random position equals the model",
    (mode, seed) => runProcessRounds({ mode, seed, rounds: ROUNDS, server }),
    120_000 * (ROUNDS + 1),
  );
});
