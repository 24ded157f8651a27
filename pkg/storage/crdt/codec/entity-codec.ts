import type { JsonValue, RegionId } from "../../../base/index.ts";
import { escaped, quoted } from "../../canonical.ts";
import type { Entity } from "../merge/entity.ts";
import type { CounterRun, Register, Version } from "../merge/register.ts";

/**
 * The region, sequence number and HLC timestamp of one write. An encoded entity lists each write
 * once, and its field versions refer to that list by position, since most come from the same few
 * writes.
 */
type WriteData = readonly [origin: RegionId, seq: number, ms: number, counter: number];
type RunData = readonly [
  write: number,
  since: number,
  total: number,
  result?: JsonValue,
  createdAt?: number,
];
/**
 * One version of a field: the write that created it, the value, and any counter increments that the
 * value already includes. A tombstone omits the value; if it must list the increments that it
 * cancels, it stores null as the value and is marked by a trailing 0.
 */
type VersionData =
  | readonly [write: number]
  | readonly [write: number, value: JsonValue]
  | readonly [write: number, value: JsonValue, contains: readonly RunData[]]
  | readonly [write: number, value: null, contains: readonly RunData[], gone: 0];
/** A guarded version, from format level 4 on. */
type GuardedData = { readonly guarded: VersionData };
type RegisterData = readonly [
  versions: readonly (VersionData | GuardedData)[],
  runs?: readonly RunData[],
];
type NamedData = readonly (readonly [name: string, register: RegisterData])[];
type EntityData = readonly [
  writes: readonly WriteData[],
  existence: RegisterData,
  shape: RegisterData,
  labels: NamedData,
  properties: NamedData,
  intents?: NamedData,
];

/** The stored form of an entity. Replicas that applied the same log produce the same bytes. */
export function encodeEntity({ existence, shape, labels, properties, intents }: Entity): string {
  const writer = new EntityEncoder();
  const registers = `${writer.register(existence)},${writer.register(shape)}`;
  const fields = `${registers},${writer.named(labels)},${writer.named(properties)}`;
  return writer.close(intents === undefined ? fields : `${fields},${writer.named(intents)}`);
}

export function decodeEntity(key: string, text: string): Entity {
  const [writes, existence, shape, labels, properties, intents] = JSON.parse(text) as EntityData;
  return {
    key,
    existence: toRegister(existence, writes),
    shape: toRegister(shape, writes),
    labels: toNamed(labels, writes),
    properties: toNamed(properties, writes),
    intents: intents && toNamed(intents, writes),
  };
}

/** Encodes an entity again with its fields sorted, because regions add them in different orders. */
export function sortedText(text: string): string {
  const { labels, properties, intents, ...rest } = decodeEntity("", text);
  const sorted = (registers: Entity["labels"]): Entity["labels"] =>
    new Map([...registers].sort(([a], [b]) => (a < b ? -1 : 1)));
  return encodeEntity({
    ...rest,
    labels: sorted(labels),
    properties: sorted(properties),
    intents: intents && sorted(intents),
  });
}

/** The writes whose versions an encoded entity holds. */
export function writesOf(text: string): readonly WriteData[] {
  return (JSON.parse(text) as EntityData)[0];
}

/** Concatenates the JSON directly for speed, because it runs on every write. */
class EntityEncoder {
  readonly #writes: (Version | CounterRun)[] = [];

  close(body: string): string {
    let writes = "";
    for (const { origin, seq, ms, counter } of this.#writes) {
      writes += `${writes === "" ? "" : ","}${listHead(origin)}${seq},${ms},${counter}]`;
    }
    // Unlike concatenation, this gives a flat string, which is hashed and stored without a traversal.
    return ["[[", writes, "],", body, "]"].join("");
  }

  named(registers: ReadonlyMap<string, Register>): string {
    if (registers.size === 0) return "[]";
    let text = "";
    for (const [name, register] of registers) {
      text += (text === "" ? "[" : "],") + listHead(name) + this.register(register);
    }
    return `${text}]]`;
  }

