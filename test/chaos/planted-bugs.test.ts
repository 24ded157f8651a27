import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../harness/access.ts";
import { NORNICD, ROOT } from "../harness/nornicd.ts";
import { PostgresProcess } from "../harness/peers/postgres-process.ts";
import { bundle } from "../harness/released.ts";
import { checkSchedule } from "../support/schedules/check.ts";
import { ClusterDatabase } from "../support/schedules/cluster-database.ts";
import { LockModel } from "../support/schedules/lock-model.ts";
import { selectSchedules } from "../support/schedules/options.ts";
import { BUGS, type Bug } from "../support/schedules/planted-bugs.ts";
import { PostgresDatabase } from "../support/schedules/postgres-database.ts";
import type { Database, Language } from "../support/schedules/schedule.ts";

const SCHEDULES_MAX = 300;

/** Builds an edited copy of the sources. Returns the path of its server. */
async function buildWith(edits: Bug["edits"]): Promise<string> {
  const root = testDirectory();
  for (const part of [
    "cmd",
    "console",
    "examples",
    "pkg",
    "test",
    "tools",
    "package.json",
    "package-lock.json",
    "tsconfig.json",
  ])
    cpSync(path.join(ROOT, part), path.join(root, part), { recursive: true });
  symlinkSync(path.join(ROOT, "node_modules"), path.join(root, "node_modules"));
  for (const [name, text, replacement] of edits) {
    const file = path.join(root, name);
    writeFileSync(file, readFileSync(file, "utf8").replace(text, replacement));
  }
  await bundle(root);
  return path.join(root, path.relative(ROOT, NORNICD));
}

async function referenceFor(language: Language): Promise<Database> {
  if (language === "cypher") return new LockModel();
  const server = await PostgresProcess.start();
  onTestFinished(() => server.stop());
  return PostgresDatabase.create(server.port, "reference");
}

it.each(BUGS)("the schedule checker finds that $name", async ({ language, topology, edits }) => {
  const program = await buildWith(edits);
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
