import { expect } from "vitest";
import { type NodeId, parseNodeId, type Term, toTerm } from "../../pkg/base/index.ts";
import type { AcquireRequest, Arbiter, LeaseRecord } from "../../pkg/replication/ports/index.ts";

/** An empty arbiter and its clock. */
export interface ArbiterUnderTest {
  /** A TTL short enough for a test to wait for its expiry. */
  readonly ttlMs: number;
  /** The client of one node in one cluster, created on first use. */
  client(node: string, cluster?: string): Arbiter;
  nowMs(): number;
  pass(ms: number): Promise<void>;
  /** Waits until the condition holds; fails after a generous timeout. */
  until(condition: () => Promise<boolean>): Promise<void>;
  /** Kills the arbiter as `kill -9` would. */
  kill(): Promise<void>;
  start(): Promise<void>;
  close(): Promise<void>;
}

export interface ArbiterCase {
  readonly title: string;
  run(): Promise<void>;
}

type Test = (fixture: ArbiterUnderTest) => Promise<void>;

const id = (name: string) => parseNodeId(name) as NodeId;
const [A, B, C] = [id("a"), id("b"), id("c")];
const term = (n: number): Term => toTerm(n);

/** TTL of leases that must not expire during a test. */
const LONG_MS = 60_000;

const acquire = (fixture: ArbiterUnderTest, node: NodeId, inSync = [A, B], ttlMs = LONG_MS) =>
  fixture.client(node).acquire({ candidate: node, epoch: term(0), inSync, ttlMs });

/** Acquires a lease with the short TTL, so that the test can wait for its expiry. */
const acquireBriefly = (fixture: ArbiterUnderTest, node: NodeId) =>
  acquire(fixture, node, [A, B], fixture.ttlMs);

const renew = (fixture: ArbiterUnderTest, holder: NodeId, epoch: number, ttlMs = LONG_MS) =>
  fixture.client(holder).renew({ holder, epoch: term(epoch), ttlMs });

const waitForExpiry = (fixture: ArbiterUnderTest) =>
  fixture.until(async () => !(await fixture.client(C).read()).held);

async function oneWinner(fixture: ArbiterUnderTest): Promise<void> {
  const before = await fixture.client(A).read();
  expect(before).toEqual({ epoch: 0, holder: null, inSync: [], held: false });
  const responses = await Promise.all([A, B, C].map((node) => acquire(fixture, node, [A, B, C])));
  const winners = responses.filter(({ ok }) => ok);
  expect(winners).toHaveLength(1);
  const { record } = winners[0] as (typeof responses)[number];
  expect(record).toEqual({ epoch: 1, holder: record.holder, inSync: [A, B, C], held: true });
  for (const response of responses) expect(response.record).toEqual(record);
  expect(await fixture.client(A).read()).toEqual(record);
}

async function epochsGrow(fixture: ArbiterUnderTest): Promise<void> {
  const a = fixture.client(A);
  const request = (epoch: number) =>
    a.acquire({ candidate: A, epoch: term(epoch), inSync: [A], ttlMs: LONG_MS });
  const granted = [];
  for (const wanted of [7, 3, 8, 20]) {
    const { ok, record } = await request(wanted);
    expect(ok).toBe(true);
    granted.push(record.epoch);
  }
  expect(granted).toEqual([7, 8, 9, 20]);
  expect(await a.read()).toEqual({ epoch: 20, holder: A, inSync: [A], held: true });
}

async function runningLease(fixture: ArbiterUnderTest): Promise<void> {
  await acquire(fixture, A);
  const request = { candidate: B, epoch: term(9), inSync: [B], ttlMs: LONG_MS };
  for (const force of [false, true]) {
    const { ok, record } = await fixture.client(B).acquire({ ...request, force });
    expect(ok).toBe(false);
    expect(record).toEqual({ epoch: 1, holder: A, inSync: [A, B], held: true });
  }
}

async function inSyncOnly(fixture: ArbiterUnderTest): Promise<void> {
  const a = fixture.client(A);
  await acquire(fixture, A);
  const { ok, record } = await a.recordInSync({ holder: A, epoch: term(1), inSync: [] });
  expect([ok, record.inSync]).toEqual([true, [A]]);
  await a.release({ holder: A, epoch: term(1) });
  const refused = await acquire(fixture, B);
  expect(refused).toEqual({ ok: false, record: { ...record, held: false } });
  const request = { candidate: B, epoch: term(0), inSync: [C], ttlMs: LONG_MS, force: true };
  const forced = await fixture.client(B).acquire(request);
  expect(forced.record).toEqual({ epoch: 2, holder: B, inSync: [B, C], held: true });
  expect(forced.ok).toBe(true);
}

