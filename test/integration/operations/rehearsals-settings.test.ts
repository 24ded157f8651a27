/** Breaks one member's file or setting, reads the verdict, and then really restarts, fails over and restores. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { doctorOf } from "../../harness/verdicts.ts";
import { repetition } from "../../support/lane-sampling.ts";
import {
  addFiles,
  doctor,
  expectSurvival,
  loseLeader,
  prepare,
  problemsOf,
} from "./rehearsed-events.ts";

const TOKEN = "token-of-the-operator";
const FILES = {
  NORNICDB_CONFIG: "scrub_interval: 1h",
  NORNICDB_CLUSTER_SECRET_FILE: "the secret of this cluster",
  NORNICDB_CLUSTER_PREVIOUS_SECRET_FILE: "the former secret of this cluster",
  NORNICDB_AUTH_TOKENS_FILE: `admin ops ${TOKEN}`,
  NORNICDB_BACKUP_ENCRYPTION_KEY_FILE: "k".repeat(32),
};

/** A text of null removes the file. */
const FILE_DEFECTS = [
  ["NORNICDB_CONFIG", "cluster: {raft: {cluster_id: other}}", /settings_changed.*cluster_id/],
  ["NORNICDB_CONFIG", "scrub_interval: soon", /settings_changed.*invalid/],
  ["NORNICDB_CONFIG", null, /settings_changed.*missing/],
  ["NORNICDB_CLUSTER_SECRET_FILE", "short", /secret_not_loaded.*secret_file/],
  ["NORNICDB_CLUSTER_SECRET_FILE", null, /secret_not_loaded.*missing/],
  ["NORNICDB_CLUSTER_PREVIOUS_SECRET_FILE", "short", /secret_not_loaded.*previous_secret_file/],
  ["NORNICDB_AUTH_TOKENS_FILE", "invalid", /secret_not_loaded.*auth_tokens_file/],
  ["NORNICDB_BACKUP_ENCRYPTION_KEY_FILE", null, /secret_not_loaded.*encryption_key_file/],
] as const;

for (const [at, [name, text, verdict]] of FILE_DEFECTS.entries())
  it(
    `${name} with ${text ?? "no file"} is reported before the restart fails`,
    repetition(at > 0),
    async () => {
      const cluster = await prepare("raft", { NORNICDB_TOKEN: TOKEN });
      addFiles(cluster, FILES);
      await cluster.start();
      const { leader, follower } = cluster;
      const file = follower.env[name];
      const valid = readFileSync(file);
      if (text === null) rmSync(file);
      else writeFileSync(file, text);
      await expect.poll(() => problemsOf(follower)).toMatch(verdict);
      expect(await doctor(leader)).toMatch(verdict);
      expect(await follower.httpStatus("/readyz")).toBe(200);
      await follower.stop();
      await expect(follower.start()).rejects.toThrow();
      writeFileSync(file, valid);
      await expectSurvival(cluster);
    },
  );

it("another secret on one member is reported before the failover fails", repetition(), async () => {
  const cluster = await prepare("raft");
  const valid = FILES.NORNICDB_CLUSTER_SECRET_FILE;
  addFiles(cluster, { NORNICDB_CLUSTER_SECRET_FILE: valid });
  await cluster.start();
  const { leader, follower } = cluster;
  writeFileSync(follower.env.NORNICDB_CLUSTER_SECRET_FILE, "the secret of another cluster");
  await expect.poll(() => problemsOf(leader)).toMatch(/member_refused.*secret/);
  await loseLeader(cluster);
  await expect(follower.read({ level: "LEADER" })).rejects.toThrow();
  expect(cluster.leaders).toEqual([]);
  writeFileSync(follower.env.NORNICDB_CLUSTER_SECRET_FILE, valid);
  await expectSurvival(cluster);
});

it("doctor examines members that have no admin listener", async () => {
  const cluster = await prepare("raft");
  addFiles(cluster, { NORNICDB_CLUSTER_SECRET_FILE: FILES.NORNICDB_CLUSTER_SECRET_FILE });
  for (const { env } of cluster.members) delete env.NORNICDB_ADMIN_ADDR;
  await cluster.start();
  const { leader, follower } = cluster;
  for (const report of await Promise.all(cluster.members.map(({ env }) => doctorOf(env))))
    expect(report).toMatch(/^exit 0\n.*no recovery is needed/s);
  writeFileSync(follower.env.NORNICDB_CLUSTER_SECRET_FILE, "short");
  await expect.poll(() => problemsOf(follower)).toContain("secret_not_loaded");
  expect(await doctorOf(leader.env)).toMatch(/^exit 2\n.*\nfail +secret_not_loaded/s);
  expect(leader.files().join()).not.toContain("health-");
});

it("a standby reports each setting that its promotion would change", async () => {
  const cluster = await prepare("ha_standby");
  await cluster.start();
  const { follower } = cluster;
  const settings = {
    "backup.retention": "1h",
    "backup.retain_snapshots": "1",
    "backup.append_only": "true",
    "backup.restore_if_empty": "true",
    "cluster.ha.sync_mode": "async",
  };
  for (const [name, value] of Object.entries(settings)) {
    await follower.stop();
    await follower.start({ [`NORNICDB_${name.replaceAll(".", "_").toUpperCase()}`]: value });
    await expect.poll(() => problemsOf(follower)).toContain(`settings_differ: ${name} is`);
  }
  await follower.stop();
  await expectSurvival(cluster);
});

for (const fault of ["a stopped witness", "a standby without auto_failover"])
  it(`${fault} is reported before the failover fails`, repetition(), async () => {
    const cluster = await prepare("ha_standby");
    const isWitness = fault.includes("witness");
    await cluster.members[1].start({ NORNICDB_CLUSTER_HA_AUTO_FAILOVER: `${isWitness}` });
    await cluster.start();
    const { follower } = cluster;
    if (isWitness) await cluster.stopWitness();
    await expect
      .poll(() => problemsOf(follower))
      .toContain(isWitness ? "arbiter_unreachable" : "fault_tolerance_limited");
    await loseLeader(cluster);
    await expect(follower.read({ level: "LEADER" })).rejects.toThrow();
    expect(cluster.leaders).toEqual([]);
    await follower.stop();
    await expectSurvival(cluster);
  });
