import { expect, it } from "vitest";
import type { SnapshotReader } from "../../../pkg/replication/ports/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import { createMemoryStorage } from "../../../pkg/storage/index.ts";
import { ConfiguredNodes } from "./configured-nodes.ts";

const THREE = ["n1", "n2", "n3"];
const SETTINGS = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: "n1:n1:7688,n2:n2:7688,n3:n3:7688" };

it("VF-16 a reseed succeeds while the source is still closing the previous snapshot", async () => {
  const nodes = new ConfiguredNodes();
  let openReaders = 0;
  for (const host of THREE) {
    const storage = createMemoryStorage();
    const take = storage.snapshot.bind(storage);
    storage.snapshot = async (): Promise<SnapshotReader> => {
      const reader = await take();
      const close = reader.close.bind(reader);
      openReaders += 1;
      reader.close = async () => {
        await delay(nodes.time, 2_000);
        await close();
        openReaders -= 1;
      };
      return reader;
    };
    await nodes.start([host], SETTINGS, { storage });
  }
  await nodes.write("first");
  await nodes.time.advance(1_000);
  const leader = await nodes.leader();
  const target = THREE.find((id) => id !== leader) as string;
  const { replicator } = nodes.node(leader);
  for (let round = 0; round < 3; round += 1)
    await nodes.run(replicator.order("reseed", { node_id: target }, { timeoutMs: 60_000 }));
  expect(nodes.events.filter((line) => line === `${target} replica_repaired`)).toHaveLength(3);
  await nodes.until("every snapshot is closed", () => openReaders === 0);
});
