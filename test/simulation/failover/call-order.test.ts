import { expect, it } from "vitest";
import { DEFAULT_LIMITS } from "../../../pkg/replication/index.js";
import { encodeOperations } from "../../../pkg/storage/index.js";
import { startPair } from "./deployments.js";

const put = (value: string) =>
  encodeOperations([{ op: "put_node", id: "k", properties: { value } }]);

it.each([false, true])(
  "DR-40 a write that did not fit never follows the rest of its message; response lost: %s",
  async (isLost) => {
    const nodes = await startPair();
    await nodes.write("before");
    const disk = nodes.disk("a");
    disk.capacityBytes -= disk.freeBytes() - DEFAULT_LIMITS.freeBytesMin - 200_000;
    // A leader hands over only to a member that has more space.
    nodes.disk("b").capacityBytes = DEFAULT_LIMITS.freeBytesMin;
    await nodes.time.advance(1_100);
    nodes.network.setLink("a", "b", { cut: isLost });
    const batch = nodes.node("b").replicator.applyBatch([put("x".repeat(100_000)), put("last")]);
    await nodes.time.advance(200);
    if (isLost) {
      disk.capacityBytes *= 2;
      nodes.network.reject("a", ["b"])();
      nodes.network.setLink("a", "b", { cut: false });
    }
    const [large, small] = (await nodes.run(batch)).map((result) =>
      result.status === "fulfilled" ? result.value : result.reason,
    );
    expect(large.code).toBe(isLost ? undefined : "OVERLOADED");
    expect((await nodes.node("a").storage.getNode("k", small))?.version).toBe(small.index);
  },
);
