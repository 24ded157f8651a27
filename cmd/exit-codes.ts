/** Exit codes of nornicd and nornicctl. Those above 63 follow BSD's sysexits. */
export const EXIT = {
  ok: 0,
  failed: 1,
  problemFound: 2,
  unreachable: 3,
  usage: 64,
  internal: 70,
  tryAgain: 75,
  configuration: 78,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];
