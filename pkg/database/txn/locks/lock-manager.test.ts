import { expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { type LockEvent, LockManager } from "./lock-manager.ts";
import { conflictsWith, LOCK_MODES, type Lock, type LockMode, modeBit } from "./lock-modes.ts";

/** "Conflicting Lock Modes" of the PostgreSQL manual. */
const MATRIX = [
  ".......X",
  "......XX",
  "....XXXX",
  "...XXXXX",
  "..XX.XXX",
  "..XXXXXX",
  ".XXXXXXX",
  "XXXXXXXX",
];
const conflict = (one: LockMode, other: LockMode) =>
  MATRIX[LOCK_MODES.indexOf(one)]?.[LOCK_MODES.indexOf(other)] === "X";

function setUp() {
  const manager = new LockManager();
  const summary = (events: readonly LockEvent[]) => events.map((one) => `${one.owner} ${one.kind}`);
  return {
    manager,
    acquire: (owner: string, statement: number, keys: string, mode: LockMode = "exclusive") => {
      const locks = [...keys].map((key) => ({ key, mode }));
      return summary(manager.acquire({ owner, session: owner[0] as string, statement, locks }));
    },
    release: (owner: string, from = 0) => summary(manager.release(owner, from)),
  };
}

it("modes conflict as in PostgreSQL", () => {
  for (const one of LOCK_MODES)
    for (const other of LOCK_MODES)
      expect(conflictsWith(one, modeBit(other)), `${one}, ${other}`).toBe(conflict(one, other));
});

it("grants in order of arrival, so readers cannot starve a writer", () => {
  const { manager, acquire, release } = setUp();
  expect(acquire("A", 1, "x", "row share")).toEqual(["A granted"]);
  expect(acquire("B", 1, "x")).toEqual([]);
  expect(acquire("C", 1, "x", "row share")).toEqual([]);
  expect(Object.fromEntries(manager.waits())).toEqual({ B: ["A"], C: ["B"] });
  expect(release("A")).toEqual(["B granted"]);
  expect(release("B")).toEqual(["C granted"]);
});

it("owners of one session do not conflict, and a holder's upgrade goes ahead of the queue", () => {
  const { acquire } = setUp();
  acquire("A1", 1, "x", "row share");
  acquire("B", 1, "x");
  expect(acquire("A2", 1, "x")).toEqual(["A2 granted"]);
});

it("releases back to a statement, and keeps an earlier weaker lock on the same key", () => {
  const { manager, acquire, release } = setUp();
  acquire("A", 1, "x", "row share");
  acquire("A", 2, "xy");
  acquire("B", 1, "xy", "row share");
  expect(release("A", 2)).toEqual(["B granted"]);
  expect(manager.heldBy("A")).toMatchObject([{ key: "x", mode: "row share" }]);
});

it("aborts the request that closes a cycle of finished statements", () => {
  const { acquire, release } = setUp();
  acquire("A", 1, "x");
  acquire("B", 1, "y");
  acquire("C", 1, "z");
  acquire("A", 2, "y");
  acquire("B", 2, "z");
  expect(acquire("C", 2, "x")).toEqual(["C deadlock"]);
  expect(release("C")).toEqual(["B granted"]);
});

it("an unfinished statement gives its locks back instead of causing an abort", () => {
  const { manager, acquire, release } = setUp();
  acquire("A", 1, "y");
  expect(acquire("B", 1, "xy")).toEqual([]);
  expect(acquire("A", 2, "x")).toEqual(["A granted"]);
  expect(release("A")).toEqual(["B granted"]);
  expect(manager.heldBy("B")).toHaveLength(2);
});

it("reorders a queue instead of aborting", () => {
  const { acquire } = setUp();
  acquire("A", 1, "x", "row share");
  acquire("C", 1, "y");
  acquire("B", 1, "x");
  acquire("C", 2, "x", "row share");
  expect(acquire("A", 2, "y")).toEqual(["C granted"]);
});

it("TX-1 TX-2 random transactions never hold conflicting locks, and all of them finish", () => {
  const counts = { granted: 0, deadlock: 0, canceled: 0 };
  for (let seed = 0; seed < 300; seed += 1) runRandom(seed, counts);
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(100);
});

function runRandom(seed: number, counts: Record<LockEvent["kind"], number>): void {
  const random = seededRandom(`lock-manager-${seed}`);
  const manager = new LockManager();
  const modes = random.pick<readonly LockMode[]>([LOCK_MODES, ["exclusive", "row share"]]);
  const clients = new Map(
    [..."ABCDEF"].map((owner) => [
      owner,
      { owner, statement: 0, held: [] as Lock[], wanted: undefined as Lock[] | undefined },
    ]),
  );
  const deliver = (events: readonly LockEvent[]) => {
    for (const { owner, kind } of events) {
      const client = clients.get(owner)!;
      counts[kind] += 1;
      expect(client.wanted).toBeDefined();
      if (kind === "granted") client.held.push(...client.wanted!);
      client.wanted = undefined;
      // A transaction that has finished no statement is never a deadlock's victim.
      if (kind === "deadlock") expect(client.held).not.toEqual([]);
    }
    for (const { owner, kind } of events) if (kind === "deadlock") end(owner);
    const all = [...clients.values()].flatMap(({ owner, held }) =>
      held.map((lock) => ({ owner, ...lock })),
    );
    const clash = all.find((a) =>
      all.some((b) => a.owner !== b.owner && a.key === b.key && conflict(a.mode, b.mode)),
    );
    expect(clash, `seed ${seed}`).toBeUndefined();
  };
  const end = (owner: string) => {
    clients.get(owner)!.held = [];
    deliver(manager.release(owner));
  };
  for (let step = 0; step < 60; step += 1) {
    const client = random.pick([...clients.values()]);
    const { owner } = client;
    if (random.chance(1, client.wanted ? 10 : 4)) end(owner);
    else if (client.wanted === undefined) {
      const lock = () => ({ key: random.pick([..."vwxyz"]), mode: random.pick(modes) });
      const locks = Array.from({ length: random.between(1, 3) }, lock);
      client.wanted = locks;
      client.statement += 1;
      deliver(manager.acquire({ owner, session: owner, statement: client.statement, locks }));
    }
  }
  // Without a cycle, ending the transactions that do not wait lets every other one finish.
  for (let round = 0; round <= clients.size; round += 1)
    for (const { owner, wanted } of clients.values()) if (wanted === undefined) end(owner);
  expect(manager.isEmpty, `seed ${seed}`).toBe(true);
}
