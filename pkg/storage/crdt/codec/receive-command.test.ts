import { expect, it } from "vitest";
import type { RegionId } from "../../../base/index.ts";
import { LEVEL_NEWEST } from "../../apply/format-level.ts";
import { encodeRegionOperation, readRegionOperation } from "./region-commands.ts";

function roundTrip(texts: readonly string[]) {
  const from = "eu" as RegionId;
  const { type, data } = encodeRegionOperation({
    op: "receive",
    from,
    upTo: 1,
    contains: new Map(),
    texts,
  });
  return readRegionOperation(
    { requestId: "", timestampMs: 0, type, data: Buffer.from(data) },
    LEVEL_NEWEST,
  );
}

it("a large receive command keeps its changes, and refuses an empty last line", () => {
  const texts = [1, 5_000, 3_000, 0, 7, 20_000].map((length, at) => {
    const writes = [{ key: "n:a", life: true, put: [["v", "é😀".repeat(length)]] }];
    return JSON.stringify({
      origin: "eu",
      seq: at + 1,
      clock: [1, at],
      seen: [],
      writes,
      closed: [],
    });
  });
  expect(roundTrip(texts)).toMatchObject({ texts });
  expect(() => roundTrip([...texts, ""])).toThrow("not JSON");
});
