import { describe, expect, it } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { ConfiguredNodes, type Settings } from "./configured-nodes.ts";

const THREE = ["n1", "n2", "n3"];
const peers = (ids: readonly string[]): string => ids.map((id) => `${id}:${id}:7688`).join();
const ONCE = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: peers(THREE) };
const TRUE = { ...ONCE, RAFT_BOOTSTRAP: "true" };
const JOIN = { RAFT_JOIN: "n1:7688,n2:7688,n3:7688" };
const SETTLE_MS = 6_000;
const SEEDS = Array.from({ length: runsOf(4) }, (_, at) => at + Number(process.env.SIM_SEED ?? 1));

async function running(seed = 1) {
  const nodes = new ConfiguredNodes(seed);
  await nodes.start(THREE, ONCE);
  await nodes.write("first");
  await nodes.time.advance(500);
  const leader = await nodes.leader();
  const [follower, other] = THREE.filter((id) => id !== leader) as [string, string];
  return { nodes, leader, follower, other };
}

async function expectVoters(
  nodes: ConfiguredNodes,
  ids: readonly string[],
  key = "first",
): Promise<void> {
  await nodes.time.advance(SETTLE_MS);
  expect(await nodes.voters()).toEqual(ids);
  for (const id of ids) expect(await nodes.has(id, key), `${id} has ${key}`).toBe(true);
}

async function expectWaiting(
  nodes: ConfiguredNodes,
  ids: readonly string[],
  reason: RegExp,
): Promise<void> {
  await nodes.time.advance(SETTLE_MS);
  for (const id of ids) {
    const health = await nodes.health(id);
    expect(health).toMatchObject({ healthy: false, leaderId: null, lastIndex: 0 });
    expect(health.reason).toMatch(reason);
  }
}

describe("bootstrap: once", () => {
  it("RA-44 waits for every initial member", async () => {
    const nodes = new ConfiguredNodes();
    await nodes.start(["n1", "n2"], ONCE);
    await expectWaiting(nodes, ["n1", "n2"], /^waiting for n3: /);
    await nodes.start(["n3"], ONCE);
    await nodes.write("first");
    await expectVoters(nodes, THREE);
  });

  it.each(THREE)(
    "RA-44 two emptied nodes wait for %s, and join it after its recovery",
    async (survivor) => {
      const { nodes } = await running();
      const emptied = THREE.filter((id) => id !== survivor);
      nodes.kill(survivor);
      nodes.wipe(...emptied);
      await nodes.start(emptied, ONCE);
      await expectWaiting(nodes, emptied, new RegExp(`^waiting for ${survivor}`));
      await nodes.start([survivor], ONCE);
      await expectWaiting(nodes, emptied, new RegExp(`^${survivor} has data .* recover --yes`));
      expect((await nodes.health(survivor)).reason).toMatch(/n\d and n\d .* recover --yes/);
      await nodes.recover(survivor);
      await nodes.start([survivor], ONCE);
      await expectVoters(nodes, THREE);
    },
  );

  it("RA-44 a later member with data keeps the emptied initial members from bootstrapping", async () => {
    const { nodes } = await running();
    await nodes.start(["n4"], ONCE);
    await expectVoters(nodes, [...THREE, "n4"]);
    nodes.wipe(...THREE);
    await nodes.start(THREE, ONCE);
    await expectWaiting(nodes, THREE, /^n4 has data/);
    nodes.kill("n4");
    await expectWaiting(nodes, THREE, /^n4 has data/);
  });

  it("RA-63 a founder without peers gets no further member, and no member loses its peers", async () => {
    const nodes = new ConfiguredNodes();
    const lone = { ...ONCE, RAFT_PEERS: peers(["n1"]) };
    await nodes.start(["n1"], lone);
    await nodes.write("first");
    await nodes.start(["n2", "n3"], { RAFT_JOIN: "n1:7688" });
    await expectWaiting(nodes, ["n2", "n3"], /not added: n1 .* second database.*raft\.peers/);
    nodes.kill("n1");
    await nodes.start(["n1"], ONCE);
    await expectVoters(nodes, THREE);
    nodes.kill("n1");
    await expect(nodes.start(["n1"], lone)).rejects.toThrow(/has other members.*second database/);
  });

  it("RA-44 refuses different peer lists", async () => {
    const nodes = new ConfiguredNodes();
    await nodes.start(["n1", "n2"], ONCE);
    await nodes.start(["n3"], { ...ONCE, RAFT_PEERS: peers(["n2", "n3"]) });
    await expectWaiting(nodes, THREE, /lists the initial members .* same cluster.raft.peers/);
  });

  it.each<[string, Settings, Settings]>([
    ["false", { RAFT_BOOTSTRAP: "false" }, ONCE],
    ["true", TRUE, ONCE],
    ["join", JOIN, ONCE],
    ["true, and the others false, as in NornicDB", TRUE, { ...ONCE, RAFT_BOOTSTRAP: "false" }],
    ["true, and the others join", TRUE, JOIN],
  ])("RA-44 forms one cluster if one member has %s", async (_, first, others) => {
    const nodes = new ConfiguredNodes();
    await nodes.start(["n1"], first);
    await nodes.start(["n2", "n3"], others);
    await nodes.write("first");
    await expectVoters(nodes, THREE);
  });

  it("RA-44 with bootstrap: true, two emptied members of three form no second cluster", async () => {
    const { nodes } = await running();
    nodes.kill("n3");
    nodes.wipe("n1", "n2");
    await nodes.start(["n1", "n2"], TRUE);
    await expectWaiting(nodes, ["n1", "n2"], /^waiting for n3/);
  });

  it.each(SEEDS)(
    "RA-44 survives crashes and one wipe during the bootstrap: seed %i",
    async (seed) => {
      const nodes = new ConfiguredNodes(seed);
      await nodes.start(THREE, ONCE);
      await nodes.until("the first entry", () => nodes.events.includes("n1 founded"));
      const wipeAt = nodes.random.below(3);
      for (let round = 0; round < 3; round += 1) {
        await nodes.time.advance(nodes.random.below(400));
        const id = nodes.random.pick(THREE);
        if (round === wipeAt) nodes.wipe(id);
        else nodes.kill(id);
        await nodes.start([id], ONCE);
      }
      await nodes.write("first");
      await expectVoters(nodes, THREE);
    },
  );
});

