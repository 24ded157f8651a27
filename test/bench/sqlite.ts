/** openSqlite against dqlite, the key-value example and plain better-sqlite3. */

import { type ChildProcess, fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { loopbackAddresses, nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { interleave, type Measured } from "./support/closed-loop.ts";
import { spawnMember, startMembers } from "./support/members.ts";
import { type Figures, printTable, saveResults } from "./support/report.ts";

const VOTERS = ["a", "b", "c"];
/** Each case is `SUBJECT OPERATION, PARAMETER`, and is compared with the cases that it lists. */
const CASES: Readonly<Record<string, readonly string[]>> = {
  "openSqlite write, 64": [
    "dqlite write, 64",
    "key-value write, 64",
    "plain write, synchronous=FULL",
  ],
  "openSqlite write, 1": ["dqlite write, 1"],
  "openSqlite transaction, 1": ["dqlite transaction, 1"],
  "openSqlite read, ONE": ["plain read"],
  "openSqlite read, LEADER": ["plain read"],
};
const SELECTED = new RegExp(process.env.BENCH_CASES ?? "");

interface Subject {
  measure(name: string): Promise<Measured>;
  stop(): unknown;
}

async function request<T>(node: ChildProcess, name: string): Promise<T> {
  node.send(name);
  return (await once(node, "message"))[0] as T;
}

async function startCluster(home: string, kind: string): Promise<Subject> {
  const addresses = await loopbackAddresses(VOTERS);
  const nodes = VOTERS.map((id) =>
    fork(new URL("./support/sqlite-node.ts", import.meta.url), [kind], {
      serialization: "advanced",
      env: nodeEnvironment(
        { mode: "raft", voters: VOTERS },
        id,
        path.join(home, kind, id),
        (one) => addresses.get(one) as string,
      ),
    }),
  );
  await Promise.all(nodes.map((node) => once(node, "message")));
  return {
    measure: (name) => measure(nodes, name.replace(`${kind} `, "")),
    stop: () => Promise.all(nodes.map((node) => node.kill("SIGKILL") && once(node, "exit"))),
  };
}

/** @returns undefined if Debian's Go packages are not installed */
async function startDqlite(home: string, operation: string): Promise<Subject | undefined> {
  const program = path.resolve("dist/dqlite-peer");
  const source = "test/bench/support/dqlite-peer.go";
  const { status } = spawnSync("go", ["build", "-tags", "libsqlite3", "-o", program, source], {
    env: {
      ...process.env,
      GO111MODULE: "off",
      GOPATH: "/usr/share/gocode",
      CGO_LDFLAGS_ALLOW: "-Wl,-z,now",
    },
    stdio: "inherit",
  });
  if (status !== 0) return undefined;
  const members = await startMembers(VOTERS.length, home, (directory, address, all) =>
    spawnMember(program, [directory, address, all.join(), operation], {}),
  );
  // The first measurement also creates the schema.
  await members.measure(1);
  return {
    measure: (name) => members.measure(Number(name.split(", ")[1])),
    stop: () => members.stop(),
  };
}

function subjectOf(name: string): string {
  const [subject = "", operation] = name.split(/,? /);
  if (subject === "dqlite") return `${subject} ${operation}`;
  return subject === "plain" ? "openSqlite" : subject;
}

/** Runs a case on the leader. `cpuCores` covers all three nodes. */
async function measure(nodes: readonly ChildProcess[], name: string): Promise<Measured> {
  const ask = <T>(what: string) => Promise.all(nodes.map((node) => request<T>(node, what)));
  const node = nodes[(await ask("leads")).indexOf(true)] as ChildProcess;
  await ask("cores");
  const measured = await request<Measured>(node, name);
  return { ...measured, cpuCores: (await ask<number>("cores")).reduce((sum, one) => sum + one) };
}

export const run = (): Promise<void> => compare("sqlite", CASES);

/** @param further - saved with the measured rows */
export async function compare(
  benchmark: string,
  cases: typeof CASES,
  further: readonly Figures[] = [],
): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const names = [...new Set(Object.entries(cases).flat(2))].filter((name) => SELECTED.test(name));
  const subjects = new Map<string, Subject | undefined>();
  try {
    for (const subject of new Set(names.map(subjectOf))) {
      const [, operation] = subject.split(" ");
      subjects.set(
        subject,
        await (operation ? startDqlite(home, operation) : startCluster(home, subject)),
      );
    }
    const measured = await interleave(
      names.flatMap((name) => {
        const subject = subjects.get(subjectOf(name));
        return subject ? { name, run: () => subject.measure(name) } : [];
      }),
    );
    const rows = measured.flatMap((row) => {
      const others = measured.filter(({ name }) => cases[row.name]?.includes(name));
      if (others.length === 0) return row;
      return others.map(({ name, opsPerSecond }) => ({
        ...row,
        ratio: row.opsPerSecond / opsPerSecond,
        ratioOf: name,
      }));
    });
    const notes =
      measured.length < names.length
        ? ["dqlite needs golang-go and golang-github-canonical-go-dqlite-dev"]
        : [];
    printTable("three Raft processes, 1 or 64 calls in flight, rows of 100 bytes", rows, notes);
    saveResults(benchmark, [...rows, ...further]);
  } finally {
    await Promise.all([...subjects.values()].map((subject) => subject?.stop()));
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
