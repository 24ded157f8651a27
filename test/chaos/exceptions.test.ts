import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { mayOtherNodeServe } from "../../pkg/replication/errors.js";
import { clusterEnvironments } from "../harness/embedded-cluster.js";
import { logTail } from "../harness/node-logs.js";
import { bundleUrl } from "../harness/nornicd.js";
import { until } from "../harness/until.js";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 10);
const RECORDS = 100_000;
const CALL_EVERY_MS = 10;
const MEMBER = fileURLToPath(new URL("./support/ledger-member.mjs", import.meta.url));
const NODES = [0, 1, 2];

it("SM-24 leader kills and a rolling correction need no operator while commands throw", async () => {
  const environments = await clusterEnvironments("raft");
  const pending = NODES.map(() => new Map<number, (result: unknown) => void>());
  let calls = 0;
  const logs = NODES.map((at) => logTail(`node ${at}`));
  const children: ChildProcess[] = [];
  let phase = "loading";
  const respond = (at: number, id: number, result: unknown = { failure: "COMMIT_UNKNOWN" }) => {
    pending[at].get(id)?.(result);
    pending[at].delete(id);
  };
  const start = (at: number, release: string) => {
    const env = { ...environments[at], NORNICDB_CLUSTER_RELEASE_ID: release };
    children[at] = spawn(process.execPath, [MEMBER, bundleUrl("index")], {
      env,
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    });
    children[at].on("message", ({ id, result }) => respond(at, id, result));
    children[at].on("disconnect", () => [...pending[at].keys()].map((id) => respond(at, id)));
    createInterface({ input: children[at].stdout }).on("line", (line) => logs[at]([line]));
  };
  const stop = (at: number, signal: NodeJS.Signals) =>
    children[at].kill(signal) && once(children[at], "exit");
  onTestFinished(async () => {
    phase = "ended";
    await Promise.all(NODES.map((at) => stop(at, "SIGKILL")));
  });
  const call = (at: number, method: string, args = {}) =>
    new Promise((resolve) => {
      const id = ++calls;
      pending[at].set(id, resolve);
      children[at].send({ id, method, args }, (error) => error && respond(at, id));
    });
  const leaderOf = async (nodes: number[]) => {
    const find = async () => {
      const all = await Promise.all(
        nodes.map(async (at) => ({ at, ...(await call(at, "health")) })),
      );
      return all.every(({ healthy }) => healthy) && all.find(({ isLeader }) => isLeader);
    };
    return (await until(`the nodes ${nodes} serve`, find)).at;
  };

  const outcomes: Promise<string>[] = [];
  const send = async (kind: string, id: number, amount: number) => {
    const request = { requestId: `r${outcomes.length}`, command: { op: "pay", id, amount } };
    for (let turn = outcomes.length; phase !== "ended"; await sleep(200)) {
      const { failure = "applied" } = await call(turn++ % NODES.length, "apply", request);
      if (failure !== "COMMIT_UNKNOWN" && !mayOtherNodeServe(failure)) return `${kind}: ${failure}`;
    }
    return "open";
  };
  const waiting: (() => void)[] = [];
  const sendBad = () => {
    outcomes.push(send("bad", -1, 1));
    waiting.pop()?.();
  };
  const generate = async () => {
    const startMs = performance.now();
    for (let at = 1; phase === "loading"; at += 1) {
      const earlyMs = startMs + at * CALL_EVERY_MS - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      outcomes.push(
        at % 10 === 0 ? send("large", at % RECORDS, 500) : send("valid", at % RECORDS, 1),
      );
      if (at % 500 === 0) sendBad();
    }
  };
  /** Waits for the next bad command, so that the fault hits it in flight. */
  const nextBad = () => new Promise<void>((resolve) => waiting.push(resolve));

  for (const at of NODES) start(at, "faulty");
  await call(await leaderOf(NODES), "apply", { command: { op: "fill", count: RECORDS } });
  for (const at of NODES) await call(at, "payments").then(() => call(at, "compact"));
  const load = generate();
  for (let round = 0; round < ROUNDS; round += 1) {
    const leader = await leaderOf(NODES);
    await nextBad();
    await sleep(2 + 2 * round);
    await stop(leader, "SIGKILL");
    await leaderOf(NODES.filter((at) => at !== leader));
    start(leader, "faulty");
  }
  for (const at of NODES) {
    await leaderOf(NODES);
    await nextBad();
    await stop(at, "SIGTERM");
    start(at, "corrected");
  }
  await leaderOf(NODES);
  await nextBad();
  phase = "draining";
  await load;

  const results = await Promise.all(outcomes);
  expect([...new Set(results)].sort()).toEqual([
    "bad: Rejection",
    "bad: TypeError",
    "large: NoFunds",
    "valid: applied",
  ]);
  const applied = results.filter((one) => one === "valid: applied").length;
  for (const at of NODES) expect(await call(at, "payments")).toBe(applied);
});
