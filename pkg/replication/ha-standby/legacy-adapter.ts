import {
  type LogIndex,
  NO_POSITION,
  type NodeId,
  type Term,
  toLogIndex,
} from "../../base/index.ts";
import {
  decodeLevel,
  type Entry,
  encodeLevel,
  floorOf,
  isBelowFloor,
  type LogStore,
  MessageType,
  type PeerMessage,
} from "../ports/index.ts";
import { type FormatLevelCache, isNewLog } from "../upgrade/index.ts";
import { PayloadFields, type PayloadRecord, toRecord } from "../wire/index.ts";
import { escapeKeys, unescapeKeys } from "./legacy-keys.ts";
import type { EpochTable, HaMessage, WalBatch } from "./messages.ts";
import { HA_WIRE_LIMITS } from "./wire/index.ts";

/** Placeholder for the disk id of a peer that runs NornicDB and so sends none. */
const NO_DISK = "nornicdb";
const EMPTY = new Uint8Array(0);

export interface LegacyAdapterDeps {
  readonly log: LogStore;
  readonly level?: FormatLevelCache | undefined;
  /** Disk id of this node's data directory. */
  readonly disk: string;
  isPrimary(): boolean;
}

/**
 * HB-40: adapter for NornicDB peers, whose messages carry neither an epoch nor the preceding log
 * position. Both are filled in from the local log, so the protocol state machine sees one kind of
 * peer. Such messages could be stale duplicates, so they can neither make this node step down nor
 * make it eligible for promotion.
 */
export class LegacyAdapter {
  readonly #deps: LegacyAdapterDeps;
  readonly #acked = new Map<NodeId, LogIndex>();
  #round = 0;

  constructor(deps: LegacyAdapterDeps) {
    this.#deps = deps;
  }

  /** Whether the peer has responded without the protocol extensions. */
  isLegacy(id: NodeId): boolean {
    return this.#acked.has(id);
  }

  /**
   * Returns the batch with every entry that is not a client command replaced by a no-op, because a
   * NornicDB peer would apply such internal entries as commands.
   */
  plain(batch: WalBatch): WalBatch {
    const entries = batch.entries.map((entry): Entry => {
      const carried = entry.kind === "level" ? decodeLevel(entry.payload)?.command : undefined;
      const command = entry.kind === "command" ? entry.payload : carried;
      if (command === undefined) return { ...entry, kind: "noop", payload: EMPTY };
      return { ...entry, kind: "command", payload: unescapeKeys(command) };
    });
    return { ...batch, entries };
  }

  /**
   * Converts a NornicDB peer's heartbeat response into a report of its last log position, which
   * answers the protocol state machine's position query with this `id`.
   */
  positionOf(from: NodeId, id: number, response: PeerMessage): HaMessage {
    const fields = new PayloadFields(response.payload ?? {}, "answer");
    const { log } = this.#deps;
    const index = Math.min(fields.index("WALPosition"), log.durableIndex) as LogIndex;
    this.#acked.set(from, index);
    const term = log.termAt(index) ?? log.base.term;
    const primary = fields.value("Role") === "primary" ? from : null;
    const last = index === 0 ? NO_POSITION : { index, term };
    return { kind: "position_answer", epoch: NO_POSITION.term, id, disk: NO_DISK, last, primary };
  }

