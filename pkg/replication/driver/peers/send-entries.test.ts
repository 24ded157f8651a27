import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId, Term } from "../../../base/index.js";
import { toWalBatch, type WalBatch } from "../../ha-standby/messages.js";
import type { Entry, LogStore } from "../../ports/index.js";
import { IN_FLIGHT_BYTES_MAX, InFlightBytes } from "./in-flight-bytes.js";
import { sendEntries } from "./send-entries.js";

const MIB = 1024 * 1024;
const to = "b" as NodeId;
const at = (index: number): Entry => ({
  index: index as LogIndex,
  term: 1 as Term,
  kind: "command",
  payload: new Uint8Array(MIB),
});

describe("sendEntries", () => {
  it("HB-51 stops reading entries at the limit of unacknowledged bytes", () => {
    const inFlight = new InFlightBytes();
    const batches: WalBatch[] = [];
    const acknowledge: (() => void)[] = [];
    const peers = {
      hasCapacity: (id: NodeId) => inFlight.hasCapacity(id),
      send: (id: NodeId, batch: WalBatch) => {
        batches.push(batch);
        acknowledge.push(inFlight.sent(id, batch.entries));
      },
    };
    const log = { firstIndex: 1, read: (from: number) => [at(from)] } as unknown as LogStore;
    const send = (from: number) =>
      sendEntries(
        {
          kind: "send_entries",
          to,
          term: 1 as Term,
          prev: { index: (from - 1) as LogIndex, term: 1 as Term },
          from: from as LogIndex,
          upTo: 100 as LogIndex,
          bytesMax: MIB,
          entriesMax: 1,
          commit: 0 as LogIndex,
        },
        log,
        peers,
        toWalBatch,
      );
    const fitting = IN_FLIGHT_BYTES_MAX / MIB;
    for (let from = 1; from <= fitting; from += 1) expect(send(from)).toMatchObject({ upTo: from });
    const next = fitting + 1;
    expect(send(next)).toMatchObject({ upTo: fitting, bytes: 0, compacted: false });
    expect(batches).toHaveLength(fitting);
    acknowledge[0]?.();
    expect(send(next)).toMatchObject({ upTo: next, bytes: MIB });
  });
});
