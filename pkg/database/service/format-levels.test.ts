import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.js";
import { toLogIndex, toTerm } from "../../base/index.js";
import { LEVEL_FIRST, LEVEL_NEWEST } from "../../storage/index.js";
import { FormatLevels } from "./format-levels.js";

/** Reports no level, so that the store's level applies. */
const REPLICATOR = { mode: () => "raft" as const, order: async () => null };
const SCHEMA = { op: "create_schema", name: "i", type: "index", label: "L", properties: ["p"] };

/** Checks an operation on a store with `entries` entries whose level is raised after `raisedMs`. */
async function checkAt(entries: number, raisedMs: number) {
  const time = new VirtualTime();
  let level = LEVEL_FIRST;
  time.after(raisedMs, () => {
    level = LEVEL_NEWEST;
  });
  const storage = {
    format: async () => ({ level, newest: LEVEL_NEWEST }),
    getWALPosition: async () => ({ index: toLogIndex(entries), term: toTerm(1) }),
  };
  const check = new FormatLevels({ storage, timers: time, replicator: REPLICATOR }).check(
    [SCHEMA],
    LEVEL_NEWEST,
  );
  const ended = check.then(
    () => "allowed",
    (error) => error.details.hint,
  );
  await time.advance(10_000);
  return ended;
}

describe("a feature that needs a newer format level", () => {
  const hint = `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`;

  it("waits in a new cluster, which raises its level automatically", async () => {
    expect(await checkAt(3, 2_000)).toBe("allowed");
    expect(await checkAt(3, 9_000)).toBe(hint);
  });

  it("is refused immediately in a cluster that needs a manual upgrade", async () => {
    expect(await checkAt(5_000, 2_000)).toBe(hint);
  });

  it("a store below the newest level keeps its features without asking the leader", async () => {
    const storage = {
      format: async () => ({ level: 2, newest: LEVEL_NEWEST }),
      getWALPosition: async () => ({ index: toLogIndex(5_000), term: toTerm(1) }),
    };
    const replicator = { ...REPLICATOR, order: () => Promise.reject(new Error("no leader")) };
    const levels = new FormatLevels({ storage, timers: new VirtualTime(), replicator });
    expect(await levels.allows("note")).toBe(true);
    await levels.require("tables", "SQL tables");
    await levels.check([SCHEMA], 2);
  });

  it("SQL tables are refused with a clear error while a member may run an older version", async () => {
    const storage = {
      format: async () => ({ level: LEVEL_FIRST, newest: LEVEL_NEWEST }),
      getWALPosition: async () => ({ index: toLogIndex(5_000), term: toTerm(1) }),
    };
    const levels = new FormatLevels({ storage, timers: new VirtualTime(), replicator: REPLICATOR });
    await expect(levels.require("tables", "SQL tables")).rejects.toMatchObject({
      code: "INVALID",
      message: expect.stringMatching(/^SQL tables need format level 2, .* an older version$/),
      details: { hint },
    });
  });
});
