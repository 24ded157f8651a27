/** Breaks one member's access to the backup, reads the verdict, and then really fails over and restores. */

import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Mode } from "../../../pkg/api/index.ts";
import type { Cluster } from "../../guarantees/harness/cluster.ts";
import { BUCKET, KEYS, READER_KEY, SeaweedProcess } from "../../harness/peers/seaweed-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repetition } from "../../support/lane-sampling.ts";
import {
  addFiles,
  expectSurvival,
  loseLeader,
  prepare,
  problemsOf,
  restore,
  untilUploaded,
} from "./rehearsed-events.ts";

const ID_FILE = "NORNICDB_BACKUP_S3_ACCESS_KEY_ID_FILE";
const SECRET_FILE = "NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY_FILE";
const newUrl = () => `s3://${BUCKET}/${randomUUID()}`;

describe("BK-30 a backup in a bucket", requires("seaweedfs"), () => {
  let server: SeaweedProcess;
  beforeAll(async () => {
    server = await SeaweedProcess.start();
  });
  afterAll(() => server?.close());

  async function deploy(mode: Mode): Promise<Cluster> {
    const cluster = await prepare(mode, {
      NORNICDB_BACKUP_URL: newUrl(),
      NORNICDB_BACKUP_S3_ENDPOINT: server.access().endpoint,
      NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32),
    });
    addFiles(cluster, { [ID_FILE]: KEYS[0].accessKeyId, [SECRET_FILE]: KEYS[0].secretAccessKey });
    await cluster.start();
    await cluster.put(cluster.leader);
    await untilUploaded(cluster.leader);
    return cluster;
  }

  const DEFECTS = {
    "credentials that only read": [
      () => ({
        [ID_FILE]: undefined,
        [SECRET_FILE]: undefined,
        NORNICDB_BACKUP_S3_ACCESS_KEY_ID: READER_KEY.accessKeyId,
        NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY: READER_KEY.secretAccessKey,
      }),
      /backup_at_risk.*could not write.*403/,
    ],
    "no URL": [
      () => ({
        [ID_FILE]: undefined,
        [SECRET_FILE]: undefined,
        NORNICDB_BACKUP_URL: undefined,
        NORNICDB_BACKUP_INTERVAL: undefined,
        NORNICDB_BACKUP_S3_ENDPOINT: undefined,
        NORNICDB_BACKUP_ENCRYPTION_KEY: undefined,
      }),
      /settings_differ: backup.url/,
    ],
    "an empty location": [
      () => ({ NORNICDB_BACKUP_URL: newUrl() }),
      /backup_at_risk.*is empty here/,
    ],
    "the location of another database": [
      async () => ({
        NORNICDB_BACKUP_URL: (await deploy("standalone")).leader.env.NORNICDB_BACKUP_URL,
      }),
      /backup_at_risk.*another database/,
    ],
    "another encryption key": [
      () => ({ NORNICDB_BACKUP_ENCRYPTION_KEY: "n".repeat(32) }),
      /backup_at_risk.*key/,
    ],
  } as const;

  for (const [at, [title, [settings, verdict]]] of Object.entries(DEFECTS).entries())
    it(
      `a standby with ${title} is reported before a restore loses writes`,
      repetition(at > 0),
      async () => {
        const cluster = await deploy("ha_standby");
        const { leader, follower } = cluster;
        await follower.stop();
        await follower.start(await settings());
        await cluster.converge();
        await expect
          .poll(() => problemsOf(follower), { interval: 500, timeout: 120_000 })
          .toMatch(verdict);
        await loseLeader(cluster);
        await cluster.put(follower, undefined, undefined, { timeoutMs: 60_000 });
        await follower.stop();
        expect(await restore(cluster, leader)).not.toEqual(cluster.model);
        // The history with the other key stays a warning until it expires.
        if (!title.endsWith("key")) await expectSurvival(cluster);
      },
    );

  it("a wrong key in the files is reported while the previous one still uploads", async () => {
    const cluster = await deploy("standalone");
    const { leader } = cluster;
    const install = (secret: string) => writeFileSync(leader.env[SECRET_FILE], secret);
    install("mistyped");
    await expect.poll(() => problemsOf(leader)).toMatch(/backup_at_risk.*after a restart.*403/);
    await cluster.put(leader);
    await untilUploaded(leader);
    await leader.stop();
    await leader.start();
    await expect.poll(() => problemsOf(leader)).toContain("backup_failing");
    install(KEYS[0].secretAccessKey);
    await cluster.put(leader);
    await untilUploaded(leader);
    expect([await problemsOf(leader), await restore(cluster, leader)]).toEqual(["", cluster.model]);
  });
});
