import { describe, expect, it } from "vitest";
import { stubNode } from "../../../../test/support/nornicctl.ts";

const NOW = Date.now();
const MINUTE = 60_000;

const health = (id: string, more = {}) => ({
  mode: "raft",
  nodeId: id,
  isLeader: false,
  state: "ready",
  reason: null,
  term: 3,
  lagEntries: 0,
  lastIndex: 9,
  appliedIndex: 9,
  peers: [],
  ...more,
});

const event = (at: number, name: string, epoch: number, cause: string, more = {}) => ({
  at: NOW + at,
  event: name,
  epoch,
  cause,
  ...more,
});

const minute = (at: number, more = {}) => ({
  at: NOW + at,
  writes: 0,
  writeMs: 0,
  writeMsMax: 0,
  syncs: 0,
  syncMs: 0,
  syncMsMax: 0,
  ...more,
});

/** n3 was the leader, was killed and has restarted; n2 took over. */
const DIAGNOSTICS = {
  n1: { health: health("n1"), failovers: [], pace: [] },
  n2: {
    health: health("n2", { isLeader: true }),
    http: "http://127.0.0.1:7475",
    failovers: [
      event(-10 * MINUTE, "became_leader", 3, "n3 has been silent for 1.2 s"),
      event(-10 * MINUTE, "leader_ready", 3, "from entry 11 on; writes paused for 1.3 s"),
    ],
    pace: [minute(-10 * MINUTE, { writes: 2, writeMs: 1310, writeMsMax: 1300 })],
  },
  n3: {
    health: health("n3"),
    failovers: [
      event(-20 * MINUTE, "became_leader", 2, "first leader of the cluster"),
      event(-9 * MINUTE, "started", 2, "the previous process was killed or crashed"),
    ],
    pace: [],
  },
};

const explained = async (accounts: object, topic: string) =>
  (await (await stubNode(accounts)).ctl("explain", topic)).out;

