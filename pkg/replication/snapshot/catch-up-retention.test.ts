import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId } from "../../base/index.ts";
import { CatchUpRetention } from "./catch-up-retention.ts";

const at = (index: number) => index as LogIndex;
const [a, b] = ["a" as NodeId, "b" as NodeId];

describe("CatchUpRetention", () => {
  it("RA-21 retains the log after a snapshot for the configured time (FC-026)", () => {
    const catchUp = new CatchUpRetention(2);
    catchUp.begin(a, at(70));
    catchUp.tick();
    expect(catchUp.needed()).toEqual([70]);
    catchUp.tick();
    expect(catchUp.needed()).toEqual([]);
  });

  it("RA-21 tracks each receiver separately, and restarts its time on a newer snapshot", () => {
    const catchUp = new CatchUpRetention(2);
    catchUp.begin(a, at(70));
    catchUp.tick();
    catchUp.begin(b, at(90));
    catchUp.begin(a, at(80));
    catchUp.tick();
    expect(catchUp.needed()).toEqual([80, 90]);
    catchUp.tick();
    expect(catchUp.needed()).toEqual([]);
  });
});