async function lateRequest(fixture: ArbiterUnderTest): Promise<void> {
  const b = fixture.client(B);
  const request = { candidate: B, epoch: term(0), inSync: [B], ttlMs: LONG_MS };
  expect((await b.acquire({ ...request, ifEpoch: term(1) })).ok).toBe(false);
  await acquire(fixture, A);
  await fixture.client(A).release({ holder: A, epoch: term(1) });
  const seen = (await b.read()).epoch;
  const { record } = await acquire(fixture, A);
  await fixture.client(A).release({ holder: A, epoch: record.epoch });
  for (const force of [false, true]) {
    const late = await b.acquire({ ...request, force, ifEpoch: seen });
    expect(late).toEqual({ ok: false, record: { ...record, held: false } });
  }
  const granted = await b.acquire({ ...request, ifEpoch: record.epoch });
  expect(granted).toEqual({ ok: true, record: { epoch: 3, holder: B, inSync: [B], held: true } });
}

/**
 * A standby added after the candidate's read may be the only one with later acknowledged writes.
 */
async function staleInSyncSet(fixture: ArbiterUnderTest): Promise<void> {
  const [a, b] = [fixture.client(A), fixture.client(B)];
  const request = { candidate: B, epoch: term(0), inSync: [B], ttlMs: LONG_MS };
  expect((await b.acquire({ ...request, ifInSync: [B] })).ok).toBe(false);
  await acquire(fixture, A);
  const { epoch, inSync: seen } = await b.read();
  const { record } = await a.recordInSync({ holder: A, epoch, inSync: [B, C] });
  await a.release({ holder: A, epoch });
  const refusal = { ok: false, record: { ...record, held: false } };
  for (const force of [false, true]) {
    for (const ifInSync of [seen, [], [A, B, C, id("d")], [B, B, C]]) {
      expect(await b.acquire({ ...request, force, ifEpoch: epoch, ifInSync })).toEqual(refusal);
    }
  }
  const granted = await b.acquire({ ...request, ifEpoch: epoch, ifInSync: [C, B, A] });
  expect(granted).toEqual({ ok: true, record: { epoch: 2, holder: B, inSync: [B], held: true } });
}

async function staleHolder(fixture: ArbiterUnderTest): Promise<void> {
  const a = fixture.client(A);
  await acquire(fixture, A);
  await a.release({ holder: A, epoch: term(1) });
  const { record } = await acquire(fixture, B);
  expect(record.epoch).toBe(2);
  const old = { holder: A, epoch: term(1) };
  const own = { holder: A, epoch: term(2) };
  for (const claim of [old, own]) {
    expect(await a.renew({ ...claim, ttlMs: LONG_MS })).toEqual({ ok: false, record });
    expect(await a.recordInSync({ ...claim, inSync: [A] })).toEqual({ ok: false, record });
    expect(await a.release(claim)).toEqual({ ok: false, record });
  }
  expect((await renew(fixture, B, 1)).ok).toBe(false);
  expect(await fixture.client(B).read()).toEqual(record);
}

async function fullTtl(fixture: ArbiterUnderTest): Promise<void> {
  const startMs = fixture.nowMs();
  await acquireBriefly(fixture, A);
  await waitForExpiry(fixture);
  expect(fixture.nowMs() - startMs).toBeGreaterThanOrEqual(fixture.ttlMs);
  const { record } = await acquire(fixture, B);
  expect(record).toEqual({ epoch: 2, holder: B, inSync: [A, B], held: true });
  expect((await renew(fixture, A, 1)).ok).toBe(false);
}

async function renewed(fixture: ArbiterUnderTest): Promise<void> {
  await acquireBriefly(fixture, A);
  let sentMs = 0;
  for (let quarter = 0; quarter < 8; quarter += 1) {
    await fixture.pass(fixture.ttlMs / 4);
    sentMs = fixture.nowMs();
    expect((await renew(fixture, A, 1, fixture.ttlMs)).ok).toBe(true);
  }
  await waitForExpiry(fixture);
  expect(fixture.nowMs() - sentMs).toBeGreaterThanOrEqual(fixture.ttlMs);
}

async function renewedAfterExpiry(fixture: ArbiterUnderTest): Promise<void> {
  await acquireBriefly(fixture, A);
  await waitForExpiry(fixture);
  const late = await renew(fixture, A, 1);
  expect(late).toEqual({ ok: true, record: { epoch: 1, holder: A, inSync: [A, B], held: true } });
  expect((await acquire(fixture, B)).ok).toBe(false);
}