  register({ versions, runs }: Register): string {
    if (runs === undefined && versions.length <= 1) {
      const only = versions[0];
      if (only === undefined) return "[[]]";
      if (!only.guarded && only.contains === undefined && this.#write(only) === 0)
        return firstWriteRegister(only.value);
    }
    let text = "";
    for (const version of versions) text += `${text === "" ? "" : ","}${this.#version(version)}`;
    return runs === undefined ? `[[${text}]]` : `[[${text}],${this.#runs(runs, true)}]`;
  }

  #version(version: Version): string {
    const text = this.#plainVersion(version);
    return version.guarded ? `{"guarded":${text}}` : text;
  }

  #plainVersion(version: Version): string {
    const write = this.#write(version);
    const { value, contains } = version;
    const shown = valueText(value ?? null);
    if (contains === undefined) return value === undefined ? `[${write}]` : `[${write},${shown}]`;
    return `[${write},${shown},${this.#runs(contains, false)}${value === undefined ? ",0" : ""}]`;
  }

  #runs(runs: readonly CounterRun[], withResults: boolean): string {
    return `[${runs.map((run) => this.#run(run, withResults)).join(",")}]`;
  }

  #run(run: CounterRun, withResult: boolean): string {
    const latest =
      !withResult || run.result === undefined ? "" : `,${valueText(run.result)},${run.createdAt}`;
    return `[${this.#write(run)},${run.since},${run.total}${latest}]`;
  }

  #write(write: Version | CounterRun): number {
    for (let at = 0; at < this.#writes.length; at += 1) {
      const known = this.#writes[at] as Version | CounterRun;
      if (known.seq === write.seq && known.origin === write.origin) return at;
    }
    return this.#writes.push(write) - 1;
  }
}

/** The commonest register, in as few pieces as possible: one plain version of the first write. */
function firstWriteRegister(value: JsonValue | undefined): string {
  if (value === undefined) return "[[[0]]]";
  if (value === true) return "[[[0,true]]]";
  return typeof value === "string" ? `[[[0,"${escaped(value)}"]]]` : `[[[0,${valueText(value)}]]]`;
}

const HEADS_MAX = 1_024;
const HEAD_CHARS_MAX = 64;
const heads = new Map<string, string>();

/** The start of a list whose first item is the name of a field or a region. */
function listHead(name: string): string {
  let head = heads.get(name);
  if (head === undefined) {
    head = ["[", quoted(name), ","].join("");
    if (heads.size === HEADS_MAX) heads.clear();
    if (name.length <= HEAD_CHARS_MAX) heads.set(name, head);
  }
  return head;
}

/** Equivalent to `JSON.stringify`, but avoids its overhead for short scalars. */
function valueText(value: JsonValue): string {
  if (typeof value === "boolean" || Number.isFinite(value)) return `${value}`;
  return typeof value === "string" ? quoted(value) : JSON.stringify(value);
}

const GUARDED = { guarded: true } as const;

type WriteList = readonly WriteData[];

function toRegister([versions, runs]: RegisterData, writes: WriteList): Register {
  const found: Version[] = [];
  for (const version of versions) found.push(toVersion(version, writes));
  return runs === undefined ? { versions: found } : { versions: found, runs: toRuns(runs, writes) };
}

function toNamed(data: NamedData, writes: WriteList): ReadonlyMap<string, Register> {
  const named = new Map<string, Register>();
  for (const [name, register] of data) named.set(name, toRegister(register, writes));
  return named;
}

function toVersion(data: VersionData | GuardedData, writes: WriteList): Version {
  if ("guarded" in data) return Object.assign(toVersion(data.guarded, writes), GUARDED);
  const [write, shown, contains] = data;
  const [origin, seq, ms, counter] = writes[write] as WriteData;
  const isTombstone = data.length === 1 || data.length === 4;
  const value = isTombstone ? undefined : (shown as JsonValue);
  if (contains === undefined) return { origin, seq, ms, counter, value };
  return { origin, seq, ms, counter, value, contains: toRuns(contains, writes) };
}

function toRuns(runs: readonly RunData[], writes: WriteList): CounterRun[] {
  return runs.map(([write, since, total, result, createdAt]) => {
    const [origin, seq, ms, counter] = writes[write] as WriteData;
    return { origin, seq, ms, counter, since, total, result, createdAt };
  });
}
