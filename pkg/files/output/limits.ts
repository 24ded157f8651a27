export const OUTPUT_LIMITS = {
  /** What a socket accepts while earlier writes wait, as a send buffer does. Then it pushes back. */
  socketBytesMax: 256 * 1024,
  /** How long a destroyed socket still sends what it had accepted, to a peer that reads slowly. */
  lingerMs: 120_000,
  /** The barriers of a thread without a response. Later turns share the next one. */
  barriersMax: 32,
  /** A larger file is written at the pace of the log, or staged before it appears. */
  unstagedBytesMax: 8 * 1024 * 1024,
  /** What a thread writes to such files before it waits for a cut, and the size of one write. */
  unloggedBytesMax: 4 * 1024 * 1024,
  pieceBytes: 1024 * 1024,
  /** How long output waits for asynchronous writes that have begun and not completed. */
  begunWriteMs: 500,
  /** How long a process outlives its link. `run` ends it sooner, unless `run` was killed. */
  orphanMs: 5_000,
  /** How often the node repeats a read that has failed to confirm its leadership. */
  pollMs: 50,
  /** After a barrier has taken this long, the instance is waiting for the cluster. */
  waitingMs: 500,
  /** How long a process that is starting, or about to listen, has for its claim. */
  claimWaitMs: 10_000,
  /** How long a claim outlasts its socket. */
  claimKeptMs: 60_000,
  /** The pause between two checks of the hold grows with the instance's age and its descriptors. */
  check: { intervalMsMin: 200, intervalMsMax: 3_000, shareOfAge: 1 / 4, msPerDescriptor: 1 },
} as const;
