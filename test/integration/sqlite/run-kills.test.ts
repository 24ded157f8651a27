/** Real writers of every style, killed at random points: the next instance must find one cut. */

import { readFileSync, rmSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { requires } from "../../harness/prerequisites.ts";
import { STYLES, surviveInCluster, surviveOnOneNode } from "../../harness/store-kills.ts";
import { missingFrom, STORES, Stores } from "../../harness/stores.ts";
import { isRunning, Machine, POLLS, type Program } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";

/** A single WAL database is followed without a suspension, so each style also runs alone. */
describe("each store has what preceded a commit", requires("linux", "sqlite3", "strace"), () => {
  // In a cluster, this is a chaos test.
  it("on one node: all styles at once", async () => {
    await surviveOnOneNode(STYLES);
  });

  for (const style of STYLES) {
    it(`in a cluster: ${style}`, repetition(style !== "WAL"), async () => {
      await surviveInCluster([style]);
    });

    it(`on one node: ${style}`, repetition(), async () => {
      await surviveOnOneNode([style]);
    });
  }
});

describe("run --once", requires("linux"), () => {
  async function openedBy(writer: Program) {
    await writer.prints("opened");
    return JSON.parse(writer.printed("opened")[0]);
  }

  const isSuspended = (pid: number) => /\) T /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));

  it("is part of each cut, and does not stay suspended when the node dies in one", async () => {
    const stores = await Stores.create("standalone", ["WAL"]);
    const [machine] = stores.machines;
    machine.run(STORES);
    const first = await stores.next();
    const command = ["sh", "-c", 'echo "pid $$"; exec "$@"', "sh", ...STORES, "rollback"];
    const writer = machine.once(command);
    await openedBy(writer);
    const pid = Number(writer.printed("pid")[0]);
    try {
      await until("it has written", async () => first.acknowledged.rollback > 100, POLLS);
      await until("a cut has suspended it", async () => {
        expect(writer.printed("failed")).toEqual([]);
        // A suspension lasts only milliseconds.
        for (let looks = 0; looks < 2_000; looks += 1)
          if (isSuspended(pid)) return machine.current.child.kill("SIGKILL");
        return false;
      });
      await until("it is not suspended", async () => !isRunning(pid) || !isSuspended(pid));
      expect(writer.printed("failed")).toEqual([]);
    } finally {
      if (isRunning(pid)) process.kill(pid, "SIGKILL");
    }
    await Promise.all([writer.exited, machine.current.exited]);
    rmSync(machine.at("stores"), { recursive: true });
    machine.run(STORES);
    const [{ rollback }] = (await stores.next()).printed("recorded");
    const reader = machine.once([...STORES, "rollback"]);
    const opened = await openedBy(reader).finally(() => reader.signal("SIGTERM"));
    expect(missingFrom(opened, { rollback })).toEqual([]);
  });

  it("has its daemon continued by the next node, if the last one left it suspended", async () => {
    const machine = new Machine({ NORNICDB_FILES: "data" });
    const application = ["sh", "-c", "echo started; exec sleep 600"];
    await machine.run(application).prints("started");
    const command = machine.once([
      "setsid",
      "-w",
      "-f",
      "sh",
      "-c",
      'echo "pid $$"; exec sleep 600',
    ]);
    await command.prints("pid");
    const pid = Number(command.printed("pid")[0]);
    try {
      process.kill(pid, "SIGSTOP");
      await machine.current.signal("SIGKILL");
      await until("it is suspended", async () => isSuspended(pid));
      await machine.run(application).prints("started");
      expect(isSuspended(pid)).toBe(false);
    } finally {
      process.kill(pid, "SIGKILL");
    }
  });

  it("reads one state of a busy database on an idle member", repetition(), async () => {
    // Large enough for a member to patch it in place.
    const stores = await Stores.create("raft", ["WAL"], { ACCOUNTS: "60000" });
    for (const machine of stores.machines) machine.run(STORES);
    const first = await stores.next();
    const check = `for (const untilMs = Date.now() + 3000; Date.now() < untilMs; ) {
      const db = require("better-sqlite3")("stores/WAL/db");
      const one = (sql) => db.prepare(sql).pluck().get();
      console.log("found", one("PRAGMA integrity_check"), one("SELECT sum(balance) FROM accounts"));
      db.close();
    }`;
    for (const idle of stores.machines.filter((one) => one !== first.machine)) {
      const reader = idle.once(["node", "-e", check]);
      expect(await reader.exited, reader.err).toBe(0);
      expect([...new Set(reader.printed("found"))]).toEqual(["ok 0"]);
    }
    await stores.advance(first);
    await first.killMember();
    expect((await stores.next()).run.err).not.toContain("files_set_aside");
  });
});
