import { hash } from "node:crypto";
import { StateMachineError } from "../../replication/ports/index.ts";
import { LEVEL_FIRST } from "../apply/format-level.ts";
import { type AppliedRow, type EngineState, toPosition } from "../apply/state-engine.ts";
import {
  type EdgeRecord,
  edgeRecord,
  type IndexRecord,
  indexRecord,
  type NodeRecord,
  nodeRecord,
} from "../graph/records.ts";
import { type RowRecord, rowRecord } from "../tables/row.ts";
import { MemoryStore } from "./memory-store.ts";

const FORMAT = "nornic-memory-1";

/** Encodes JSON Lines: a header, one line per record, and a checksum of all preceding lines. */
export function encodeSnapshot(
  store: MemoryStore,
  state: EngineState,
  archived: readonly Buffer[] = [],
): Buffer {
  const { position, counts, horizonMs, changesFrom, level, histories, forks } = state;
  const digest = Buffer.from(state.digest).toString("base64");
  const header: unknown[] = [FORMAT, position, counts, horizonMs, changesFrom, digest];
  if ((level ?? histories ?? forks) !== undefined) header.push(level ?? LEVEL_FIRST);
  if ((histories ?? forks) !== undefined) header.push(histories ?? []);
  if (forks !== undefined) header.push(forks);
  const lines = [JSON.stringify(header)];
  for (const n of store.nodes.values()) lines.push(JSON.stringify(["n", n]));
  for (const e of store.edges.values()) lines.push(JSON.stringify(["e", e]));
  for (const i of store.indexes.values()) lines.push(JSON.stringify(["i", i]));
  for (const t of store.tableRows.all()) lines.push(JSON.stringify(["t", t]));
  for (const row of store.rows) lines.push(JSON.stringify(["a", row]));
  for (const chunk of archived) lines.push(JSON.stringify(["r", chunk.toString("base64")]));
  const body = `${lines.join("\n")}\n`;
  return Buffer.from(`${body}${JSON.stringify(["end", hash("sha256", body, "hex")])}\n`);
}

/**
 * Verifies and reads a snapshot written by `encodeSnapshot`.
 * @throws StateMachineError `SNAPSHOT_INVALID`
 */
export function decodeSnapshot(bytes: Buffer): {
  store: MemoryStore;
  state: EngineState;
  archived: Buffer[];
} {
  const text = bytes.toString("utf8");
  const end = text.lastIndexOf('["end",');
  const body = text.slice(0, Math.max(end, 0));
  if (text.slice(body.length) !== `${JSON.stringify(["end", hash("sha256", body, "hex")])}\n`) {
    throw new StateMachineError("SNAPSHOT_INVALID", "the snapshot is truncated or corrupt");
  }
  const lines = body.trimEnd().split("\n");
  const header = JSON.parse(lines[0] as string);
  if (header[0] !== FORMAT) {
    throw new StateMachineError("SNAPSHOT_INVALID", `the snapshot does not have format ${FORMAT}`);
  }
  const store = new MemoryStore();
  const archived: Buffer[] = [];
  for (const line of lines.slice(1)) {
    const [kind, record] = JSON.parse(line);
    if (kind === "r") archived.push(Buffer.from(record, "base64"));
    else addRecord(store, kind, record);
  }
  const [, position, counts, horizonMs, changesFrom, digest, level, histories, forks] = header;
  return {
    store,
    archived,
    state: {
      position: toPosition(position.index, position.term),
      counts,
      horizonMs,
      changesFrom,
      digest: new Uint8Array(Buffer.from(digest, "base64")),
      level,
      histories,
      forks,
    },
  };
}

function addRecord(store: MemoryStore, kind: string, record: unknown): void {
  if (kind === "n") {
    const { id, labels, properties, version } = record as NodeRecord;
    store.changeNode(id, undefined, nodeRecord(id, labels, properties, version));
  } else if (kind === "e") {
    const edge = edgeRecord(record as EdgeRecord);
    store.changeEdge(edge.id, undefined, edge);
  } else if (kind === "i") {
    store.changeIndex(undefined, indexRecord(record as IndexRecord));
  } else if (kind === "t") {
    store.tableRows.putRow(rowRecord(record as RowRecord));
  } else {
    store.appendApplied(record as AppliedRow);
  }
}
