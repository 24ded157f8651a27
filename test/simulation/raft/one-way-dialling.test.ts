import { expect, it } from "vitest";
import { encodeOperations } from "../../../pkg/storage/index.js";
import { ConfiguredNodes } from "./configured-nodes.js";

it("RB-15 a follower is not ready while it cannot dial a leader that can dial it", async () => {
  const nodes = new ConfiguredNodes();
  await nodes.start(["a"], { RAFT_BOOTSTRAP: "true" });
  await nodes.start(["b", "c"], { RAFT_JOIN: "a:7688" });
  await nodes.time.advance(6_000);
  nodes.network.setLink("b", "a", { refuse: true });
  nodes.network.reset("a", "b");
  await nodes.time.advance(1_000);
  expect(await nodes.health("b"), "a brief outage").toMatchObject({ healthy: true });

  await nodes.time.advance(2_000);
  expect(await nodes.health("b")).toMatchObject({
    healthy: false,
    leaderId: "a",
    catchingUp: expect.stringContaining("cannot connect to the leader a at a:7688"),
  });
  expect(await nodes.health("c")).toMatchObject({ healthy: true });

  nodes.network.setLink("b", "a", { refuse: false });
  await nodes.time.advance(6_000);
  expect(await nodes.health("b")).toMatchObject({ healthy: true });
  const command = encodeOperations([{ op: "put_node", id: "forwarded", properties: {} }]);
  await nodes.run(nodes.node("b").replicator.apply(command));
});
