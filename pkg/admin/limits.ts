/** Limits on client requests, shared by all front ends. */
export interface ServiceLimits {
  /** Maximum concurrent requests, reads and writes combined. */
  readonly requestsInFlightMax: number;
  /** Maximum total size of the commands and large request bodies in flight. */
  readonly bytesInFlightMax: number;
  /** Commands of at least this size are throttled by `largeCommandsBytesMax`. */
  readonly largeCommandBytes: number;
  /** Maximum total size of the large commands being replicated. Further ones queue. */
  readonly largeCommandsBytesMax: number;
  /** Maximum timeout that a caller may request. */
  readonly timeoutMsMax: number;
  /** Maximum concurrent change streams. */
  readonly changeStreamsMax: number;
  /** Batch size of a change stream's storage reads. */
  readonly changesPerRead: number;
  /** Interval at which waiting streams poll for changes written through other nodes. */
  readonly changesPollMs: number;
  /** Maximum number of role, leader and state change events kept in the node's event history. */
  readonly historyEventsMax: number;
  /** Maximum concurrent event listeners. */
  readonly eventListenersMax: number;
  /** Interval at which lag is polled while there is an event listener. */
  readonly lagPollMs: number;
  /** Timeout of a health check. */
  readonly checkTimeoutMs: number;
  /**
   * Timeout of a health check during a `/metrics` scrape. A slower check is reported as failing.
   */
  readonly scrapeWaitMs: number;
  /** Free bytes on the data volume below which the `disk` check fails. */
  readonly diskFreeBytesMin: number;
}

export const SERVICE_LIMITS: ServiceLimits = {
  requestsInFlightMax: 4096,
  bytesInFlightMax: 256 * 1024 * 1024,
  largeCommandBytes: 1024 * 1024,
  largeCommandsBytesMax: 16 * 1024 * 1024,
  timeoutMsMax: 60_000,
  changeStreamsMax: 256,
  changesPerRead: 256,
  changesPollMs: 50,
  historyEventsMax: 1000,
  eventListenersMax: 256,
  lagPollMs: 1000,
  checkTimeoutMs: 2000,
  scrapeWaitMs: 250,
  diskFreeBytesMin: 64 * 1024 * 1024,
};
