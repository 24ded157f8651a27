import type { NodeId } from "../../base/index.ts";
import type { NodeHistory } from "../history/index.ts";
import { isAccepted, type OutcomeFiles } from "../outcomes/outcome-files.ts";
import { awaitsVersion } from "../upgrade/application-rules.ts";
import type { FormatLevelCache } from "../upgrade/index.ts";
import { type Evidence, RANGES_MAX } from "./core/review.ts";

export interface EvidenceDeps {
  readonly files: OutcomeFiles;
  readonly nodeId: NodeId;
  readonly history: Pick<NodeHistory, "current">;
  readonly level: Pick<FormatLevelCache, "current">;
  /** The running code has applied the entries after this index. */
  readonly startIndex: number;
}

export function readEvidence(
  { files, nodeId, history, level }: EvidenceDeps,
  upTo: number,
): Evidence {
  const verified = files.verifiedIndex();
  const { timelines } = history.current();
  const led = timelines
    .map(({ first, writer }, at) => ({
      writer,
      from: Math.max(first, verified + 1),
      to: Math.min(upTo, (timelines[at + 1]?.first ?? upTo + 1) - 1),
    }))
    .filter(({ writer, from, to }) => writer === nodeId && from <= to);
  const acknowledged: number[] = [];
  const rejected: number[] = [];
  const segments = files.segments();
  for (const first of segments) {
    const segment = files.read(first);
    const own = led.filter(({ from, to }) => segment.covers(from) || (from < first && to >= first));
    for (let index = first; index <= upTo && segment.covers(index); index += 1) {
      const outcome = segment.get(index);
      if (outcome === undefined) continue;
      if (!isAccepted(outcome)) extend(rejected, index);
      else if (own.some(({ from, to }) => from <= index && index <= to))
        extend(acknowledged, index);
    }
  }
  const { engine } = (level.current ?? {}) as Pick<Evidence, "engine">;
  return {
    hasAcknowledged: acknowledged.length > 0 || led.some(({ from }) => from < (segments[0] ?? 0)),
    acknowledged: acknowledged.slice(-2 * RANGES_MAX),
    rejected: rejected.slice(-2 * RANGES_MAX),
    hasReplayed: files.hasReplayed(),
    awaitsVersion: awaitsVersion(level.current),
    // Only the built-in SQLite state reports one, so the public `FormatInfo` omits it.
    ...(engine !== undefined && { engine }),
  };
}

function extend(ranges: number[], index: number): void {
  if (ranges.at(-1) === index - 1) ranges[ranges.length - 1] = index;
  else ranges.push(index, index);
}
