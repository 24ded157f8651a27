/** The outcomes of additions to a set, and the set's final contents. */
export interface PresenceInput {
  /** Additions that were acknowledged. */
  readonly acknowledged: Iterable<string>;
  /** Additions with an unknown outcome. */
  readonly unknown?: Iterable<string>;
  /** The final elements, including duplicates. */
  readonly found: Iterable<string>;
}

export interface PresenceReport {
  readonly ok: boolean;
  readonly acknowledged: number;
  readonly found: number;
  /** Acknowledged and not found. */
  readonly lost: readonly string[];
  /** Found more than once. */
  readonly doubled: readonly string[];
  /** Found, although it was never added or its addition was refused. */
  readonly invented: readonly string[];
  /** The number of additions with an unknown outcome that took effect. */
  readonly unknownFound: number;
  readonly text: string;
}

const NAMED_MAX = 20;

/**
 * Checks that each acknowledged element is present exactly once, each unknown one at most once, and
 * no other.
 */
export function checkPresence(input: PresenceInput): PresenceReport {
  const acknowledged = new Set(input.acknowledged);
  const unknown = new Set(input.unknown ?? []);
  const times = new Map<string, number>();
  for (const element of input.found) times.set(element, (times.get(element) ?? 0) + 1);
  const elements = [...times.keys()];
  const lost = [...acknowledged].filter((element) => !times.has(element));
  const doubled = elements.filter((element) => times.get(element) !== 1);
  const invented = elements.filter((e) => !acknowledged.has(e) && !unknown.has(e));
  const unknownFound = elements.filter((e) => unknown.has(e) && !acknowledged.has(e)).length;
  const ok = lost.length + doubled.length + invented.length === 0;
  const counts = { acknowledged: acknowledged.size, found: times.size };
  const text = [
    `${ok ? "present" : "violation"}: ${counts.acknowledged} acknowledged, ${counts.found} found, ` +
      `${unknownFound} of them with unknown outcome`,
    ...listed("lost", lost),
    ...listed("found more than once", doubled),
    ...listed("found, but never added", invented),
  ].join("\n");
  return { ok, ...counts, lost, doubled, invented, unknownFound, text };
}

function listed(what: string, elements: readonly string[]): string[] {
  if (elements.length === 0) return [];
  const more = elements.length > NAMED_MAX ? ` and ${elements.length - NAMED_MAX} more` : "";
  return [`${what} (${elements.length}): ${elements.slice(0, NAMED_MAX).join(", ")}${more}`];
}
