import { expect, it } from "vitest";
import { DEFAULT_LIMITS } from "../../../pkg/replication/index.ts";
import { createMemoryStorage, encodeOperations } from "../../../pkg/storage/index.ts";
import { startPair, startRaft } from "./deployments.ts";

const put = (value: string) =>
  encodeOperations([{ op: "put_node", id: "k", properties: { value } }]);

it.each([
  ["raft", startRaft],
  ["a pair", startPair],
])("DR-40 CL-8 no write passes the retry of a rejected request in %s", async (_, start) => {
  const nodes = await start();
  const { replicator } = nodes.node("b");
  const command = encodeOperations([{ op: "patch_node", id: "k", properties: { n: 1 } }]);
  const patch = (requestId: string) => replicator.apply(command, { requestId });
  for (const id of ["first", "first", "second"])
    await expect(nodes.run(patch(id))).rejects.toMatchObject({ code: "NOT_FOUND" });
  const writes = [
    replicator.apply(put("")),
    patch("first"),
    patch("second"),
    replicator.apply(put("")),
  ];
  const indexes = (await nodes.run(Promise.all(writes))).map(({ index }) => index);
  expect(indexes).toEqual(indexes.toSorted((a, b) => a - b));
});

it("a forwarded write awaits its response for the caller's timeout", async () => {
  const storage = createMemoryStorage();
  const nodes = await startRaft({ storage });
  const applyBatch = storage.applyBatch.bind(storage);
  const slowApply = Promise.withResolvers<void>();
  storage.applyBatch = (...args) => slowApply.promise.then(() => applyBatch(...args));
  const write = nodes.node("b").replicator.apply(put(""), { timeoutMs: 20_000 });
  const outcome = Promise.allSettled([write]);
  await nodes.time.advance(7_000);
  slowApply.resolve();
  expect(await nodes.run(outcome)).toMatchObject([{ value: { replayed: false } }]);
});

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
