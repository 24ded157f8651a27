/** Limits on client requests, shared by all front ends. */
export const SERVICE_LIMITS = {
  /** Maximum concurrent requests, reads and writes combined. */
  requestsInFlightMax: 4096,
  /** Maximum total size of the commands and large request bodies in flight. */
  bytesInFlightMax: 256 * 1024 * 1024,
  /** Commands of at least this size are throttled by `largeCommandsBytesMax`. */
  largeCommandBytes: 1024 * 1024,
  /** Maximum total size of the large commands being replicated. Further ones queue. */
  largeCommandsBytesMax: 16 * 1024 * 1024,
  /** Maximum timeout that a caller may request. */
  timeoutMsMax: 60_000,
  /** Maximum concurrent change streams. */
  changeStreamsMax: 256,
  /** Batch size of a change stream's storage reads. */
  changesPerRead: 256,
  /** Interval at which waiting streams poll for changes written through other nodes. */
  changesPollMs: 50,
  /** Maximum number of role, leader and state change events kept in the node's event history. */
  historyEventsMax: 1000,
  /** Maximum concurrent event listeners. */
  eventListenersMax: 256,
  /** Interval at which lag is polled while there is an event listener. */
  lagPollMs: 1000,
  checkTimeoutMs: 2000,
  /**
   * Timeout of a health check during a `/metrics` scrape. A slower check is reported as failing.
   */
  scrapeWaitMs: 250,
};

export type ServiceLimits = Readonly<typeof SERVICE_LIMITS>;
