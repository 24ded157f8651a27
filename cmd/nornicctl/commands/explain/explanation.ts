export const TOPICS = ["leader", "failover", "lag", "writes"] as const;
export type Topic = (typeof TOPICS)[number];

/**
 * The output of `nornicctl explain` for one topic, such as failover or lag, and the command that
 * the operator should run next, if any.
 */
export interface Explanation {
  readonly topic: Topic;
  readonly question: string;
  readonly lines: readonly string[];
  readonly next?: string;
}

/** Formats a duration in a suitable unit. */
export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}
