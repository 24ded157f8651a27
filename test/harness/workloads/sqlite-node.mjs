// One node of openSqlite that serves calls from its parent process.
import { readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { runPlan } from "./run-plan.mjs";

const { openSqlite } = await import(process.argv[3]);

const logger = {
  log: (level, event, message, fields) =>
    process.send({ log: { ...fields, level, event, message } }),
  child: () => logger,
};
const delay = monitorEventLoopDelay({ resolution: 5 });
const opening = openSqlite({ env: process.env, logger, ...JSON.parse(process.argv[2]) });
opening.catch(() => {});
delay.enable();

/** `maxRSS` would include the parent's memory at the fork. */
const peakKiB = () => /VmHWM:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))[1];

let holder;

const own = {
  /** With this timeout, the idle transaction keeps the lock. */
  async holdLock() {
    holder = (await opening).connect({ write: { timeoutMs: 600_000 } });
    await holder.execute("BEGIN IMMEDIATE");
  },
  releaseLock: () => holder.close(),
  runPlan: async (plan) => runPlan(await opening, plan),
  usage: () => ({ peakMiB: peakKiB() / 1024, stallMs: delay.max / 1e6 }),
};

process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
process.on("message", async ({ id, method, args }) => {
  try {
    const db = await opening;
    const target = [own, db, db.replicator].find((one) => method in one);
    process.send({ id, value: await target[method](...args) });
  } catch ({ code, message }) {
    process.send({ id, error: { code, message } });
  }
});
