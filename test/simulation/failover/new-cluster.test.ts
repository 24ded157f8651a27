import { expect, test } from "vitest";
import { ConfiguredNodes } from "../raft/configured-nodes.ts";

const HOSTS = ["a", "b", "c"];

test("UP-4 no member of a new cluster reports an inactive protection while its level is replicated", async () => {
  const nodes = new ConfiguredNodes();
  await nodes.start(HOSTS, { RAFT_BOOTSTRAP: "once", RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688" });
  const reports = [];
  for (let ms = 0; ms < 4_000; ms += 4) {
    reports.push(...HOSTS.map((host) => nodes.node(host).replicator.health()));
    await nodes.time.advance(4);
  }
  const inactive = (await nodes.run(Promise.all(reports))).flatMap((one) => one.history.inactive);
  expect([...new Set(inactive)]).toEqual([]);
  for (const host of HOSTS) {
    const { level, newest } = await nodes.node(host).storage.format();
    expect(level).toBe(newest);
  }
});
