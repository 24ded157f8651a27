import { describe, expect, it } from "vitest";
import { DURABILITIES, MODES } from "../replicator.ts";
import { durabilityRefusal } from "./durability.ts";

describe("requested durability", () => {
  it("is rejected with INVALID if the mode cannot provide it", () => {
    const given = MODES.map((mode) => [
      mode,
      DURABILITIES.filter((durability) => durabilityRefusal(mode, durability) === undefined),
    ]);
    expect(Object.fromEntries(given)).toEqual({
      standalone: ["local"],
      ha_standby: ["local", "received", "persisted"],
      raft: ["local", "received", "persisted", "quorum"],
      multi_region: DURABILITIES,
    });
    const refusal = durabilityRefusal("ha_standby", "quorum");
    expect(refusal).toMatchObject({
      code: "INVALID",
      outcome: "not_applied",
      details: { field: "durability" },
      message: "durability: mode ha_standby gives local, received, persisted",
    });
  });

  it("is rejected if it is not a known level", () => {
    expect(durabilityRefusal("raft", "everywhere" as never)).toMatchObject({ code: "INVALID" });
  });
});
