import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId, Term } from "../../base/index.ts";
import { toWalBatch, type WalBatch } from "../ha-standby/messages.ts";
import type { Entry, LogStore } from "../ports/index.ts";
import { IN_FLIGHT_BYTES_MAX, InFlightAppends } from "./in-flight-appends.ts";
import { sendEntries } from "./send-entries.ts";

const MIB = 1024 * 1024;
const to = "b" as NodeId;
const at = (index: number): Entry => ({
  index: index as LogIndex,
  term: 1 as Term,
  kind: "command",
  payload: new Uint8Array(MIB),
});

function sender() {
  const inFlight = new InFlightAppends();
  const batches: WalBatch[] = [];
  const acknowledge: (() => void)[] = [];
  const peers = {
    inFlight,
    send: (id: NodeId, batch: WalBatch) => {
      batches.push(batch);
      acknowledge.push(inFlight.sent(id, batch.epoch, batch.entries));
    },
  };
  const log = { firstIndex: 1, read: (from: number) => [at(from)] } as unknown as LogStore;
  const send = (from: number, term = 1) =>
    sendEntries(
      {
        kind: "send_entries",
        to,
        term: term as Term,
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
  return { send, batches, acknowledge, inFlight };
}

describe("sendEntries", () => {
  it("HB-51 stops reading entries at the limit of unacknowledged bytes", () => {
    const { send, batches, acknowledge } = sender();
    const fitting = IN_FLIGHT_BYTES_MAX / MIB;
    for (let from = 1; from <= fitting; from += 1) expect(send(from)).toMatchObject({ upTo: from });
    const next = fitting + 1;
    expect(send(next)).toMatchObject({ upTo: fitting, bytes: 0, compacted: false });
    expect(batches).toHaveLength(fitting);
    acknowledge[0]?.();
    expect(send(next)).toMatchObject({ upTo: next, bytes: MIB });
  });

  it("RA-24 resends an entry only in another term, or once it is neither in flight nor received", () => {
    const { send, batches, acknowledge, inFlight } = sender();
    expect(send(1)).toEqual(send(1));
    acknowledge[0]?.();
    inFlight.reported(to, 1 as Term, 1 as LogIndex);
    expect(send(1)).toMatchObject({ upTo: 1 });
    expect(batches).toHaveLength(1);
    inFlight.reported(to, 1 as Term, 0 as LogIndex);
    send(1);
    send(1, 2);
    expect(batches.map(({ epoch }) => epoch)).toEqual([1, 1, 2]);
  });
});
