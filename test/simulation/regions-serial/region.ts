import { invariant, type JsonValue, type RegionId } from "../../../pkg/base/index.ts";
import { openSession } from "../../../pkg/storage/crdt/apply/open-session.ts";
import type { RegionalRules } from "../../../pkg/storage/crdt/apply/regional-rules.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import type { Region as RegionRecord } from "../../../pkg/storage/crdt/codec/region-record.ts";
import type { StrategyName } from "../../../pkg/storage/crdt/codec/region-settings.ts";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import { REGION_RULES } from "../../../pkg/storage/crdt/merge/rules.ts";
import { includes } from "../../../pkg/storage/crdt/merge/version-vector.ts";
import { regionModel } from "../../../pkg/storage/crdt/store/region-model.ts";
import { SqliteRegionStore } from "../../../pkg/storage/crdt/store/sqlite-regions.ts";
import { Replica } from "./replica.ts";

const OPTIONS = { rules: REGION_RULES, resolver: undefined };
const NAMES = ["eu", "us", "ap"] as RegionId[];

/** A region of one node. */
export class Region extends Replica<RegionalRules> {
  readonly name: RegionId;
  readonly #entities = new SqliteRegionStore(this.connection);
  readonly #changes = this.connection
    .prepare("SELECT * FROM region_changes WHERE origin = ? AND last_seq > ? ORDER BY last_seq")
    .raw();

  constructor(self: RegionId, all: readonly RegionId[], strategy: StrategyName) {
    super(regionModel(OPTIONS));
    this.name = self;
    const others = all.filter((other) => other !== self);
    this.command({ op: "settle", settings: { self, others, strategy, driftMsMax: 10_000 } });
  }

  get meta(): RegionRecord["meta"] {
    return (this.store.rules.region as RegionRecord).meta;
  }

  command(operation: Parameters<typeof encodeRegionOperation>[0]): JsonValue {
    const outcome = this.apply(encodeRegionOperation(operation));
    if (!outcome.ok) throw new Error(`${outcome.code}: ${outcome.message}`);
    return outcome.value;
  }

  /** The region's own encoded changes. */
  changesAfter(seq: number): readonly string[] {
    const rows = this.#changes.all(this.name, seq) as (readonly string[])[];
    return rows.flatMap((row) => (row.at(-1) as string).split("\n"));
  }

  /** Receives the other region's own changes, as far as their dependencies have arrived. */
  pull(other: Region): void {
    const from = other.name;
    const contains = other.meta.have;
    const texts = other.changesAfter(this.meta.have.get(from) ?? 0);
    this.command({ op: "receive", from, upTo: contains.get(from) ?? 0, contains, texts });
  }

  /** @returns whether any tombstone was collected */
  collect(): boolean {
    const result = this.command({ op: "forget", beforeMs: Number.MAX_SAFE_INTEGER, after: "" });
    return (result as { readonly forgotten: number }).forgotten > 0;
  }

  conflicts(): readonly Conflict[] {
    return openSession(
      this.#entities,
      this.store.rules.region as RegionRecord,
      OPTIONS,
    ).state.conflicts();
  }

  /** Keeps the side that a region wrote. */
  resolve({ id, winner, losers }: Conflict, origin: string): void {
    const loser =
      winner.origin === origin ? undefined : losers.find((one) => one.origin === origin);
    const choice = loser
      ? ({ keep: "loser", origin, seq: loser.seq } as const)
      : ({ keep: "winner" } as const);
    this.command({ op: "resolve", id, choice });
  }
}

export function openRegions(count: number, strategy: StrategyName): readonly Region[] {
  const names = NAMES.slice(0, count);
  return names.map((name) => new Region(name, names, strategy));
}

/** Delivers all changes, and with `withVectors` also the knowledge that they have arrived. */
export function exchange(regions: readonly Region[], withVectors = false): void {
  const links = regions.flatMap((to) =>
    regions.filter((from) => from !== to).map((from) => ({ to, from })),
  );
  for (let round = 0; ; round += 1) {
    const behind = links.filter(({ to, from }) => !includes(to.meta.have, from.meta.have));
    if (behind.length === 0) break;
    invariant(round < 20, "every change can be delivered");
    for (const { to, from } of behind) to.pull(from);
  }
  if (withVectors) for (const { to, from } of links) to.pull(from);
}
