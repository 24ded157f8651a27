import type { Position } from "../../pkg/base/index.ts";
import type { ApplyResult, Entry } from "../../pkg/replication/ports/index.ts";
import type { Operation, Properties, Storage } from "../../pkg/storage/index.ts";
import type { Entries } from "./entries.ts";

type Body = (storage: Storage, entries: Entries) => Promise<void>;
/** A test title, and a test body that receives a newly opened storage. */
export type StorageCase = readonly [title: string, body: Body];

export const put = (
  id: string,
  properties: Properties = {},
  labels: readonly string[] = [],
): Operation => ({
  op: "put_node",
  id,
  labels,
  properties,
});
export const edge = (id: string, from: string, to: string, type = "KNOWS"): Operation => ({
  op: "put_edge",
  id,
  from,
  to,
  type,
});

export async function at(storage: Storage): Promise<Position> {
  return await storage.getWALPosition();
}

export async function apply(
  storage: Storage,
  ...entries: Entry[]
): Promise<readonly ApplyResult[]> {
  return await storage.applyBatch(entries);
}

export function codes(results: readonly ApplyResult[]): string[] {
  return results.map((r) => (r.ok ? "ok" : r.code));
}
