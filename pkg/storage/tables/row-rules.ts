import type { Refusal } from "../../replication/command-envelope.ts";
import { estimateRowsCost } from "../apply/command-cost.ts";
import {
  type ParsedCommand,
  type Prepared,
  refusedBy,
  refusedCommand,
} from "../apply/state-engine.ts";
import type { DigestSums } from "../integrity/digest-sums.ts";
import { rowId, rowRecord } from "./row.ts";
import { decodeRows, type RowCommand, type RowStep } from "./row-command.ts";
import { NOTIFICATION_KEYSPACE, parseNotification, type RowStore } from "./row-store.ts";

type Keyed = Extract<RowStep, { readonly key: string }>;

export function readRows(store: RowStore, data: Buffer, level: number): ParsedCommand {
  let command: RowCommand;
  try {
    command = decodeRows(data, level);
  } catch (error) {
    const refused = refusedBy(error);
    return { cost: () => 0, prepare: () => refused };
  }
  return {
    cost: () => estimateRowsCost(command),
    prepare: (version) => prepare(store, command, version),
  };
}

/** @param version - the log index of the command */
function prepare(store: RowStore, command: RowCommand, version: number): Prepared {
  const refusal = firstFailedPrecondition(store, command.rows);
  if (refusal !== undefined) return refusedCommand(refusal);
  return {
    outcome: { ok: true, value: [] },
    // Row changes are not in the change stream, which carries only graph changes and notifications.
    effects: JSON.stringify(notificationsOf(command)),
    commit: (digest) => writeRows(store, command, version, digest),
  };
}

const notificationsOf = ({ rows }: RowCommand) =>
  rows.flatMap((step) =>
    step.space === NOTIFICATION_KEYSPACE && "key" in step
      ? (parseNotification(step.data) ?? [])
      : [],
  );

function firstFailedPrecondition(store: RowStore, steps: readonly RowStep[]): Refusal | undefined {
  for (const step of steps) {
    const message =
      "prefix" in step ? checkPrefixPrecondition(store, step) : checkRowPrecondition(store, step);
    if (message !== undefined) return { code: "VERSION_MISMATCH", message };
  }
  return undefined;
}

function checkPrefixPrecondition(
  store: RowStore,
  { space, prefix, count, version }: Exclude<RowStep, Keyed>,
): string | undefined {
  const found = store.prefixStats(space, prefix);
  if (found.count === count && found.newest <= version) return undefined;
  return `${space} has ${found.count} rows ${prefix}… up to version ${found.newest}, not ${count} up to ${version}`;
}

function checkRowPrecondition(
  store: RowStore,
  { space, key, if: condition }: Keyed,
): string | undefined {
  if (condition === undefined) return undefined;
  const found = store.head(space, key);
  const name = `row ${key} of ${space}`;
  if ("exists" in condition) {
    if (condition.exists === (found !== undefined)) return undefined;
    return `${name} ${found === undefined ? "does not exist" : "exists"}`;
  }
  const now = found?.version ?? 0;
  return now === condition.version
    ? undefined
    : `${name} has version ${now}, not ${condition.version}`;
}

/** Writes the rows without checking their preconditions, and updates the digest. */
export function writeRows(
  store: RowStore,
  { rows, drop = [] }: RowCommand,
  version: number,
  digest: DigestSums,
): void {
  for (const space of new Set(drop)) {
    for (const { key, hash } of store.heads(space))
      digest.change(`t:${rowId({ space, key })}`, hash, 0);
    store.dropKeyspace(space);
  }
  for (const step of rows) {
    if ("prefix" in step || step.data === undefined || step.space === NOTIFICATION_KEYSPACE)
      continue;
    const { space, key, data } = step;
    const before = store.head(space, key);
    const after = data === null ? undefined : rowRecord({ space, key, data, version });
    if (after === undefined && before === undefined) continue;
    digest.change(`t:${rowId(step)}`, before?.hash ?? 0, after?.hash ?? 0);
    if (after === undefined) store.deleteRow(space, key);
    else store.putRow(after, before !== undefined);
  }
}
