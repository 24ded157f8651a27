import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { transformSync } from "esbuild";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../harness/access.js";
import { NORNICD } from "../harness/nornicd.js";
import { PostgresProcess } from "../harness/peers/postgres-process.js";
import { checkSchedule } from "../support/schedules/check.js";
import { ClusterDatabase } from "../support/schedules/cluster-database.js";
import { LockModel } from "../support/schedules/lock-model.js";
import { selectSchedules } from "../support/schedules/options.js";
import { PostgresDatabase } from "../support/schedules/postgres-database.js";
import type { Database, Language, Topology } from "../support/schedules/schedule.js";

const SCHEDULES_MAX = 300;
const ROOT = path.resolve(NORNICD, "../../../..");

interface Bug {
  readonly name: string;
  readonly language: Language;
  readonly topology: Topology;
  /** Pairs of a text in the server's bundles and its replacement. */
  readonly edits: readonly (readonly [string, string])[];
}

const BUGS: readonly Bug[] = [
  {
    name: "a statement that waited for a lock keeps its stale result",
    language: "sql",
    topology: "one-node",
    edits: [['if (retry === "none" || change === "none")', "if (true)"]],
  },
  {
    name: "read sets are not validated",
    language: "sql",
    topology: "one-node",
    edits: [["if (claim.reads !== void 0) {", "if (false) {"]],
  },
  {
    name: "locks exclude only the transactions of one node",
    language: "sql",
    topology: "two-nodes",
    edits: [["await this.isClusterWide() ? this.#leader : this.#local", "this.#local"]],
  },
  {
    name: "MERGE does not lock its pattern",
    language: "cypher",
    topology: "two-nodes",
    edits: [["onMerge: (entity2) => locks.onMerge(entity2),", ""]],
  },
  {
    name: "a transaction commits after it has lost its locks",
    language: "sql",
    topology: "leader-change",
    edits: [
      ["this.#isLost ||= hadLocks;", ""],
      ["if (name.term === void 0) return false;", "return false;"],
    ],
  },
];

/** Copies the build and applies the edits. Returns the path of its server. */
function buildWith(edits: Bug["edits"]): string {
  const root = testDirectory();
  for (const part of ["dist/cmd", "dist/lib", "package.json"])
    cpSync(path.join(ROOT, part), path.join(root, part), { recursive: true });
  symlinkSync(path.join(ROOT, "node_modules"), path.join(root, "node_modules"));
  const lib = path.join(root, "dist/lib");
  const files = readdirSync(lib).flatMap((name) =>
    /\.js$/.test(name) ? path.join(lib, name) : [],
  );
  // Restores the whitespace that the build removes.
  for (const file of files) writeFileSync(file, transformSync(readFileSync(file)).code);
  for (const [text, replacement] of edits) {
    const affected = files.filter((file) => readFileSync(file, "utf8").includes(text));
    expect(affected, `the build contains ${text}`).not.toEqual([]);
    for (const file of affected)
      writeFileSync(file, readFileSync(file, "utf8").replaceAll(text, replacement));
  }
  return path.join(root, path.relative(ROOT, NORNICD));
}

async function referenceFor(language: Language): Promise<Database> {
  if (language === "cypher") return new LockModel();
  const server = await PostgresProcess.start();
  onTestFinished(() => server.stop());
  return PostgresDatabase.create(server.port, "reference");
}

it.each(BUGS)("the schedule checker finds that $name", async ({ language, topology, edits }) => {
  const program = buildWith(edits);
  const reference = await referenceFor(language);
  const cluster = await ClusterDatabase.start("raft", program);
  onTestFinished(() => cluster.close());
  for (const schedule of selectSchedules(language, topology, { seed: 1, count: SCHEDULES_MAX })) {
    if ((await checkSchedule(schedule, cluster, reference)).outcome !== "wrong") continue;
    console.log(`seed ${schedule.seed}, family ${schedule.family}`);
    return;
  }
  expect.unreachable(`${SCHEDULES_MAX} schedules do not find it`);
});
