import { afterAll, beforeAll, describe, it } from "vitest";
import { MODES } from "../../pkg/replication/index.js";
import { runProcessRounds } from "../harness/backup-rounds.js";
import { SeaweedProcess } from "../harness/peers/seaweed-process.js";
import { requires } from "../harness/prerequisites.js";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 5);

describe("continuous backup to a bucket while leaders are killed", requires("seaweedfs"), () => {
  let server: SeaweedProcess;
  beforeAll(async () => {
    server = await SeaweedProcess.start();
  });
  afterAll(() => server?.close());

  it.each(MODES.flatMap((mode) => [1, 2].map((seed) => [mode, seed] as const)))(
    "BK-7 %s, seed %i: each restore to a random position equals the model",
    (mode, seed) => runProcessRounds({ mode, seed, rounds: ROUNDS, server }),
    120_000 * (ROUNDS + 1),
  );
});
