import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { openSqliteStorage } from "../../pkg/storage/index.ts";
import { readGraph } from "../support/backup/model.ts";
import { seededRandom } from "../support/index.ts";
import { run } from "../support/nornicctl.ts";
import { untilArchived } from "./backup-rounds.ts";
import { directoryHashes } from "./directory-hashes.ts";
import { HttpFaultProxy } from "./faults/http-fault-proxy.ts";
import { httpRequest } from "./http-request.ts";
import { startNornicd } from "./nornicd.ts";
import { BUCKET, type SeaweedProcess } from "./peers/seaweed-process.ts";

const FAULTS = ["throttle", "error with 200", "truncate", "shorten", "reset"] as const;

interface Options {
  readonly server: SeaweedProcess;
  /** The releases that write a timeline each, in order; undefined is this one. */
  readonly programs: readonly (string | undefined)[];
  readonly restores: number;
}

/** Restores through a faulty proxy. Each restore is exact, or fails and leaves its target as it was. */
export async function runFaultyRestores({ server, programs, restores }: Options) {
  const folder = mkdtempSync(path.join(tmpdir(), "backup-faults-"));
  const proxy = await HttpFaultProxy.start(server.port);
  onTestFinished(() => {
    proxy.close();
    rmSync(folder, { recursive: true });
  });
  const random = seededRandom("faulty restores");
  const counts = { exact: 0, failed: 0, faults: 0 };
  const inject = (percent: number) => {
    proxy.faultOf = () => {
      if (!random.chance(percent, 100)) return undefined;
      counts.faults += 1;
      return random.pick(FAULTS);
    };
  };
  const environment = {
    ...server.environment(proxy.port),
    NORNICDB_BACKUP_URL: `s3://${BUCKET}/${path.basename(folder)}`,
    NORNICDB_BACKUP_INTERVAL: "20ms",
  };
  const dataDir = path.join(folder, "node");
  const expected: string[] = [];
  for (const program of programs) {
    inject(program === undefined ? 15 : 0);
    const node = await startNornicd({ dataDir, environment, program });
    try {
      for (let write = 0; write < 5; write += 1) {
        const id = `n${expected.length}`;
        const properties = { value: randomBytes(500).toString("hex") };
        await httpRequest(`${node.url}/nodes/${id}`, "PUT", { properties });
        expected.push(`${id} ${JSON.stringify(properties)}`);
        await untilArchived(node);
      }
    } finally {
      await node.kill("SIGTERM");
    }
  }
  for (let round = 0; round < restores; round += 1) {
    const isPatient = round % 2 === 0;
    inject(isPatient ? 25 : 55);
    const before = directoryHashes(dataDir);
    const retries = { NORNICDB_BACKUP_S3_RETRY_TIMEOUT: isPatient ? "5m" : "1ms" };
    const args = ["restore", "--data-dir", dataDir, "--force"];
    const { exit, err } = await run(args, { ...environment, ...retries });
    counts[exit === 0 ? "exact" : "failed"] += 1;
    if (exit === 0) {
      const storage = await openSqliteStorage({ path: `${dataDir}/graph.db`, threads: "single" });
      expect(await readGraph(storage).finally(() => storage.close())).toEqual(expected.sort());
    } else {
      expect([isPatient, err]).toEqual([false, expect.stringContaining("BACKUP_UNAVAILABLE")]);
      expect(directoryHashes(dataDir)).toEqual(before);
    }
  }
  return counts;
}