async function longerTtl(fixture: ArbiterUnderTest): Promise<void> {
  await acquireBriefly(fixture, A);
  const ttlMs = 2 * fixture.ttlMs;
  const sentMs = fixture.nowMs();
  expect((await renew(fixture, A, 1, ttlMs)).ok).toBe(true);
  await waitForExpiry(fixture);
  expect(fixture.nowMs() - sentMs).toBeGreaterThanOrEqual(ttlMs);
}

async function recordedLate(fixture: ArbiterUnderTest): Promise<void> {
  await acquireBriefly(fixture, A);
  await waitForExpiry(fixture);
  const alone = { holder: A, epoch: term(1), inSync: [] };
  const { ok, record } = await fixture.client(A).recordInSync(alone);
  expect([ok, record]).toEqual([true, { epoch: 1, holder: A, inSync: [A], held: false }]);
  expect((await acquire(fixture, B)).ok).toBe(false);
}

async function released(fixture: ArbiterUnderTest): Promise<void> {
  const a = fixture.client(A);
  await acquire(fixture, A);
  const claim = { holder: A, epoch: term(1) };
  const done = await a.release(claim);
  expect(done).toEqual({ ok: true, record: { epoch: 1, holder: A, inSync: [A, B], held: false } });
  expect((await a.release(claim)).ok).toBe(true);
  expect((await renew(fixture, A, 1)).ok).toBe(false);
  expect((await a.recordInSync({ ...claim, inSync: [A] })).ok).toBe(false);
  expect((await acquire(fixture, B)).record).toMatchObject({ epoch: 2, holder: B, held: true });
}

/** Waits for the node's client to reconnect automatically. */
const reconnected = (fixture: ArbiterUnderTest, node: NodeId) =>
  fixture.until(
    async () =>
      (await fixture
        .client(node)
        .read()
        .catch(() => null)) !== null,
  );

async function survivesKill(fixture: ArbiterUnderTest): Promise<void> {
  const restart = async () => {
    await fixture.kill();
    await fixture.start();
    for (const node of [A, B, C]) await reconnected(fixture, node);
  };
  await acquire(fixture, A);
  await restart();
  expect((await acquire(fixture, B)).ok).toBe(false);
  expect((await renew(fixture, A, 1)).ok).toBe(true);
  await fixture.client(A).recordInSync({ holder: A, epoch: term(1), inSync: [C] });
  await restart();
  expect(await fixture.client(B).read()).toMatchObject({ epoch: 1, holder: A, inSync: [A, C] });
  await fixture.client(A).release({ holder: A, epoch: term(1) });
  await restart();
  expect((await renew(fixture, A, 1)).ok).toBe(false);
  expect((await acquire(fixture, B)).ok).toBe(false);
  expect((await acquire(fixture, C)).record).toMatchObject({ epoch: 2, holder: C, held: true });
}

async function unreachable(fixture: ArbiterUnderTest): Promise<void> {
  await acquire(fixture, A);
  await fixture.kill();
  const a = fixture.client(A);
  const claim = { holder: A, epoch: term(1) };
  for (const call of [
    () => acquire(fixture, A),
    () => renew(fixture, A, 1),
    () => a.recordInSync({ ...claim, inSync: [] }),
    () => a.release(claim),
    () => a.read(),
  ]) {
    await expect(call()).rejects.toMatchObject({ name: "ArbiterError", code: "UNREACHABLE" });
  }
  await fixture.start();
  await reconnected(fixture, A);
  expect(await a.read()).toMatchObject({ epoch: 1, holder: A, inSync: [A, B] });
}

async function watched(fixture: ArbiterUnderTest): Promise<void> {
  const seen: LeaseRecord[] = [];
  const stop = fixture.client(B).watch((record) => seen.push(record));
  const last = () => seen.at(-1);
  await fixture.until(async () => last()?.epoch === 0);
  await acquireBriefly(fixture, A);
  await fixture.until(async () => last()?.held === true);
  await fixture.client(A).recordInSync({ holder: A, epoch: term(1), inSync: [] });
  await fixture.until(async () => last()?.inSync.length === 1);
  await fixture.until(async () => last()?.held === false);
  expect(last()).toEqual({ epoch: 1, holder: A, inSync: [A], held: false });
  await fixture.kill();
  await fixture.start();
  await fixture.until(async () => (await acquire(fixture, A).catch(() => null))?.ok === true);
  await fixture.until(async () => (last()?.epoch ?? 0) >= 2);
  stop();
  stop();
  const notified = seen.length;
  await fixture.client(A).release({ holder: A, epoch: last()?.epoch as Term });
  await fixture.pass(fixture.ttlMs);
  expect(seen).toHaveLength(notified);
  for (const [at, record] of seen.entries()) expect(record).not.toEqual(seen[at - 1]);
}

