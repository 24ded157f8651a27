import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.js";
import { NO_POSITION } from "../../base/index.js";
import { LEVEL_FIRST, LEVEL_NEWEST } from "../../storage/index.js";
import { FormatLevels } from "./format-levels.js";

/** Reports no level, so that the store's level applies. */
const REPLICATOR = {
  mode: () => "raft" as const,
  order: async () => null,
  read: async () => NO_POSITION,
};
const time = new VirtualTime();
const TIME = { clock: time, timers: time };
const SCHEMA = { op: "create_schema", name: "i", type: "index", label: "L", properties: ["p"] };

describe("a feature that needs a newer format level", () => {
  const hint = `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`;

  it("a store below the newest level keeps its features without asking the leader", async () => {
    const storage = {
      format: async () => ({ level: 2, newest: LEVEL_NEWEST }),
    };
    const replicator = { ...REPLICATOR, order: () => Promise.reject(new Error("no leader")) };
    const levels = new FormatLevels({ storage, ...TIME, replicator });
    expect(await levels.allows("note")).toBe(true);
    await levels.require("tables", "SQL tables");
    await levels.check([SCHEMA], 2);
  });

  it("SQL tables are refused with a clear error while a member may run an older version", async () => {
    const storage = {
      format: async () => ({ level: LEVEL_FIRST, newest: LEVEL_NEWEST }),
    };
    const levels = new FormatLevels({ storage, ...TIME, replicator: REPLICATOR });
    await expect(levels.require("tables", "SQL tables")).rejects.toMatchObject({
      code: "INVALID",
      message: expect.stringMatching(/^SQL tables need format level 2, .* an older version$/),
      details: { hint },
    });
    await expect(levels.check([SCHEMA], 2)).rejects.toMatchObject({ details: { hint } });
  });
});