describe("nornicctl explain", () => {
  it("reports the leader and reconstructs the last failover from all members' histories", async () => {
    const { ctl, requests } = await stubNode(DIAGNOSTICS);
    const { exit, out } = await ctl("explain");
    expect([exit, requests]).toEqual([0, [["GET", "/admin/accounts", ""]]]);
    expect(out).toMatch(
      /^ {2}n2 has been the leader since \S+, for 10 min: n3 has been silent for 1\.2 s\.$/m,
    );
    expect(out).toMatch(/^ {2}\S+: n2 became leader: n3 has been silent for 1\.2 s\.$/m);
    expect(out).toContain("n3 reports: the previous process was killed or crashed (");
    expect(out).toContain("  Writes paused for 1.3 s.\n");
    expect(out).toContain("  No acknowledged write was lost: a majority had each of them.\n");
    const json = JSON.parse((await ctl("explain", "failover", "--json")).out);
    expect(json.answers).toMatchObject([
      { topic: "failover", lines: [/./, /./, /./, /./].map(() => expect.any(String)) },
    ]);
  });

  it("names the setting without which a node can never elect a leader", async () => {
    const faultTolerance = { remedy: "set cluster.raft.join" };
    const n1 = { ...DIAGNOSTICS.n1, health: health("n1", { faultTolerance }) };
    expect(await explained({ n1 }, "leader")).toContain("next: set cluster.raft.join\n");
  });

  it("does not confuse an unreachable leader with its predecessor", async () => {
    const seen = [event(-12 * MINUTE, "leader_changed", 3, "following n1")];
    const n2 = {
      health: health("n2", { isLeader: true }),
      failovers: [...seen, event(-5, "became_leader", 4, "n1 has been silent for 1.1 s")],
    };
    const handed = event(-12 * MINUTE, "became_follower", 3, "handed over to n1");
    const n3 = { ...DIAGNOSTICS.n3, failovers: [DIAGNOSTICS.n3.failovers[0], handed] };
    const out = await explained({ n1: { silent: "n1 did not answer" }, n2, n3 }, "failover");
    expect(out).toContain("  n1 does not answer; check its log.\n");
    expect(out).toContain("next: start n1\n");
    expect(out).not.toContain("n3 says");
  });

  it("does not report a planned handover as a failover", async () => {
    const planned = event(-5, "became_leader", 4, "n2 handed over");
    const n1 = {
      ...DIAGNOSTICS.n1,
      health: health("n1", { isLeader: true }),
      failovers: [planned],
    };
    const first = { ...DIAGNOSTICS.n2, health: health("n2"), failovers: [] };
    const out = await explained({ n1, n2: first, n3: DIAGNOSTICS.n3 }, "failover");
    expect(out).toContain("No member has recorded a failover.");
    expect(out).toContain("n2 handed over to n1; this was planned, and nothing was lost.");
  });

  it("reports a pair's salvaged writes and the command that shows them", async () => {
    const pair = { mode: "ha_standby" };
    const lost = { entries: 3, salvage: "5-2-17" };
    const out = await explained(
      {
        a: {
          health: health("a", pair),
          http: "http://127.0.0.1:7474",
          failovers: [
            event(-9, "became_primary", 1, "first primary of the pair"),
            event(-2, "salvaged", 2, "b took over without them", lost),
          ],
        },
        b: {
          health: health("b", { ...pair, isLeader: true }),
          failovers: [event(-5, "became_primary", 2, "a has been silent for 2 s")],
        },
      },
      "failover",
    );
    expect(out).toContain("  3 entries that only a had are kept in a salvage file.\n");
    expect(out).toContain("next: nornicctl --endpoint http://127.0.0.1:7474 salvage show 5-2-17\n");
  });

  it("without a leader, lists the unreachable members and the way to restore writes", async () => {
    const silent = { silent: "b did not answer: it is away" };
    const a = { health: health("a", { mode: "ha_standby" }), http: "http://127.0.0.1:7474" };
    const out = await explained({ a, b: silent }, "leader");
    expect(out).toContain("There is no leader: writes are blocked.\n  b does not answer.\n");
    expect(out).toContain(
      "next: start b; or, if b stays stopped: nornicctl --endpoint http://127.0.0.1:7474 promote --others-stopped\n",
    );
  });

  it("explains a node's lag: unreachable, receiving a snapshot, slow disk or still applying", async () => {
    const peers = [
      { id: "n1", lag: 7, lastContactMs: 0, state: "snapshot" },
      { id: "n3", lag: null, lastContactMs: 4_000 },
    ];
    const n2 = { ...DIAGNOSTICS.n2, health: health("n2", { isLeader: true, peers }) };
    const away = await explained({ ...DIAGNOSTICS, n2, n3: { silent: "no" } }, "lag");
    expect(away).toContain("n1 is 7 entries behind: it is receiving a snapshot.");
    expect(away).toContain("n3 has not answered for 4 s: it is stopped or unreachable.");
    const lags = (more: object, pace: readonly object[] = []) =>
      explained(
        { ...DIAGNOSTICS, n1: { ...DIAGNOSTICS.n1, health: health("n1", more), pace } },
        "lag",
      );
    expect(await lags({})).toContain("No node is lagging.");
    const slow = await lags({ lagEntries: 5 }, [minute(-1, { syncs: 2, syncMs: 800 })]);
    expect(slow).toContain("n1 is 5 entries behind: its disk is slow, an fsync takes 400 ms.");
    expect(slow).toContain("next: nornicctl doctor, on its machine");
    expect(await lags({ lagEntries: 5, appliedIndex: 4 })).toContain("still applying them");
  });

  it("explains the lag of another region", async () => {
    const us = { region: "us", state: "asking", lagEntries: 3, lagMs: 9_000, reason: null };
    const eu = health("n2", { mode: "multi_region", isLeader: true, regions: [us] });
    const out = await explained({ n2: { health: eu } }, "lag");
    expect(out).toContain(
      "region us is 3 changes behind, the oldest is 9 s old: it does not answer.",
    );
    expect(out).toContain("next: nornicctl region status\n");
  });

  it("attributes the slowest writes to a leader change or a slow disk", async () => {
    const paused = await explained(DIAGNOSTICS, "writes");
    expect(paused).toContain("There were no writes in the last 5 min.");
    expect(paused).toMatch(
      /took 1\.3 s, at \S+Z: the leader changed then, writes paused for 1\.3 s/,
    );
    const slow = minute(-1, {
      writes: 4,
      writeMs: 2_000,
      writeMsMax: 900,
      syncs: 4,
      syncMsMax: 850,
    });
    const busy = await explained(
      { ...DIAGNOSTICS, n2: { ...DIAGNOSTICS.n2, pace: [slow] } },
      "writes",
    );
    expect(busy).toContain("4 writes took 500 ms on average, the slowest 900 ms.");
    expect(busy).toContain("the disk of n2 took 850 ms for one fsync");
  });
});