  /**
   * Converts a NornicDB peer's response into a message for the protocol state machine; undefined if
   * none is needed.
   */
  responseOf(from: NodeId, request: HaMessage, response: PeerMessage): HaMessage | undefined {
    const fields = new PayloadFields(response.payload ?? {}, "answer");
    const { epoch } = request;
    const { durableIndex } = this.#deps.log;
    const known = (name: string) =>
      Math.max(this.#acked.get(from) ?? 0, Math.min(fields.index(name), durableIndex)) as LogIndex;
    if (request.kind === "heartbeat" && response.type === MessageType.heartbeatResponse) {
      const durable = known("WALPosition");
      this.#acked.set(from, durable);
      const { at, round } = request;
      return {
        kind: "heartbeat_response",
        epoch,
        at,
        round,
        disk: NO_DISK,
        aligned: true,
        received: durable,
        durable,
        applied: durable,
        leasePromise: false,
      };
    }
    if (request.kind === "wal_batch" && response.type === MessageType.walBatchResponse) {
      const durable = known("AckedPosition");
      this.#acked.set(from, durable);
      const received = Math.max(durable, known("ReceivedPosition")) as LogIndex;
      const positions = { epoch, disk: NO_DISK, aligned: true, received, durable, gapAt: null };
      return { kind: "wal_ack", ...positions };
    }
    return undefined;
  }

  /**
   * Converts a NornicDB peer's request.
   * @returns a message for the protocol state machine, or a response to send immediately
   * @throws ReplicationError `INVALID` naming the field
   */
  read(message: PeerMessage, term: Term): HaMessage | PeerMessage {
    const epoch = Math.max(1, term) as Term;
    if (message.type === MessageType.heartbeat) return this.#heartbeat(message, epoch);
    if (message.type === MessageType.walBatch) return this.#batch(message, epoch);
    if (message.type === MessageType.fence) {
      return { type: MessageType.fenceResponse, payload: { Fenced: !this.#deps.isPrimary() } };
    }
    return { type: MessageType.promoteResponse, payload: { Ready: this.#deps.isPrimary() } };
  }

  /** A WAL batch response with this node's positions. */
  batchResponse(): PeerMessage {
    const { last, durableIndex } = this.#deps.log;
    const payload = { AckedPosition: durableIndex, ReceivedPosition: last.index };
    return { type: MessageType.walBatchResponse, payload };
  }

  #heartbeat(message: PeerMessage, epoch: Term): HaMessage | PeerMessage {
    const fields = new PayloadFields(message.payload ?? {}, "heartbeat");
    const index = fields.index("WALPosition");
    const { log, disk } = this.#deps;
    // Do not accept the peer as primary if its log is shorter, or if this node is primary.
    if (this.#deps.isPrimary() || index < log.last.index) return this.heartbeatResponse(index);
    this.#round += 1;
    const last = index === log.last.index ? log.last : { index, term: epoch };
    return {
      kind: "heartbeat",
      epoch,
      at: this.#round,
      round: this.#round,
      last: index === 0 ? NO_POSITION : last,
      commit: index,
      authority: true,
      inSync: false,
      disk,
      table: this.#table(index, epoch),
    };
  }

  /** A heartbeat response with this node's position and lag. */
  heartbeatResponse(
    primaryIndex: number,
    id = "",
    role = this.#deps.isPrimary() ? "primary" : "standby",
  ) {
    const { durableIndex } = this.#deps.log;
    const Lag = Math.max(0, primaryIndex - durableIndex);
    const payload = { NodeID: id, Role: role, WALPosition: durableIndex, Lag };
    return { type: MessageType.heartbeatResponse, payload };
  }

  /**
   * Returns the first index of each epoch in the peer's log. NornicDB sends no epochs, so its log
   * is assumed to equal the local one, and any further entries to be of `epoch`.
   */
  #table(index: LogIndex, epoch: Term): EpochTable {
    const { log } = this.#deps;
    const runs = [...log.outline().terms].slice(-HA_WIRE_LIMITS.runsMax);
    const grows = index > log.last.index && epoch > log.last.term;
    const next = { first: toLogIndex(log.last.index + 1), term: epoch };
    return { base: log.base, runs: grows ? [...runs, next] : runs, last: index };
  }

  #batch(message: PeerMessage, epoch: Term): HaMessage | PeerMessage {
    const { log } = this.#deps;
    const items = Array.isArray(message.payload) ? message.payload : [];
    const fresh = items
      .map((item) => toRecord(item, "walBatch"))
      .filter(({ Position }) => Number(Position) > log.last.index);
    const isNext = Number(fresh[0]?.Position) === log.last.index + 1;
    if (!isNext || this.#deps.isPrimary()) return this.batchResponse();
    const entries: Entry[] = [];
    for (const item of fresh) {
      const index = toLogIndex(log.last.index + 1 + entries.length);
      if (item.Position !== index || entries.length >= HA_WIRE_LIMITS.entriesMax) break;
      entries.push(toEntry(item, index, epoch));
    }
    const commit = entries.at(-1)?.index ?? log.last.index;
    return { kind: "wal_batch", epoch, prev: log.last, entries: this.#withLevel(entries), commit };
  }

  /**
   * HB-41: NornicDB sends no format level, and a standby cannot add an entry, so the first command
   * carries the level, as on a standalone node.
   */
  #withLevel(entries: readonly Entry[]): readonly Entry[] {
    const { level: cache, log } = this.#deps;
    const format = cache?.current;
    const first = entries.find(({ kind }) => kind === "command");
    if (format === undefined || !isBelowFloor(format) || first === undefined) return entries;
    const payload = encodeLevel(isNewLog(log) ? format.newest : floorOf(format), first.payload);
    return entries.map((entry) => (entry === first ? { ...first, kind: "level", payload } : entry));
  }
}

function toEntry({ Command }: PayloadRecord, index: LogIndex, term: Term): Entry {
  if (Command instanceof Uint8Array)
    return { index, term, kind: "command", payload: escapeKeys(Command) };
  return { index, term, kind: "noop", payload: EMPTY };
}
