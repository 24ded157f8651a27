import { expect, it } from "vitest";
import { parseNodeId, parseRegionId } from "../../base/index.ts";
import { crossRegionNodeId } from "./node-setup.ts";

const region = (name: string) => ({ self: parseRegionId(name) as never });
const node = (name: string) => parseNodeId(name) as never;

it("WI-7 nodes with the same id in two regions get distinct cross-region ids", () => {
  expect(crossRegionNodeId(region("eu"), node("n1"))).toBe("eu.n1");
  expect(crossRegionNodeId(region("us"), node("n1"))).toBe("us.n1");
});

it("WI-7 rejects a cross-region id that is too long, naming the setting", () => {
  expect(() => crossRegionNodeId(region("e".repeat(100)), node("n".repeat(100)))).toThrow(
    expect.objectContaining({
      code: "INVALID",
      details: { field: "NORNICDB_CLUSTER_REGION_ID" },
    }),
  );
});
