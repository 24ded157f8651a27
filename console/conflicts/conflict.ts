import type { EdgeSummary, NodeSummary } from "../../pkg/base/caption.ts";
import type { Json } from "../api/types.ts";

export interface Write {
  readonly origin: string;
  readonly seq: number;
  /** An HLC timestamp, which begins with the wall clock in milliseconds. */
  readonly clock: string;
  /** Absent for a removal. */
  readonly value?: Json;
}

export interface Conflict {
  readonly id: string;
  readonly key: string;
  readonly entity?: NodeSummary | EdgeSummary;
  /** In a unique violation, the entity that has the same value. */
  readonly other?: NodeSummary | EdgeSummary;
  readonly current?: Pick<Write, "value">;
  readonly field: string;
  readonly kind: string;
  readonly winner: Write;
  readonly losers: readonly Write[];
  /** A later write has replaced the versions, and has left the conflict open. */
  readonly superseded?: true;
  readonly endedBy?: Write;
}

/** Both writes have taken effect, so a resolution only removes the conflict from the list. */
export const isReport = ({ field }: Conflict): boolean => /^(?:consumed|merge$)/.test(field);

export const propertyOf = ({ field }: Conflict): string | undefined =>
  /^(?:consumed:)?property:(.*)/s.exec(field)?.[1];
