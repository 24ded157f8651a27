import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../base/index.ts";
import {
  assertProgress,
  createProgress,
  maySend,
  onAcknowledged,
  onDisconnected,
  onHeartbeatAcknowledged,
  onRejected,
  onSendRequested,
  onSent,
  type Progress,
  toProbe,
  toSnapshot,
} from "./progress.ts";

const at = (index: number) => index as LogIndex;
const limits = { inflightMessagesMax: 2, inflightBytesMax: 100 };
const LOSS_TICKS = 3;
const streaming = onAcknowledged(onSendRequested(createProgress(at(6)), 0), at(5));
const sent = (progress: Progress, upTo: number, tick = 1) =>
  onSent(onSendRequested(progress, tick), { upTo: at(upTo), bytes: 10, at: tick });
const heartbeat = (progress: Progress, tick: number, verified: number) =>
  onHeartbeatAcknowledged(progress, { at: tick, verified: at(verified) }, LOSS_TICKS);

describe("progress", () => {
  it("RA-24 a probe allows one message in flight", () => {
    const probe = createProgress(at(6));
    expect(maySend(probe, limits)).toBe(true);
    expect(maySend(onSendRequested(probe, 1), limits)).toBe(false);
    expect(maySend(heartbeat(onSendRequested(probe, 1), 4, 0), limits)).toBe(false);
    expect(maySend(heartbeat(onSendRequested(probe, 1), 5, 0), limits)).toBe(true);
    const refused = onRejected(onSendRequested(probe, 1), { prevIndex: at(5), retryAt: at(3) });
    expect(refused).toMatchObject({ phase: "probe", next: 3, paused: false });
    expect(streaming).toMatchObject({ phase: "replicate", match: 5, next: 6 });
  });

  it("RA-24 replication stops at the in-flight window", () => {
    const full = sent(sent(streaming, 7), 9);
    expect(maySend(full, limits)).toBe(false);
    expect(maySend(onAcknowledged(full, at(7)), limits)).toBe(true);
    const heavy = onSent(streaming, { upTo: at(7), bytes: 100, at: 1 });
    expect(maySend(heavy, limits)).toBe(false);
  });

  it("RA-24 treats in-flight entries as lost after a period without progress", () => {
    const progress = sent(heartbeat(streaming, 1, 5), 7, 3);
    expect(heartbeat(progress, 6, 5)).toBe(progress);
    expect(heartbeat(progress, 7, 5)).toMatchObject({ phase: "probe", next: 6, inflight: [] });
    expect(heartbeat(progress, 99, 7)).toMatchObject({ phase: "replicate", next: 8 });
  });

  it("RA-24 does not resend to a slow receiver that is making progress", () => {
    let progress = sent(sent(sent(streaming, 7, 1), 8, 1), 9, 1);
    for (const [tick, verified] of [
      [4, 6],
      [7, 7],
      [10, 8],
    ] as const) {
      progress = heartbeat(progress, tick, verified);
      expect(progress).toMatchObject({ phase: "replicate", next: 10 });
    }
    expect(heartbeat(progress, 14, 8)).toMatchObject({ phase: "probe", next: 6 });
  });

  it("RA-24 treats entries as lost if they are still missing one round after a rejection", () => {
    const refused = onRejected(sent(sent(streaming, 7, 3), 8, 3), {
      prevIndex: at(7),
      retryAt: at(6),
    });
    expect(refused).toMatchObject({ phase: "replicate", next: 9, refused: true });
    expect(heartbeat(refused, 3, 5)).toMatchObject({ phase: "replicate", next: 9 });
    expect(heartbeat(refused, 4, 5)).toMatchObject({ phase: "probe", next: 6, refused: false });
    expect(heartbeat(refused, 4, 8)).toMatchObject({ phase: "replicate", next: 9 });
  });

  it("RA-24 ignores stale and duplicate responses", () => {
    expect(onAcknowledged(streaming, at(3))).toBe(streaming);
    expect(onRejected(streaming, { prevIndex: at(9), retryAt: at(2) })).toBe(streaming);
    const probe = createProgress(at(6));
    expect(onRejected(probe, { prevIndex: at(2), retryAt: at(1) })).toBe(probe);
  });

  it("RA-21 sends no entries while a snapshot is in flight", () => {
    const waiting = toSnapshot(streaming, at(50));
    expect(maySend(waiting, limits)).toBe(false);
    expect(onAcknowledged(waiting, at(20))).toMatchObject({ phase: "snapshot", match: 20 });
    expect(onAcknowledged(waiting, at(50))).toMatchObject({ phase: "replicate", next: 51 });
  });

  it("RA-24 keeps its invariants and a monotonic match index for any event sequence", async () => {
    const index = fc.nat(30).map(at);
    const event = fc.oneof(
      index.map((match) => (p: Progress) => onAcknowledged(p, match)),
      fc.tuple(index, index).map(
        ([prevIndex, retryAt]) =>
          (p: Progress) =>
            onRejected(p, { prevIndex, retryAt }),
      ),
      fc.tuple(index, fc.nat(9)).map(
        ([upTo, at]) =>
          (p: Progress) =>
            onSent(p, { upTo, bytes: 3, at }),
      ),
      fc.tuple(index, fc.nat(9)).map(
        ([verified, tick]) =>
          (p: Progress) =>
            heartbeat(p, tick, verified),
      ),
      fc.constantFrom((p: Progress) => onSendRequested(p, 1), toProbe, onDisconnected),
      index.map((min) => (p: Progress) => (min >= p.next ? toSnapshot(p, min) : p)),
    );
    await fc.assert(
      fc.property(fc.array(event, { maxLength: 60 }), (events) => {
        let progress = createProgress(at(10));
        for (const next of events) {
          const after = next(progress);
          assertProgress(after);
          expect(after.match).toBeGreaterThanOrEqual(progress.match);
          progress = after;
        }
      }),
    );
  });
});
