import { isFeatureEnabled } from "../../apply/format-level.ts";
import { checkLimit } from "../../graph/queries.ts";
import { ContentTotals } from "../../integrity/inspect-content.ts";
import type { Connection } from "../../sqlite/connection.ts";
import { SqliteReader } from "../../sqlite/graph/sqlite-reader.ts";
import { storedFormat } from "../../sqlite/schema.ts";
import type { Session } from "../apply/materialize.ts";
import { openSession, type RegionalOptions, regionOfNotes } from "../apply/open-session.ts";
import { resolve } from "../apply/resolve-operation.ts";
import { toChoice } from "../codec/region-commands.ts";
import type { Region } from "../codec/region-record.ts";
import { type ClosedEntry, closedName } from "../conflicts/closed-conflicts.ts";
import type { ClosedConflict, Conflict } from "../conflicts/conflict.ts";
import type { Image } from "../conflicts/conflict-resolver.ts";
import {
  CONFLICT_MARKS,
  findConflict,
  noOpenConflict,
  openConflictsOf,
} from "../conflicts/open-conflicts.ts";
import { withOwnVersions } from "../conflicts/own-versions.ts";
import type { Choice } from "../conflicts/resolve-conflict.ts";
import { REGION_LIMITS } from "../limits.ts";
import { formatHlc } from "../merge/hlc.ts";
import type { Dot } from "../merge/version-vector.ts";
import { RegionContent, regionShape } from "./region-content.ts";
import { SqliteRegionStore } from "./sqlite-regions.ts";

export interface ConflictPage<C extends Conflict = Conflict> {
  readonly conflicts: readonly C[];
  /** The cursor for the next page; undefined on the last page. */
  readonly next: string | undefined;
}

/** A resolved conflict and the write that resolved it. */
export interface EndedConflict extends ClosedConflict {
  readonly endedBy: Dot & { readonly clock: string };
}

/** Adds reads of conflicts and region metadata to the graph reader. */
export class RegionFileReader extends SqliteReader {
  readonly #connection: Connection;
  readonly #options: RegionalOptions;

  constructor(connection: Connection, rememberedRequestsMax: number, options: RegionalOptions) {
    super(connection, rememberedRequestsMax);
    this.#connection = connection;
    this.#options = options;
  }

  /** The region's metadata; undefined before bootstrap. */
  region(): Region | undefined {
    const { rules } = this.#options;
    const notes = [...this.#store().notes()].map((note) => [note.id, note] as const);
    return regionOfNotes(new Map(notes), rules);
  }

  /** In key order. `limit` counts entities, and an entity's conflicts stay on one page. */
  conflicts(after: string, limit: number): ConflictPage {
    checkLimit(limit);
    return this.#inTransaction(() => {
      const store = this.#store();
      const region = this.region();
      if (region === undefined) return { conflicts: [], next: undefined };
      const session = openSession(store, region, this.#options);
      const keys = store.markedKeys(CONFLICT_MARKS, after, limit);
      const conflicts: Conflict[] = [];
      let chars = 0;
      for (const key of keys) {
        const found = openConflictsOf(key, session).map((one) => this.#asListed(one, session));
        conflicts.push(...found);
        chars += found.length === 0 ? 0 : JSON.stringify(found).length;
        if (chars > REGION_LIMITS.pageCharsMax) return { conflicts, next: key };
      }
      return { conflicts, next: keys.length < limit ? undefined : keys.at(-1) };
    });
  }

  conflict(id: string): Conflict | undefined {
    return this.#inTransaction(() => {
      const region = this.region();
      if (region === undefined) return undefined;
      const session = openSession(this.#store(), region, this.#options);
      const found = findConflict(id, session);
      return found && this.#asListed(found, session);
    });
  }

  /** Regions of different releases must list the same conflicts, so this follows the format level. */
  #asListed(conflict: Conflict, { entities, state }: Session): Conflict {
    if (!isFeatureEnabled("ownVersions", storedFormat(this.#connection).level)) return conflict;
    return withOwnVersions(conflict, entities.get(conflict.key), state.conflictResolver);
  }

  /**
   * Executes a resolution without committing it.
   * @returns whether it would change the data
   * @throws ReplicationError as the command would
   */
  previewResolution(id: string, choice: Choice, level: number): boolean {
    return this.#inTransaction(() => {
      const region = this.region();
      if (region === undefined) throw noOpenConflict(id);
      const session = openSession(this.#store(), region, this.#options);
      return resolve({ id, choice: toChoice(choice, level) }, session, { wallMs: 0, level })
        .changed;
    });
  }

  /** The labels and properties that a node's tombstone retains. */
  deletedNode(id: string): Image | undefined {
    return this.#inTransaction(() => {
      const region = this.region();
      const session = region && openSession(this.#store(), region, this.#options);
      const node = session?.entities.get(`n:${id}`);
      return node && session?.state.conflictResolver.image(node);
    });
  }

  /** Returns a page of the retained resolved conflicts, most recently resolved first. */
  endedConflicts(after: string, limit: number): ConflictPage<EndedConflict> {
    checkLimit(limit);
    const entries = this.#inTransaction(() => this.region())?.meta.closed ?? [];
    const start = after === "" ? 0 : entries.findIndex((entry) => closedName(entry) === after) + 1;
    const page = entries.slice(start, start + limit);
    const isLast = start + page.length >= entries.length;
    const last = isLast ? undefined : page.at(-1);
    return { conflicts: page.map(toEnded), next: last && closedName(last) };
  }

  /** Includes the CRDT metadata. */
  override recomputeShards(read?: Int32Array): readonly number[] {
    return this.#inTransaction(() => {
      const totals = new ContentTotals();
      for (const slice of new RegionContent(this.#connection).records()) {
        for (const record of slice)
          totals.add(regionShape.keyOf(record), regionShape.hashOf(record));
        if (read !== undefined) Atomics.add(read, 0, slice.length);
      }
      return totals.result().sums;
    });
  }

  #store(): SqliteRegionStore {
    return new SqliteRegionStore(this.#connection);
  }

  #inTransaction<T>(body: () => T): T {
    return this.#connection.transaction(body)();
  }
}

function toEnded({ by, conflict }: ClosedEntry): EndedConflict {
  const { origin, seq } = by;
  return { ...conflict, endedBy: { origin, seq, clock: formatHlc(by) } };
}