describe("a failure right after the bootstrap", () => {
  it.each(SEEDS)(
    "RA-18 the first leader may fail as soon as it is elected: seed %i",
    async (seed) => {
      for (const settings of [ONCE, TRUE]) {
        for (const event of ["became_leader", "leader_ready"]) {
          const nodes = new ConfiguredNodes(seed);
          await nodes.start(THREE, settings);
          const first = () => THREE.find((id) => nodes.events.includes(`${id} ${event}`));
          await nodes.until(event, () => first() !== undefined);
          nodes.kill(first() as string);
          await expect(nodes.write("after")).resolves.toBeUndefined();
        }
      }
    },
  );

  it("RA-18 counts the vote of an initial member that no leader has reached", async () => {
    const nodes = new ConfiguredNodes();
    await nodes.start(THREE, TRUE);
    await nodes.until("the first entry", () => nodes.events.includes("n1 founded"));
    nodes.kill("n3");
    await nodes.write("first");
    nodes.kill(await nodes.leader());
    await nodes.start(["n3"], TRUE);
    await nodes.write("second");
  });
});

describe("joining by address", () => {
  it("RA-45 joins through a follower, and not again after its removal", async () => {
    const { nodes, leader, follower } = await running();
    const settings = { RAFT_JOIN: `absent:7688,${follower}:7688` };
    await nodes.start(["n4"], settings);
    await expectVoters(nodes, [...THREE, "n4"]);
    await nodes.run(nodes.node(leader).replicator.order("remove member", { node_id: "n4" }));
    await expectVoters(nodes, THREE);
    nodes.kill("n4");
    await nodes.start(["n4"], settings);
    await expectVoters(nodes, THREE);
  });

  it("RA-45 a configured learner never becomes a voter", async () => {
    const { nodes } = await running();
    await nodes.start(["n4"], { ...JOIN, RAFT_LEARNER: "true" });
    await expectVoters(nodes, THREE);
    expect(await nodes.has("n4", "first")).toBe(true);
    expect(nodes.events).not.toContain("n4 learner_demoted");
  });

  it("RA-45 asks again if the entry that adds it is lost with its leader", async () => {
    const { nodes, leader, follower, other } = await running();
    nodes.kill(follower, other);
    await nodes.start(["n4"], { RAFT_JOIN: JOIN.RAFT_JOIN });
    await nodes.until("contact", () => nodes.events.includes("n4 leader_changed"));
    await nodes.time.advance(500);
    nodes.kill(leader);
    await nodes.start([follower, other], ONCE);
    await nodes.leader();
    await expectVoters(nodes, [follower, other, "n4"]);
  });

  it.each(SEEDS)("RA-45 two nodes join while any node crashes: seed %i", async (seed) => {
    const { nodes } = await running(seed);
    const all = [...THREE, "n4", "n5"];
    await nodes.start(["n4", "n5"], JOIN);
    for (let round = 0; round < 4; round += 1) {
      await nodes.time.advance(nodes.random.below(400));
      const id = nodes.random.pick(all);
      nodes.kill(id);
      await nodes.start([id], THREE.includes(id) ? ONCE : JOIN);
    }
    await nodes.leader();
    await expectVoters(nodes, all);
  });

  it.each<[Settings, RegExp]>([
    [{ SECRET: "the secret of another simulated cluster" }, /^cannot join: .*secrets differ/],
    [{ RAFT_CLUSTER_ID: "other" }, /^cannot join: .*cluster "other"/],
    [{ RAFT_JOIN: "absent:7688" }, /^cannot join: no member responds .*absent:7688/],
    [{ ADVERTISE_ADDR: "wrong:7688" }, /waiting for the leader to connect to wrong:7688/],
    [{ ADVERTISE_ADDR: "n3:7688" }, /n3:7688 is the address of n3; .* member remove n3/],
    [{ NODE_ID: "n3" }, /^cannot join: n3 is already a member at n3:7688/],
  ])("RA-45 reports why %o cannot join", async (settings, reason) => {
    const { nodes } = await running();
    await nodes.start(["n4"], { ...JOIN, ...settings });
    await expectWaiting(nodes, ["n4"], reason);
    expect(await nodes.voters()).toEqual(THREE);
  });
});