async function clustersIsolated(fixture: ArbiterUnderTest): Promise<void> {
  const clusters = ["one", "two"];
  for (const [at, cluster] of clusters.entries()) {
    const request = { candidate: A, epoch: term(5 * (at + 1)), inSync: [], ttlMs: LONG_MS };
    expect((await fixture.client(A, cluster).acquire(request)).ok).toBe(true);
  }
  const epochs = clusters.map(async (cluster) => (await fixture.client(B, cluster).read()).epoch);
  expect(await Promise.all(epochs)).toEqual([5, 10]);
  const claim = { holder: A, epoch: term(5) };
  expect((await fixture.client(A, "two").release(claim)).ok).toBe(false);
  expect((await fixture.client(B).read()).epoch).toBe(0);
}

async function invalid(fixture: ArbiterUnderTest): Promise<void> {
  const a = fixture.client(A);
  const good = { candidate: A, epoch: term(0), inSync: [A], ttlMs: LONG_MS };
  const names = Array.from({ length: 64 }, (_, n) => id(`n${n}`));
  const bad: [RegExp, Partial<AcquireRequest>][] = [
    [/ttlMs/, { ttlMs: 0 }],
    [/ttlMs/, { ttlMs: 1.5 }],
    [/ttlMs/, { ttlMs: 600_001 }],
    [/inSync/, { inSync: names }],
    [/ifInSync/, { ifInSync: [...names, A] }],
    [/epoch/, { epoch: Number.MAX_SAFE_INTEGER as Term }],
  ];
  for (const [message, part] of bad) {
    const response = a.acquire({ ...good, ...part });
    await expect(response).rejects.toMatchObject({ code: "INVALID", message });
  }
  expect((await a.read()).epoch).toBe(0);
  expect((await a.acquire({ ...good, inSync: names.slice(1) })).record.inSync).toHaveLength(64);
}

async function closed(fixture: ArbiterUnderTest): Promise<void> {
  await acquire(fixture, A);
  const a = fixture.client(A);
  await Promise.all([a.close(), a.close()]);
  await expect(a.read()).rejects.toMatchObject({ code: "CLOSED" });
  expect(await fixture.client(B).read()).toMatchObject({ epoch: 1, holder: A });
}

const CASES: readonly (readonly [string, Test])[] = [
  [
    "AR-1 exactly one concurrent candidate gets the lease, and the others learn the holder",
    oneWinner,
  ],
  ["AR-2 each grant has a higher epoch, at least the requested one (FC-083)", epochsGrow],
  ["AR-3 a held lease is never granted to another node, even with force", runningLease],
  ["AR-4 AR-5 a candidate outside the in-sync set is refused unless forced", inSyncOnly],
  ["AR-18 a request with a stale epoch is refused, even with force (FC-087)", lateRequest],
  ["AR-19 a request with a stale in-sync set is refused, even with force (FC-087)", staleInSyncSet],
  ["AR-6 a stale holder cannot renew, release or change the in-sync set", staleHolder],
  ["AR-7 AR-8 a lease lasts for its full TTL and then expires", fullTtl],
  ["AR-7 a renewal restarts the TTL", renewed],
  ["AR-7 a renewal may request a longer TTL", longerTtl],
  ["AR-8 the holder can renew an expired lease until another node acquires it", renewedAfterExpiry],
  [
    "AR-8 the last holder can update the in-sync set until another node acquires the lease",
    recordedLate,
  ],
  ["AR-9 a released lease is free immediately, and its epoch cannot be renewed", released],
  ["AR-10 acknowledged changes survive a crash of the arbiter", survivesKill],
  ["AR-12 calls fail while the arbiter is down, and succeed after it restarts", unreachable],
  ["AR-13 a watch reports every change and expiry, and survives a restart", watched],
  ["AR-14 clusters are isolated from each other", clustersIsolated],
  ["AR-16 an out-of-range field is refused by name, and nothing changes", invalid],
  ["AR-17 close is idempotent and does not release the lease", closed],
];

/**
 * The test cases that every arbiter must pass. `open` supplies the clock and the fault injection.
 */
export function arbiterContract(open: () => Promise<ArbiterUnderTest>): readonly ArbiterCase[] {
  return CASES.map(([title, test]) => ({
    title,
    run: async () => {
      const fixture = await open();
      try {
        await test(fixture);
      } finally {
        await fixture.close();
      }
    },
  }));
}
