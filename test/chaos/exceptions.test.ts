import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { mayOtherNodeServe } from "../../pkg/replication/errors.ts";
import { bundleUrl, NORNICCTL } from "../harness/nornicd.ts";
import { until } from "../harness/until.ts";
import { Members, type MembersMode } from "./support/members.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 10);
const RECORDS = 100_000;
const CALL_EVERY_MS = 10;
const MEMBER = fileURLToPath(new URL("./support/ledger-member.mjs", import.meta.url));
const ALARMS = [
  "replica_differs",
  "apply_not_deterministic",
  "repair_withheld",
  "storage_lost",
  "acknowledged_command_aborted",
  "node_failed",
];
const PAYMENTS = { valid: 1, large: 500, bad: 1 } as const;

const mayContinue = ({ healthy, reason }) => healthy || /continue the deployment/.test(reason);

/** A cluster, and its clients. An applied payment returns its number, which the checker compares. */
class Ledger {
  readonly members: Members;
  readonly #outcomes: Promise<{ kind: string; failure?: string; result?: number }>[] = [];
  readonly #waiting: (() => void)[] = [];
  #load: Promise<void> | undefined;
  #isLoading = false;

  private constructor(members: Members) {
    this.members = members;
  }

  static async of(mode: MembersMode): Promise<Ledger> {
    const members = await Members.of(mode, [MEMBER, bundleUrl("index")]);
    const ledger = new Ledger(members);
    for (const id of members.ids) ledger.start(id, "faulty");
    await members.call(await members.leader(), "apply", {
      command: { op: "fill", count: RECORDS },
    });
    for (const id of members.ids) {
      await members.call(id, "payments");
      await members.call(id, "compact");
    }
    return ledger;
  }

  start(id: string, release: string): void {
    this.members.start(id, { NORNICDB_CLUSTER_RELEASE_ID: release });
  }

  async deploy(id: string, release: string): Promise<void> {
    await this.members.stop(id, "SIGTERM");
    this.start(id, release);
  }

  async lead(target: string): Promise<void> {
    const { members } = this;
    const leader = await members.leader();
    const action = members.ids.length === 2 ? "switch over" : "transfer leadership";
    if (leader !== target) await members.call(leader, "order", { action, target });
    expect(await members.leader()).toBe(target);
  }

  /** Repeats the call at each node in turn, under one request id, until its outcome is known. */
  pay(kind: keyof typeof PAYMENTS, ids = this.members.ids) {
    const { members } = this;
    const count = this.#outcomes.length;
    const command = {
      op: "pay",
      id: kind === "bad" ? -1 : count % RECORDS,
      amount: PAYMENTS[kind],
    };
    const request = { requestId: `r${count}`, command };
    const send = async () => {
      for (let turn = count; !members.isClosed; await sleep(200)) {
        const { failure, result } = await members.call(ids[turn++ % ids.length], "apply", request);
        if (failure !== "COMMIT_UNKNOWN" && !(failure && mayOtherNodeServe(failure)))
          return { kind, failure, result };
      }
      return { kind, failure: "open" };
    };
    this.#outcomes.push(send());
    return this.#outcomes[count];
  }

  /** @param badEvery - the number of other calls between two that throw */
  startLoad(badEvery: number): void {
    const generate = async () => {
      for (let at = 1; this.#isLoading && !this.members.isClosed; at += 1) {
        await sleep(CALL_EVERY_MS);
        void this.pay(at % 10 === 0 ? "large" : "valid");
        if (at % badEvery !== 0) continue;
        void this.pay("bad");
        this.#waiting.pop()?.();
      }
    };
    this.#isLoading = true;
    this.#load = generate();
  }