describe("a converted standalone node", () => {
  async function converted(): Promise<ConfiguredNodes> {
    const nodes = new ConfiguredNodes();
    await nodes.start(["n1"], { MODE: "standalone" });
    await nodes.write("first");
    await nodes.write("second");
    await nodes.recover("n1");
    await nodes.start(["n1"], JOIN);
    await nodes.start(["n2", "n3"], JOIN);
    await expectVoters(nodes, THREE);
    return nodes;
  }

  it("RA-45 does not bootstrap again on an emptied disk", async () => {
    const nodes = await converted();
    nodes.kill("n2", "n3");
    nodes.wipe("n1");
    await nodes.start(["n1"], JOIN);
    await expectWaiting(nodes, ["n1"], /no member responds/);
    await nodes.start(["n2", "n3"], JOIN);
    await expectVoters(nodes, THREE);
  });

  it("RA-46 its first write replaces the bootstrap entry of an emptied member", async () => {
    const nodes = await converted();
    nodes.wipe("n3");
    await nodes.start(["n3"], TRUE);
    await expectVoters(nodes, THREE);
  });
});

describe("a follower on an earlier disk image", () => {
  async function rolledBack(seed = 1) {
    const cluster = await running(seed);
    const { nodes, follower } = cluster;
    const image = nodes.disk(follower).snapshotFiles();
    await nodes.write("later");
    await nodes.time.advance(200);
    await nodes.mount(follower, image);
    await nodes.start([follower], ONCE);
    await nodes.until("detection", () => nodes.events.includes(`${follower} log_lost`));
    await nodes.time.advance(100);
    return { ...cluster, diskId: nodes.identity(follower).diskId };
  }

  it.each(SEEDS)("RA-47 is unhealthy, then votes under a new disk id: seed %i", async (seed) => {
    const { nodes, leader, follower, diskId } = await rolledBack(seed);
    const seen = (await nodes.health(leader)).peers.find(({ id }) => id === follower);
    expect(seen).toMatchObject({ healthy: false, state: "log_lost", lag: null });
    expect((await nodes.health(follower)).reason).toMatch(/lacks entries that it had acknowledged/);
    await nodes.time.advance(nodes.random.below(3_000));
    nodes.kill(follower);
    await nodes.start([follower], ONCE);
    await expectVoters(nodes, THREE, "later");
    expect(nodes.identity(follower).diskId).not.toBe(diskId);
    nodes.kill(leader);
    await nodes.write("after");
  });

  it("RA-47 keeps its disk id and does not vote while the others have no quorum", async () => {
    const { nodes, follower, other, diskId } = await rolledBack();
    nodes.kill(other);
    await nodes.time.advance(SETTLE_MS);
    expect(nodes.identity(follower).diskId).toBe(diskId);
    expect((await nodes.health(follower)).reason).toMatch(/does not vote; start the other voters/);
    await nodes.start([other], ONCE);
    await nodes.leader();
    await expectVoters(nodes, THREE, "later");
  });
});
