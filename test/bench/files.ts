/** What replicated files cost: a commit without a change, a transfer, small changes, and many files. */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { stopAll } from "./application/example.ts";
import { measureBackup, measureDatabase, measureReplacements } from "./files/changes.ts";
import { activeOf, bytesIn, createMembers, type Member } from "./files/members.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

const CASES = new RegExp(process.env.BENCH_CASES ?? "");
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 15);
const MB = 1_000_000;
const IDLE_MS = 1_000 * Number(process.env.BENCH_SECONDS ?? 30);
/** The smaller scale, in files of 40 kB. The larger one has ten times as many. */
const FILES = 25 * Number(process.env.BENCH_MB ?? 200);
/** The upper limits of the figures that have one. */
const LIMITS: Readonly<Record<string, number>> = {
  diskMbPerSecond: 1,
  backupKbPerSecond: 5,
  replicaRatio: 20,
  timeRatio: 12,
  addedMib: 100,
};
/** While the file `busy` exists, only a suspension gives a cut a stable reading. */
const CHURN = `
const timer = setInterval(() => {
  if (!fs.existsSync("busy")) return;
  clearInterval(timer);
  const churn = (n) => {
    fs.writeFileSync("uploads/churn-" + (n % 100), randomBytes(4_000));
    if (fs.existsSync("busy")) setImmediate(churn, n + 1);
  };
  churn(0);
}, 250);`;

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

function writeFiles(directory: string, count: number, bytes: number): void {
  for (let at = 0; at < count; at += 1) {
    mkdirSync(path.join(directory, `${at % 100}`), { recursive: true });
    writeFileSync(path.join(directory, `${at % 100}`, `${at}`), randomBytes(bytes));
  }
}

async function measureCommits(plain: Member, listed: Member): Promise<Figures> {
  const ratios: number[] = [];
  const times: [number[], number[]] = [[], []];
  for (const member of [plain, listed]) await member.commit(1_500);
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const at of round % 2 === 0 ? [0, 1] : [1, 0])
      times[at]?.push(median((await [plain, listed][at]?.commit(200)) ?? []));
    ratios.push(Number(times[1][round]) / Number(times[0][round]));
  }
  const [plainMs, listedMs] = times.map((all) => median(all));
  return { name: "commit", plainMs, listedMs, ratio: median(ratios) } as Figures;
}

async function measureTransfers(plain: Member, listed: Member): Promise<Figures[]> {
  const termOf = async (): Promise<number> =>
    (await listed.admin<{ replication: { term: number } }>("/health")).replication.term;
  const term = await termOf();
  const source = new Database(path.join(plain.directory, "source.db"));
  source.exec(`CREATE TABLE t (v); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100)
    INSERT INTO t SELECT randomblob(${MB}) FROM n`);
  source.close();
  const importMs = await timed(() => plain.nornicctl("sqlite", "import", "source.db", "--yes"));
  const at = (name: string): string => path.join(listed.directory, name);
  writeFiles(at("staged"), 1_000, MB / 10);
  renameSync(at("staged"), at("uploads/many"));
  const filesMs = await timed(() => listed.commit(1));
  writeFileSync(at("staged"), randomBytes(100 * MB));
  renameSync(at("staged"), at("uploads/large"));
  const commits: number[] = [];
  const largeMs = await timed(async () => {
    do commits.push(...((await listed.commit(5)) ?? []));
    while ((await listed.admin<{ count: number }>("/admin/files")).count <= 1_000);
  });
  const elections = (await termOf()) - term;
  return [
    { name: "100 MB in 1,000 files", importMs, filesMs, ratio: filesMs / importMs },
    {
      name: "100 MB in one file, under commits",
      largeMs,
      elections,
      commitMsMax: Math.max(...commits),
      commitMs: median(commits),
    },
  ];
}

/** Commits beside constant changes, and renames every file meanwhile. */
async function measureSuspension(member: Member): Promise<Figures> {
  const at = (name: string): string => path.join(member.directory, name);
  writeFileSync(at("busy"), "");
  await sleep(500);
  await member.commit(50);
  renameSync(at("uploads/first"), at("uploads/second"));
  const renameMs = await timed(() => member.commit(1));
  await member.commit(50);
  rmSync(at("busy"));
  const { longestSuspensionMs } = await member.admin<Record<string, number>>("/admin/files");
  return { name: "suspension", renameMs, longestSuspensionMs } as Figures;
}

