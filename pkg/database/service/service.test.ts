import { describe, expect, it } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import { createTestService } from "../../../test/support/service.ts";
import { parseTokens, SecretDigest } from "../../admin/auth/authentication.ts";
import type { Principal } from "../../admin/auth/principal.ts";
import { SERVICE_LIMITS } from "../../admin/limits.ts";
import { type NodeId, toLogIndex, toTerm } from "../../base/index.ts";
import { parseBookmark, toBookmark } from "../../replication/bookmark.ts";
import { problem } from "../../replication/catalogue.ts";
import { ReplicationError } from "../../replication/index.ts";
import { prometheusMetrics, systemRandom } from "../../runtime/node/index.ts";
import { parseTimeoutMs } from "./timeout.ts";

const time = new VirtualTime();
const setUp = (deps: Partial<Parameters<typeof createTestService>[0]> = {}) =>
  createTestService({ clock: time, timers: time, random: systemRandom, ...deps });
const put = (id: string) => [{ op: "put_node", id }];
const code = (run: () => unknown) => {
  try {
    run();
  } catch (error) {
    return (error as { code?: string }).code;
  }
  return "none";
};

describe("writes and reads", () => {
  it("SV-1 a write is validated, applied once under its id, and read at its bookmark", async () => {
    const { service } = setUp();
    await expect(service.write([{ op: "put_node" }])).rejects.toMatchObject({
      code: "INVALID",
      details: { field: "ops[0].id" },
    });
    const first = await service.write(put("a"), { requestId: "r" });
    const again = await service.write(put("a"), { requestId: "r" });
    expect(again.receipt.replayed).toBe(true);
    const more = (id: string, n: number) => [{ op: "put_node", id, properties: { n, m: 1 } }];
    await service.write(more("c", 1), { requestId: "s" });
    const reordered = [{ properties: { m: 1, n: 1 }, id: "c", op: "put_node" }];
    expect((await service.write(reordered, { requestId: "s" })).receipt.replayed).toBe(true);
    await expect(service.write(more("c", 2), { requestId: "s" })).rejects.toMatchObject({
      code: "KEY_REUSED",
    });
    await service.write(more("d", 1), { requestId: "q", isQuery: true });
    const run = await service.write(more("d", 2), { requestId: "q", isQuery: true });
    expect(run.receipt.replayed).toBe(true);
    for (const other of [put("b"), [{ op: "delete_node", id: "a" }], [...put("a"), ...put("b")]]) {
      const reused = service.write(other, { requestId: "r" });
      await expect(reused).rejects.toMatchObject({ code: "KEY_REUSED", outcome: "not_applied" });
    }
    expect(again.results).toEqual(first.results);
    const read = await service.getNode("a", { after: first.bookmark });
    expect(read.value?.id).toBe("a");
    await expect(service.write(put("a"), { requestId: "\n" })).rejects.toMatchObject({
      details: { field: "requestId" },
    });
  });

  it("SV-2 a bookmark round-trips its position, and invalid bookmarks are refused", () => {
    const position = { index: toLogIndex(2 ** 53 - 1), term: toTerm(7) };
    expect(parseBookmark(toBookmark(position))).toEqual(position);
    for (const text of [
      "",
      "nb1:",
      "nb1:1",
      "nb1:1:1:1",
      "nb1:-1:0",
      "nb1:zzzzzzzzzzz:1",
      "nb1:01:1",
    ]) {
      expect([text, code(() => parseBookmark(text))]).toEqual([text, "INVALID"]);
    }
  });

  it("timeouts are positive, bounded Go durations", () => {
    const limits = { field: "timeout", maxMs: 120_000 };
    expect(parseTimeoutMs("1m1.5s", limits)).toBe(61_500);
    expect(parseTimeoutMs(".5s", limits)).toBe(500);
    for (const text of ["", "5", "0s", "-1s", "3m", "1x", "NaNs"]) {
      expect([text, code(() => parseTimeoutMs(text, limits))]).toEqual([text, "INVALID"]);
    }
  });

  it("SV-4 returns OVERLOADED at its limits, and recovers afterwards", async () => {
    const { service, replicator } = setUp({ limits: { requestsInFlightMax: 1 } });
    const release = replicator.hold();
    const write = service.write(put("a"));
    await expect(service.write(put("b"))).rejects.toMatchObject({ code: "OVERLOADED" });
    await expect(service.getNode("a")).rejects.toMatchObject({ code: "OVERLOADED" });
    release();
    await write;
    expect([service.admission.requests, service.admission.bytes]).toEqual([0, 0]);
    await service.write(put("b"));
    service.close();
    await expect(service.write(put("c"))).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
  });
});

