export const TOPICS = ["leader", "failover", "lag", "writes"] as const;
export type Topic = (typeof TOPICS)[number];

/** The explanation of one topic, and the next command if action is needed. */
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