  /** Waits for the next bad command, so that a fault hits it in flight. */
  nextBad(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /**
   * Ends the load. Every node must then hold exactly the acknowledged payments.
   * @returns the kinds of outcomes
   */
  async check(): Promise<string[]> {
    const { members } = this;
    this.#isLoading = false;
    await this.#load;
    const outcomes = await Promise.all(this.#outcomes);
    const numbers = outcomes.flatMap(({ result }) => result ?? []).sort((a, b) => a - b);
    expect(numbers.findIndex((number, at) => number !== at + 1)).toBe(-1);
    const leader = await members.leader();
    for (const id of members.ids) expect(await members.call(id, "payments")).toBe(numbers.length);
    const verified = await members.call(leader, "order", { action: "verify" });
    expect(verified).toMatchObject({ rounds: [{ result: "equal" }] });
    expect(members.events.filter(({ event }) => ALARMS.includes(event))).toEqual([]);
    const kinds = outcomes.map(({ kind, failure = "applied" }) => `${kind}: ${failure}`);
    return [...new Set(kinds)].sort();
  }
}

function wait(endpoint: string): Promise<{ exit: unknown; text: string }> {
  const args = [NORNICCTL, "--endpoint", endpoint, "wait", "--timeout", "1s"];
  return new Promise((resolve) =>
    execFile(process.execPath, args, (error, text) => resolve({ exit: error?.code ?? 0, text })),
  );
}

describe.each(["raft", "ha_standby"] as const)("in %s", (mode) => {
  it("SM-24 leader kills and a rolling correction need no operator while commands throw", async () => {
    const ledger = await Ledger.of(mode);
    const { members } = ledger;
    ledger.startLoad(300);
    for (let round = 0; round < ROUNDS; round += 1) {
      const leader = await members.leader();
      await ledger.nextBad();
      await sleep(2 + 2 * round);
      await members.stop(leader, "SIGKILL");
      await members.leader(members.others(leader));
      ledger.start(leader, "faulty");
    }
    for (const id of members.ids) {
      await members.leader(members.ids, mayContinue);
      await ledger.nextBad();
      await ledger.deploy(id, "corrected");
    }
    await members.leader();
    await ledger.nextBad();
    expect(await ledger.check()).toEqual([
      "bad: Rejection",
      "bad: TypeError",
      "large: NoFunds",
      "valid: applied",
    ]);
  });

  it("SM-31 a leader's kill during a deployment loses no acknowledged command", async () => {
    const ledger = await Ledger.of(mode);
    const { members } = ledger;
    const releaseOf = (id: string) => (id === "a" ? "lenient" : "faulty");
    await ledger.deploy("a", "lenient");
    for (let round = 0; round < ROUNDS; round += 1) {
      // The new release leads and the survivors throw, and then the reverse.
      const leader = round % 2 === 0 ? "a" : "b";
      // DR-24: a member that is still verifying its copy would hand the leadership back.
      await members.leader();
      await ledger.pay("valid");
      await members.call(leader, "payments");
      await ledger.lead(leader);
      const calls = ["valid", "bad", "valid"].map((kind) => ledger.pay(kind, [leader]));
      await (round % 4 < 2 ? calls[1] : sleep(round));
      await members.stop(leader, "SIGKILL");
      calls.push(...["valid", "bad"].map((kind) => ledger.pay(kind)));
      await until("a survivor is elected", async () => {
        const reports = await Promise.all(
          members.others(leader).map((id) => members.call(id, "health")),
        );
        return reports.some(({ role }) => role === "leader" || role === "primary");
      });
      ledger.start(leader, releaseOf(leader));
      await Promise.all(calls);
    }
    for (const id of members.others("a")) {
      await members.leader();
      await ledger.deploy(id, "lenient");
    }
    const outcomes = await ledger.check();
    expect(outcomes).toEqual(["bad: TypeError", "bad: applied", "valid: applied"]);
  });

  it("SM-33 an overruled member copies once, and the deployment continues", async () => {
    const ledger = await Ledger.of(mode);
    const { members } = ledger;
    const old = members.ids.at(-1) as string;
    await ledger.deploy("a", "lenient");
    await ledger.lead("a");
    if (mode === "raft") await members.stop("b", "SIGTERM");
    const before = members.count("snapshot_received", old);
    expect(await ledger.pay("bad", [old])).toMatchObject({ result: 1 });
    await until("the copy", async () => (await members.call(old, "payments")) === 1);

    ledger.startLoad(25);
    if (mode === "raft") ledger.start("b", "lenient");
    for (let left = 20; left > 0; left -= 1) await ledger.nextBad();
    expect(members.count("snapshot_received", old) - before).toBe(1);
    expect(await wait(members.adminUrl(old))).toEqual({
      exit: 2,
      text: expect.stringContaining("continue the deployment"),
    });
    await ledger.deploy(old, "lenient");
    await members.leader();
    expect(await ledger.check()).toEqual(["bad: applied", "large: NoFunds", "valid: applied"]);
  });

  it("SM-25 a member catches up behind 1,000 aborted commands without repeating them", async () => {
    const ledger = await Ledger.of(mode);
    const { members } = ledger;
    const leader = await members.leader();
    const [behind] = members.others(leader);
    await members.stop(behind, "SIGTERM");
    const { lastIndex } = await members.call(leader, "health");
    for (let count = 0; count < 1_000; count += 1)
      await Promise.all([ledger.pay("bad", [leader]), ledger.pay("valid", [leader])]);
    // Each failed call has left its command and an abort.
    const entries = (await members.call(leader, "health")).lastIndex - lastIndex;
    expect(entries).toBeGreaterThanOrEqual(3_000);
    ledger.start(behind, "faulty");
    expect(await ledger.check()).toEqual(["bad: TypeError", "valid: applied"]);
    const { badExecutions, cpuMs } = await members.call(behind, "work");
    console.log(`${entries} entries in ${cpuMs} ms of CPU time, with ${badExecutions} exceptions`);
    expect(members.count("snapshot_received", behind)).toBe(0);
    // A batch of the leader can end between a command and its abort.
    expect(badExecutions).toBeLessThan(20);
  });
});