describe("large writes", () => {
  it("queue in order, let small writes pass, and are refused at their timeout", async () => {
    const limits = { largeCommandBytes: 1000, largeCommandsBytesMax: 2500 };
    const { service, replicator } = setUp({ limits });
    const large = (id: string) => [{ op: "put_node", id, properties: { x: "x".repeat(1000) } }];
    const release = replicator.hold();
    const done: string[] = [];
    const write = (id: string) =>
      service.write(large(id), id === "d" ? { timeoutMs: 50 } : {}).then(
        () => done.push(id),
        ({ code }) => done.push(`${id} ${code}`),
      );
    const writes = ["a", "b", "c", "d"].map(write);
    await time.advance(100);
    expect([done, service.admission.requests]).toEqual([["d OVERLOADED"], 3]);
    release();
    await Promise.all(writes);
    expect(done).toEqual(["d OVERLOADED", "a", "b", "c"]);
    expect([service.admission.requests, service.admission.bytes]).toEqual([0, 0]);
  });
});

describe("changes", () => {
  it("SV-5 a stream yields each change once, waits, and resumes at a position (FC-157)", async () => {
    const { service } = setUp();
    for (const id of ["a", "b", "c"]) await service.write(put(id));
    const { signal } = new AbortController();
    const request = { after: toLogIndex(1), follow: true, signal };
    const batches = (await service.changes(request))[Symbol.asyncIterator]();
    const first = await batches.next();
    expect(first.value.map(({ index }: { index: number }) => index)).toEqual([2, 3]);
    const next = batches.next();
    await settle();
    await service.write(put("d"));
    expect((await next).value.map(({ index }: { index: number }) => index)).toEqual([4]);
    service.close();
    expect((await batches.next()).done).toBe(true);
  });

  it("SV-5 a waiting stream stays open across any number of entries without changes", async () => {
    const { service } = createTestService(
      { clock: time, timers: time, random: systemRandom },
      { rememberedRequestsMax: 4 },
    );
    const { signal } = new AbortController();
    await service.write(put("a"));
    const request = { after: toLogIndex(1), follow: true, signal };
    const next = (await service.changes(request))[Symbol.asyncIterator]().next();
    for (let entry = 0; entry < 6; entry += 1) {
      const refused = service.write([{ op: "patch_node", id: "none", properties: { n: 1 } }]);
      await expect(refused).rejects.toMatchObject({ code: "NOT_FOUND" });
      await time.advance(50);
    }
    await service.write(put("b"));
    expect((await time.run(next, { ticksMax: 100 })).value).toMatchObject([{ index: 8 }]);
  });

  it("SV-5 an abort ends the wait, and polling finds writes that bypassed the service", async () => {
    const { service, replicator } = setUp();
    const abort = new AbortController();
    const request = { after: toLogIndex(0), follow: true, signal: abort.signal };
    const batches = (await service.changes(request))[Symbol.asyncIterator]();
    const next = batches.next();
    await settle();
    const { service: other } = setUp({ replicator, storage: replicator.storage });
    await other.write(put("a"));
    expect((await time.run(next, { ticksMax: 100 })).value).toMatchObject([{ index: 1 }]);
    const last = batches.next();
    await settle();
    abort.abort();
    expect((await last).done).toBe(true);
  });
});

