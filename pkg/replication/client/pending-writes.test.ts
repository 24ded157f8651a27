import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import type { LogIndex, Term } from "../../base/index.ts";
import type { Receipt } from "../replicator.ts";
import { PendingWrites } from "./pending-writes.ts";

const receipt = (index: number): Receipt => ({
  index: index as LogIndex,
  term: 1 as Term,
  durability: "local",
  replayed: false,
  result: null,
});

function open() {
  const time = new VirtualTime();
  return { time, pending: new PendingWrites(time, time) };
}

describe("pending writes", () => {
  it("CL-2 a timeout rejects with an unknown outcome (FC-144, FC-192)", async () => {
    const { time, pending } = open();
    const late = pending.wait(1, 200);
    const assertion = expect(late).rejects.toMatchObject({
      code: "COMMIT_UNKNOWN",
      outcome: "unknown",
    });
    await time.advance(300);
    await assertion;
    expect(pending.size).toBe(0);
  });

  it("CL-2 a late response is dropped, but still advances the read position", async () => {
    const { time, pending } = open();
    const late = pending.wait(1, 100);
    const assertion = expect(late).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    await time.advance(200);
    await assertion;
    pending.resolve(1, receipt(9));
    expect(pending.lastAcknowledged).toEqual({ index: 9, term: 1 });
  });

  it("CL-2 an abort ends the wait with an unknown outcome", async () => {
    const { pending } = open();
    const controller = new AbortController();
    const wait = pending.wait(1, 1_000, controller.signal);
    controller.abort();
    await expect(wait).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    expect(pending.size).toBe(0);
  });

  it("CL-2 a shared signal aborts only its own pending writes", async () => {
    const { pending } = open();
    const controller = new AbortController();
    const answered = pending.wait(1, 1_000, controller.signal);
    const waiting = pending.wait(2, 1_000, controller.signal);
    const other = pending.wait(3, 1_000);
    pending.resolve(1, receipt(4));
    controller.abort();
    expect(await answered).toMatchObject({ index: 4 });
    await expect(waiting).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    pending.resolve(3, receipt(5));
    expect(await other).toMatchObject({ index: 5 });
  });

  it("CL-5 closing rejects every pending write", async () => {
    const { pending } = open();
    const waits = [pending.wait(1, 1_000), pending.wait(2, 1_000)].map((wait) =>
      expect(wait).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" }),
    );
    pending.abandon("closed");
    await Promise.all(waits);
    expect(pending.size).toBe(0);
  });
});
