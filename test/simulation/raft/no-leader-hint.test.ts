import { describe, expect, it } from "vitest";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { ConfiguredNodes } from "./configured-nodes.ts";

const THREE = ["n1", "n2", "n3"];
const PEERS = { RAFT_PEERS: THREE.map((id) => `${id}:${id}:7688`).join() };
const ONCE = { ...PEERS, RAFT_BOOTSTRAP: "once" };

/** @returns the errors of a write and of a linearizable read */
function refusalsOf(nodes: ConfiguredNodes, id: string) {
  const { replicator } = nodes.node(id);
  const write = replicator.apply(encodeOperations([{ op: "put_node", id: "k" }]));
  const requests = [write, replicator.read("QUORUM")];
  return nodes.run(Promise.all(requests.map((one) => one.catch((error) => error))));
}

async function expectHint(nodes: ConfiguredNodes, id: string, hint: RegExp): Promise<void> {
  for (const { details } of await refusalsOf(nodes, id)) expect(details.hint).toMatch(hint);
}

describe("the hint of a refused request says why no leader can be elected", () => {
  it.each([{}, PEERS])("without bootstrap or join: %o", async (settings) => {
    const nodes = new ConfiguredNodes();
    await nodes.start(THREE, settings);
    await expectHint(nodes, "n1", /cannot elect a leader; set .*bootstrap=once.* add n1 n1:7688/);
  });

  it("on a removed node", async () => {
    const nodes = new ConfiguredNodes();
    await nodes.start(THREE, ONCE);
    const leader = await nodes.leader();
    await nodes.write("first");
    const removed = THREE.find((id) => id !== leader);
    await nodes.run(nodes.node(leader).replicator.removeMember(removed));
    await nodes.time.advance(10_000);
    await expectHint(nodes, removed, /^removed from the cluster.*nornicctl member add/);
  });

  it("if a majority has lost its disks", async () => {
    const nodes = new ConfiguredNodes();
    await nodes.start(THREE, ONCE);
    await nodes.write("first");
    await nodes.time.advance(500);
    for (const id of ["n2", "n3"]) nodes.wipe(id);
    await nodes.start(["n2", "n3"], ONCE);
    await nodes.time.advance(10_000);
    await expectHint(nodes, "n1", /^no majority is left.*nornicctl recover --yes/);
  });
});
