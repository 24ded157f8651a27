import type { SegmentContent } from "../../backup/repository.ts";
import type { History } from "../../replication/history/index.ts";

/** The `holder` of the copies in the continuous backup. */
export const BACKUP = "backup";

/** A part of a database that exists somewhere. It ends at `history.last`. */
export interface Copy {
  /** As `nornicctl rebuild` accepts it, such as `log` or `backup/snapshot`. */
  readonly name: string;
  readonly place: "node" | "backup" | "peer" | "set-aside";
  /** A node id, `backup`, or the name of a set-aside item. */
  readonly holder: string;
  /**
   * - `state`: the result of all entries up to its end.
   * - `entries`: the entries after `after`.
   * - `directory`: a store and a log with which the node starts as it is.
   * - `evidence`: holds nothing, but shows that the entries up to its end have existed.
   */
  readonly kind: "state" | "entries" | "directory" | "evidence";
  readonly after: number;
  readonly history: History;
  /** The entries up to this index are known to be committed. */
  readonly committed: number;
  /** No entry after this index is a client's write. */
  readonly lastWrite: number;
  /** Set for the `entries` that this machine can read. */
  readonly read?: (after: number, upTo: number) => AsyncIterable<SegmentContent>;
}

/** A copy whose range is unknown. */
export interface UnknownCopy extends Pick<Copy, "name" | "place"> {
  readonly reason: string;
  /** What makes it readable. Absent if it is destroyed. */
  readonly remedy?: string | undefined;
}

export interface Copies {
  readonly copies: readonly Copy[];
  readonly unknown: readonly UnknownCopy[];
}

/** A copy of committed entries, any of which may be a write. */
export function committedCopy(
  source: Pick<Copy, "name" | "place" | "holder">,
  kind: Copy["kind"],
  history: History,
): Copy {
  return { ...source, kind, history, after: 0, committed: history.last, lastWrite: history.last };
}

export function mergeCopies(...parts: readonly Copies[]): Copies {
  return {
    copies: parts.flatMap(({ copies }) => copies),
    unknown: parts.flatMap(({ unknown }) => unknown),
  };
}
