/** What replicated files cost: a commit without a change, a transfer, and a large number of files. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { stopAll } from "./application/example.js";
import { activeOf, createMembers, type Member } from "./files/members.js";
import { type Figures, median, saveResults } from "./support/report.js";

const CASES = new RegExp(process.env.BENCH_CASES ?? "");
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 15);
const MB = 1_000_000;
const IDLE_MS = 30_000;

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

/** A standalone node starts on existing files of 100 kB, idles, and restarts. */
async function measureScale(home: string, count: number): Promise<Figures> {
  const [member] = (await createMembers(home, 1, "uploads")) as [Member];
  const start = (): Promise<number> => {
    member.start();
    return timed(() => activeOf([member]));
  };
  const cpuMs = (): number =>
    10 *
    (member.proc("stat", /\) (?:\S+ ){11}(\d+)/) + member.proc("stat", /\) (?:\S+ ){12}(\d+)/));
  writeFiles(path.join(member.directory, "uploads"), count, MB / 10);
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
  const dataDirMb =
    Number.parseInt(execFileSync("du", ["-sb", member.dataDir], { encoding: "utf8" }), 10) / MB;
  await member.stop();
  rmSync(home, { recursive: true });
  return {
    name: `${count} files`,
    firstStartMs,
    peakMib,
    restartMs,
    restartReadMb,
    idleCpuPercent,
    dataDirMb,
  };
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
    for (const count of CASES.test("scale") ? [2_000, 20_000] : [])
      add(await measureScale(path.join(home, `${count}`), count));
    saveResults("files", rows);
  } finally {
    await stopAll();
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
