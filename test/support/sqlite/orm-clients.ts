/** Checks the table of ORMs under the preload in docs/guides/failover.md. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3 } from "../../harness/prerequisites.ts";
import { scratchDirectory } from "./cluster.ts";
import { SqliteProcess } from "./node-process.ts";

const PAGE = readFileSync(path.join(ROOT, "docs/guides/failover.md"), "utf8");
const ROWS = (/^\| ORM \|.*?(?=\n\n)/ms.exec(PAGE) as string[])[0]
  .split("\n")
  .slice(2)
  .map((line) => line.slice(2, -2).split(" | "));

export const ORMS = ROWS.map(([name]) => name);

/** A directory in which the application finds this package, the drivers and the ORMs of the checkout. */
export function ormProject(): string {
  const cwd = scratchDirectory();
  const modules = path.join(cwd, "node_modules");
  mkdirSync(modules);
  symlinkSync(ROOT, path.join(modules, "nornic-replication"));
  symlinkSync(NODE_SQLITE3, path.join(modules, "sqlite3"));
  for (const name of ["better-sqlite3", "knex", "sequelize", "typeorm"])
    symlinkSync(path.join(ROOT, "node_modules", name), path.join(modules, name));
  copyFileSync(path.join(ROOT, "test/harness/workloads/orm-app.cjs"), path.join(cwd, "app.cjs"));
  return cwd;
}

function startApplication(cwd: string, settings: object) {
  const child = fork("app.cjs", {
    cwd,
    // The ORMs are links into the checkout, which has no `sqlite3`.
    env: { ...settings, NORNICDB_SQLITE_FILE: "app.db", NODE_PATH: path.join(cwd, "node_modules") },
    execArgv: ["--import", "nornic-replication/register"],
  });
  const exited = once(child, "exit");
  onTestFinished(async () => void (child.kill("SIGKILL") && (await exited)));
  const next = (isWanted: (message) => boolean) =>
    new Promise((resolve, reject) => {
      const listener = (message) => {
        if (!isWanted(message)) return;
        child.off("message", listener);
        resolve(message.outcome);
      };
      child.on("message", listener);
      void exited.then(() => reject(new Error("the application has exited")));
    });
  let lastId = 0;
  return {
    paused: () => next(({ isPaused }) => isPaused),
    /** @returns "ok", or the message of the error */
    call(method: string, ...args: unknown[]) {
      lastId += 1;
      const id = lastId;
      child.send({ id, method, args });
      return next((message) => message.id === id);
    },
  };
}

export async function checkOrms(cwd: string, names: readonly string[]): Promise<void> {
  const [first, second, own] = await clusterEnvironments("raft");
  const [leader, other] = [first, second].map((env) => new SqliteProcess(env, {}));
  const app = startApplication(cwd, own);
  const expectNextCallsWork = async () => {
    expect(await app.call("write", "undone", { failsIn: "outer" })).not.toBe("ok");
    expect(await app.call("write", "partly", { failsIn: "inner" })).toBe("ok");
    expect(await app.call("write", "whole")).toBe("ok");
    const { rows } = await other.call("execute", "DELETE FROM t RETURNING v");
    expect(rows.map(({ v }) => v).join()).toBe(
      "partly before,partly after,whole before,whole inner,whole after",
    );
  };
  for (const name of names) {
    expect(ROWS[ORMS.indexOf(name)].slice(2)).toEqual(["one call fails", "one call fails"]);
    expect(await app.call("open", name), name).toBe("ok");
    await Promise.all([leader, other].map((node) => node.call("ready")));

    await other.call("holdLock");
    expect(await app.call("write", "busy"), name).toContain("database is locked");
    expect(await app.call("read"), name).toBe("ok");
    await other.call("releaseLock");
    await expectNextCallsWork();

    if (!(await leader.call("isLeader"))) await other.call("transferLeadership", { target: "a" });
    const paused = app.paused();
    const lost = app.call("write", "lost", { pauses: true });
    await paused;
    await leader.kill();
    await app.call("resume");
    expect(await lost, name).toContain("the transaction was rolled back");
    await expectNextCallsWork();
    if (name !== names.at(-1)) leader.start();
  }
}