/** A standalone node starts on existing files, restarts, idles, and then takes cuts. */
async function measureScale(home: string, count: number): Promise<Figures> {
  const [member] = (await createMembers(home, 1, "uploads", { workload: CHURN })) as [Member];
  const start = (): Promise<number> => {
    member.start();
    return timed(() => activeOf([member]));
  };
  const cpuMs = (): number =>
    10 *
    (member.proc("stat", /\) (?:\S+ ){11}(\d+)/) + member.proc("stat", /\) (?:\S+ ){12}(\d+)/));
  writeFiles(path.join(member.directory, "uploads/first"), count, MB / 25);
  await sleep(2_000);
  const firstStartMs = await start();
  const peakMib = member.proc("status", /VmHWM:\s+(\d+)/) / 1024;
  await member.stop();
  const restartMs = await start();
  const restartReadMb = member.proc("io", /rchar: (\d+)/) / MB;
  await sleep(5_000);
  const beforeMs = cpuMs();
  await sleep(IDLE_MS);
  const idleCpuPercent = (100 * (cpuMs() - beforeMs)) / IDLE_MS;
  const dataDirMb = bytesIn(member.dataDir) / MB;
  const suspension = await measureSuspension(member);
  const busyPeakMib = member.proc("status", /VmHWM:\s+(\d+)/) / 1024;
  await member.stop();
  rmSync(home, { recursive: true });
  return {
    ...suspension,
    name: `${count} files`,
    firstStartMs,
    peakMib,
    busyPeakMib,
    restartMs,
    restartReadMb,
    idleCpuPercent,
    dataDirMb,
  };
}

async function measureScales(home: string): Promise<Figures[]> {
  const small = await measureScale(path.join(home, "small"), FILES);
  const large = await measureScale(path.join(home, "large"), 10 * FILES);
  const ratioOf = (key: string): number => Number(large[key]) / Number(small[key]);
  const addedOf = (key: string): number => Number(large[key]) - Number(small[key]);
  const timeRatio = Math.max(...["firstStartMs", "restartMs", "renameMs"].map(ratioOf));
  const addedMib = Math.max(...["peakMib", "busyPeakMib"].map(addedOf));
  return [small, large, { name: "ten times the files", timeRatio, addedMib } as Figures];
}

/** @throws Error if a figure exceeds its limit */
function checkLimits(rows: readonly Figures[]): void {
  const exceeded = rows.flatMap((row) =>
    Object.entries(LIMITS)
      .filter(([key, limit]) => key in row && !(Number(row[key]) <= limit))
      .map(([key, limit]) => `${row.name}: ${key} exceeds ${limit}`),
  );
  if (exceeded.length > 0) throw new Error(exceeded.join("; "));
}

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const rows: Figures[] = [];
  const add = (...added: Figures[]): void => {
    for (const { name, ...figures } of added) {
      const fields = Object.entries(figures).map(
        ([key, one]) => `${key} ${Number(one).toFixed(2)}`,
      );
      process.stdout.write(`${name}: ${fields.join(", ")}\n`);
    }
    rows.push(...added);
  };
  try {
    if (CASES.test("commit") || CASES.test("transfer")) {
      const without = await createMembers(path.join(home, "plain"), 3);
      const listing = await createMembers(path.join(home, "listed"), 3, "uploads");
      for (const member of [...without, ...listing]) member.start();
      const [plain, listed] = [await activeOf(without), await activeOf(listing)];
      if (CASES.test("commit")) add(await measureCommits(plain, listed));
      if (CASES.test("transfer")) add(...(await measureTransfers(plain, listed)));
      await stopAll();
    }
    if (CASES.test("database")) add(await measureDatabase(path.join(home, "database")));
    if (CASES.test("backup")) add(await measureBackup(path.join(home, "backup")));
    if (CASES.test("replace")) add(await measureReplacements(path.join(home, "replace")));
    if (CASES.test("scale")) add(...(await measureScales(home)));
    else if (CASES.test("start")) add(await measureScale(path.join(home, "start"), FILES));
    saveResults("files", rows);
    checkLimits(rows);
  } finally {
    await stopAll();
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