describe("authentication", () => {
  it("SV-6 a tokens file assigns roles, reports bad lines by number, and leaks no secret (FC-172)", () => {
    const policy = parseTokens("admin ops 0123456789abcdef # ops\nread app fedcba9876543210\n");
    const { service } = setUp({ authentication: policy });
    const { authenticator } = service;
    const ops = authenticator.authenticate({ kind: "bearer", token: "0123456789abcdef" }, "x");
    const app = { kind: "basic", user: "any", password: "fedcba9876543210" } as const;
    expect(ops).toEqual({ name: "ops", role: "admin" });
    const reader = authenticator.authenticate(app, "x") as Principal;
    authenticator.authorize(reader, "read");
    expect(code(() => authenticator.authorize(reader, "write"))).toBe("FORBIDDEN");
    expect(() => parseTokens("admin ops\n")).toThrow("line 1");
    expect(() => parseTokens('admin ops "0123456789abcdef"\n')).toThrow("line 1: quotes");
    expect(() => parseTokens("admin ops $THE_TOKEN_OF_OPS")).toThrow("expands no variables");
    expect(() => parseTokens("admin ops 0123456789abcdefg\nroot x 1")).toThrow("line 2");
    const shown = `${JSON.stringify(policy)} ${SecretDigest.of("hunter2")}`;
    expect(shown).not.toContain("0123456789abcdef");
    expect(shown).toContain("[redacted]");
  });

  it("SV-7 rate limits a guessing address, but not others, and the limit expires (FC-171, FC-176)", async () => {
    const clock = { now: 0, monotonicMs: () => clock.now, wallMs: () => 0 };
    const { service } = setUp({
      clock,
      authentication: parseTokens("write app 0123456789abcdef"),
    });
    const guess = (token: string, source: string) =>
      code(() => service.authenticator.authenticate({ kind: "bearer", token }, source));
    for (let n = 0; n < 10; n += 1) expect(guess(`bad${n}`, "here")).toBe("UNAUTHENTICATED");
    expect(guess("0123456789abcdef", "here")).toBe("OVERLOADED");
    expect(guess("0123456789abcdef", "there")).toBe("none");
    clock.now += 6000;
    expect(guess("0123456789abcdef", "here")).toBe("none");
    for (let n = 0; n < 10; n += 1) guess(`worse${n}`, "here");
    expect(guess("0123456789abcdef", "here")).toBe("none");
  });

  it("SV-7 a client that repeats a stale token locks out no other client", async () => {
    const authentication = parseTokens("monitor probe 0123456789abcdef");
    const { service } = setUp({ authentication });
    const sign = (token: string) =>
      service.authenticator.authenticate({ kind: "bearer", token }, "proxy");
    for (let n = 0; n < 100; n += 1) expect(code(() => sign("old"))).toBe("UNAUTHENTICATED");
    const probe = sign("0123456789abcdef") as Principal;
    expect(code(() => service.authenticator.authorize(probe, "monitor"))).toBe("none");
    expect(code(() => service.authenticator.authorize(probe, "read"))).toBe("FORBIDDEN");
  });
});

