/** What small or repeated changes of a file cost on the members' disks and in the backup. */
import { statSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { stopAll } from "../application/example.ts";
import { waitFor } from "../support/processes.ts";
import type { Figures } from "../support/report.ts";
import { activeOf, bytesIn, createMembers, type Member, type MemberOptions } from "./members.ts";

const MB = 1_000_000;
const DATABASE_MB = Number(process.env.BENCH_MB ?? 200);
const REPLACED_BYTES = 3 * MB;
/** The first transfer's checkpoints and uploads end within this time. */
const SETTLE_MS = 10_000;
const ARRIVAL_MS_MAX = 600_000;

const secondsOr = (full: number): number => Number(process.env.BENCH_SECONDS ?? full);

async function startAlone(home: string, options: MemberOptions): Promise<Member> {
  const members = await createMembers(home, 1, "uploads", options);
  for (const member of members) member.start();
  return activeOf(members);
}

/** @throws Error if the member is behind, because unlogged changes would cost nothing */
async function checkLag(member: Member): Promise<number> {
  const { lagMs } = await member.admin<{ lagMs: number }>("/admin/files");
  if (!(lagMs < 5_000)) throw new Error(`the files are ${lagMs} ms behind`);
  return lagMs;
}

/** One row per second in a large WAL database, on three members. */
export async function measureDatabase(home: string): Promise<Figures> {
  const workload = `const large = require("better-sqlite3")("uploads/large.db");
    const add = large.prepare("INSERT INTO t VALUES (randomblob(100))");
    setInterval(() => { add.run(); insert.run(); }, 1_000);`;
  const members = await createMembers(home, 3, "uploads", { workload });
  const fileOf = ({ directory }: Member): string => path.join(directory, "uploads/large.db");
  new Database(fileOf(members[0] as Member))
    .exec(`CREATE TABLE t (v);
      WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${1_000 * DATABASE_MB})
      INSERT INTO t SELECT randomblob(1000) FROM n; PRAGMA journal_mode = WAL`)
    .close();
  for (const member of members) member.start();
  const leader = await activeOf(members);
  const hasFile = (member: Member) => statSync(fileOf(member), { throwIfNoEntry: false });
  await waitFor("the copies", async () => members.every(hasFile) || undefined, ARRIVAL_MS_MAX);
  await sleep(SETTLE_MS);
  const seconds = secondsOr(120);
  const counters = (pattern: RegExp): number[] => members.map((one) => one.proc("io", pattern));
  const [written, read] = [counters(/^write_bytes: (\d+)/m), leader.proc("io", /rchar: (\d+)/)];
  if (written.includes(0)) throw new Error(`${home} is not on a disk: set BENCH_DIR`);
  await sleep(1_000 * seconds);
  const added = counters(/^write_bytes: (\d+)/m).map((bytes, at) => bytes - Number(written[at]));
  const leaderReadMbPerSecond = (leader.proc("io", /rchar: (\d+)/) - read) / MB / seconds;
  for (const member of members) await checkLag(member);
  await stopAll();
  const diskMbPerSecond = Math.max(...added) / MB / seconds;
  return { name: "one row per second", diskMbPerSecond, leaderReadMbPerSecond } as Figures;
}

/** An open log of 200 kB grows by 100 bytes per second. */
export async function measureBackup(home: string): Promise<Figures> {
  const backup = path.join(home, "backup");
  const member = await startAlone(home, {
    workload: `const log = fs.openSync("uploads/log", "a");
      fs.writeSync(log, randomBytes(200_000));
      setInterval(() => fs.writeSync(log, randomBytes(10)), 100);`,
    settings: { NORNICDB_BACKUP_URL: pathToFileURL(backup).href },
  });
  await sleep(SETTLE_MS);
  const [seconds, before] = [secondsOr(120), bytesIn(backup)];
  await sleep(1_000 * seconds);
  const backupKbPerSecond = (bytesIn(backup) - before) / 1_000 / seconds;
  await checkLag(member);
  await stopAll();
  return { name: "a growing log", backupKbPerSecond } as Figures;
}

/** A file gets new content ten times per second. The replica's size includes its WAL file. */
export async function measureReplacements(home: string): Promise<Figures> {
  const member = await startAlone(home, {
    workload: `setInterval(() => {
      fs.writeFileSync("uploads/new", randomBytes(${REPLACED_BYTES}));
      fs.renameSync("uploads/new", "uploads/file");
    }, 100);`,
  });
  let [replicaRatio, lagMsMax] = [0, 0];
  for (let second = 0; second < secondsOr(600); second += 1) {
    await sleep(1_000);
    const replicaBytes = bytesIn(path.join(member.dataDir, "sqlite"));
    replicaRatio = Math.max(replicaRatio, replicaBytes / REPLACED_BYTES);
    lagMsMax = Math.max(lagMsMax, await checkLag(member));
  }
  await stopAll();
  return { name: "a replaced file", replicaRatio, lagMsMax } as Figures;
}