describe("operators", () => {
  it("each health check gives its reason, also on a timeout", async () => {
    const { service, replicator } = setUp();
    const problems = [problem("disk_low", "low"), problem("no_leader", "none")];
    replicator.healthOverride = { problems };
    const failed = (await service.checks()).filter(({ ok }) => !ok).map(({ name }) => name);
    expect(failed).toEqual(["disk", "leader"]);
    replicator.health = () => new Promise(() => {});
    const asked = service.checks(["loop", "storage"]);
    expect(await time.run(asked, { ticksMax: 100 })).toEqual([
      { name: "loop", ok: false, reason: "no response within 2 s" },
      { name: "storage", ok: true, reason: null },
    ]);
  });

  it("history keeps the newest events, and listeners get each one", async () => {
    const { service, replicator } = setUp({ limits: { historyEventsMax: 2 } });
    const received: unknown[] = [];
    const stop = service.onEvent((event) => received.push(event));
    for (const term of [1, 2, 3]) {
      replicator.emit({ kind: "role", role: "leader", term: toTerm(term), at: term });
    }
    stop();
    expect(service.history().map(({ sequence }) => sequence)).toEqual([2, 3]);
    expect(received).toHaveLength(3);
  });

  it("verify matches the incremental digest against the rows; commands of other modes are refused", async () => {
    const { service, replicator } = setUp();
    await service.write(put("a"));
    expect(await service.verify()).toMatchObject({ equal: true, differing: [] });
    const { storage } = replicator;
    const digest = storage.digest();
    const wrong = { ...digest, shards: digest.shards.map((sum, at) => (at === 7 ? sum + 1 : sum)) };
    const damaged = setUp({ storage: Object.assign(storage, { recomputeDigest: () => wrong }) });
    expect(await damaged.service.verify()).toMatchObject({ equal: false, differing: [7] });
    const apart = { equal: false, result: "different" };
    const replicated = setUp({ verifyReplicas: async () => apart });
    expect(await replicated.service.verify()).toMatchObject({
      equal: false,
      differing: [],
      replicas: apart,
    });
    const leaderless = setUp({
      verifyReplicas: async () => {
        throw new ReplicationError("NO_LEADER", "no leader is known");
      },
    });
    expect(await leaderless.service.verify()).toMatchObject({
      equal: false,
      differing: [],
      result: "unknown",
      replicas: { result: "unknown", reason: "no leader is known" },
    });
    await expect(service.administer("promote", {})).rejects.toMatchObject({
      code: "CONFLICT",
      message: '"promote" needs mode ha_standby; this node runs standalone',
    });
  });

  it("a running verification reports progress, and concurrent callers share its report", async () => {
    const { service: writer, replicator } = setUp();
    await writer.write(put("a"));
    const { storage } = replicator;
    const [reading, through] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    let runs = 0;
    const recomputeDigest = async (read?: Int32Array) => {
      runs += 1;
      read?.fill(1);
      reading.resolve();
      await through.promise;
      return storage.digest();
    };
    const { service } = setUp({ storage: Object.assign(storage, { recomputeDigest }) });
    expect(await service.verification()).toEqual({ running: false });
    const reports = [service.verify(), service.verify()];
    await reading.promise;
    expect(await service.verification()).toMatchObject({ running: true, read: 1, of: 1 });
    through.resolve();
    const [report, same] = await Promise.all(reports);
    expect([runs, same]).toEqual([1, report]);
    expect(await service.verification()).toEqual({ running: false, report });
  });

  it("verify gives no verdict on digests of different positions (FC-123, FC-124)", async () => {
    const { service, replicator } = setUp();
    await service.write(put("a"));
    const { storage } = replicator;
    const busy = setUp({
      storage: Object.assign(storage, {
        recomputeDigest: async () => {
          await service.write(put("b"));
          return storage.digest();
        },
      }),
    });
    await expect(busy.service.verify()).rejects.toMatchObject({ code: "CONFLICT" });
  });

  it("counts writes by outcome, and records the latency of acknowledged ones", async () => {
    const metrics = prometheusMetrics();
    const { service, replicator } = setUp({ metrics });
    await service.write(put("a"), { requestId: "r" });
    await service.write(put("a"), { requestId: "r" });
    await expect(service.write([{ op: "no" }])).rejects.toThrow();
    replicator.refuse = new ReplicationError("COMMIT_UNKNOWN", "nobody knows");
    await expect(service.write(put("b"))).rejects.toThrow();
    for (let scrape = 0; scrape < 2; scrape += 1) {
      await service.refreshMetrics();
      const text = await metrics.text();
      for (const outcome of ["applied", "replayed", "refused", "unknown"]) {
        expect(text).toContain(`nornicdb_proposals_total{outcome="${outcome}"} 1\n`);
      }
      expect(text).toContain("nornicdb_commit_duration_seconds_count 2\n");
    }
  });

  it("metrics follow the node's state; a node with a full disk does not count as writable (FC-100)", async () => {
    const metrics = prometheusMetrics();
    const { service, replicator } = setUp({ metrics });
    const peer = {
      id: "n2",
      address: "n2:1",
      role: "follower",
      healthy: false,
      lag: 3,
      state: "x",
      lastContactMs: 1,
    };
    replicator.healthOverride = { lagEntries: 3, lagMs: 1500, term: toTerm(4), peers: [peer] };
    await service.refreshMetrics();
    expect(await metrics.text()).toContain("nornicdb_replication_is_leader 1\n");
    replicator.healthOverride = {
      ...replicator.healthOverride,
      state: "read_only",
      problems: [problem("disk_low", "the disk is full")],
    };
    await service.refreshMetrics();
    const text = await metrics.text();
    for (const line of [
      'nornicdb_replication_mode{mode="standalone"} 1',
      "nornicdb_replication_is_leader 0",
      'nornicdb_ready{check="disk"} 0',
      'nornicdb_ready{check="log"} 1',
      "nornicdb_replication_lag_entries 3",
      "nornicdb_replication_lag_seconds 1.5",
      "nornicdb_raft_term 4",
      'nornicdb_peer_healthy{peer="n2"} 0',
    ]) {
      expect(text).toContain(`${line}\n`);
    }
    replicator.healthOverride = { peers: [{ ...peer, id: "n3" }] };
    await service.refreshMetrics();
    expect(await metrics.text()).not.toContain('peer="n2"');
  });

  it("metrics promptly report an unresponsive store or node, and keep the last known values", async () => {
    const metrics = prometheusMetrics();
    const { service, replicator } = setUp({ metrics });
    replicator.healthOverride = { term: toTerm(4) };
    await service.refreshMetrics();
    const scrape = async () => {
      const scraped = service.refreshMetrics();
      await time.advance(SERVICE_LIMITS.scrapeWaitMs);
      await scraped;
      return metrics.text();
    };
    const silent = () => new Promise<never>(() => {});
    Object.assign(replicator.storage, { getWALPosition: silent });
    const text = await scrape();
    expect(text).toContain('nornicdb_ready{check="storage"} 0\n');
    expect(text).toContain('nornicdb_ready{check="loop"} 1\n');
    replicator.health = silent;
    const later = await scrape();
    expect(later).toContain('nornicdb_ready{check="loop"} 0\n');
    expect(later).toContain("nornicdb_raft_term 4\n");
  });

  it("counts a leader change once per leader and term", async () => {
    const metrics = prometheusMetrics();
    const { replicator } = setUp({ metrics });
    const tell = (leaderId: string | null, term: number) =>
      replicator.emit({
        kind: "leader",
        leaderId: leaderId as NodeId | null,
        term: toTerm(term),
        at: 0,
      });
    for (const [leader, term] of [
      [null, 1],
      ["n1", 1],
      ["n1", 1],
      [null, 2],
      ["n2", 2],
      ["n2", 3],
    ] as const) {
      tell(leader, term);
    }
    expect(await metrics.text()).toContain("nornicdb_cluster_leader_changes_total 3\n");
  });

  it("cluster health comes from the leader, or from this node if the leader does not respond", async () => {
    let silent = false;
    const { service, replicator } = setUp({
      leaderHealth: async () => {
        if (silent) throw new ReplicationError("COMMIT_UNKNOWN", "no answer");
        return { ...(await replicator.health()), nodeId: "n2" as NodeId };
      },
    });
    expect((await service.clusterHealth()).nodeId).toBe("n1");
    replicator.healthOverride = { isLeader: false, leaderId: "n2" as NodeId };
    expect((await service.clusterHealth()).nodeId).toBe("n2");
    silent = true;
    expect((await service.clusterHealth()).nodeId).toBe("n1");
    silent = false;
    replicator.healthOverride = { isLeader: false, leaderId: null };
    expect((await service.clusterHealth()).nodeId).toBe("n1");
  });

  it("listeners receive lag changes; a listener beyond the limit gets OVERLOADED", async () => {
    const { service, replicator } = setUp({ limits: { eventListenersMax: 1, lagPollMs: 10 } });
    const lags: number[] = [];
    const stop = service.onEvent((event) => {
      if (event.kind === "lag") lags.push(event.lagEntries);
    });
    expect(code(() => service.onEvent(() => {}))).toBe("OVERLOADED");
    for (const lagEntries of [0, 5, 5, 2]) {
      replicator.healthOverride = { lagEntries };
      await time.advance(10);
    }
    expect(lags).toEqual([0, 5, 2]);
    stop();
    service.close();
  });

  it("SV-5 a stream beyond the limit gets OVERLOADED, and ending one frees its slot", async () => {
    const { service } = setUp({ limits: { changeStreamsMax: 1 } });
    const { signal } = new AbortController();
    const request = { after: toLogIndex(0), follow: false, signal };
    const open = (await service.changes(request))[Symbol.asyncIterator]();
    await expect(service.changes(request)).rejects.toMatchObject({ code: "OVERLOADED" });
    expect((await open.next()).done).toBe(true);
    const left = (await service.changes(request))[Symbol.asyncIterator]();
    await left.return?.();
    await service.changes(request);
  });

  it("SV-5 opening a stream at a compacted position fails with COMPACTED (FC-157)", async () => {
    const { service } = createTestService(
      { clock: time, timers: time, random: systemRandom },
      { rememberedRequestsMax: 2 },
    );
    for (const id of ["a", "b", "c", "d"]) await service.write(put(id));
    const { signal } = new AbortController();
    const from = (after: number) =>
      service.changes({ after: toLogIndex(after), follow: false, signal });
    await expect(from(0)).rejects.toMatchObject({ code: "COMPACTED", outcome: "not_applied" });
    for await (const batch of await from(2))
      expect(batch.map(({ index }) => index)).toEqual([3, 4]);
  });
});
