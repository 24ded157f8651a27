import type { MessagePort } from "node:worker_threads";
import type { LogFields, LogLevel } from "../../runtime/index.ts";
import type { StoreIdentity } from "../sqlite/schema.ts";

/** Startup settings of both the writer and the reader workers. */
export interface StoreSettings {
  readonly path: string;
  readonly identity: StoreIdentity;
  readonly sizeBytesMax: number | undefined;
  readonly changeHistoryBytes?: number | undefined;
  readonly diskReserveBytes?: number | undefined;
}

export interface WriterWorkerData {
  readonly settings: StoreSettings;
  /** Port on which the writer receives calls from the thread that opened the storage. */
  readonly control: MessagePort;
  readonly owner: MessagePort;
  /** Port to the maintenance thread. */
  readonly keeper: MessagePort;
}

export interface ReaderWorkerData {
  readonly settings: StoreSettings;
  /** Ports on which the worker receives calls. All calls share one SQLite connection. */
  readonly ports: readonly MessagePort[];
}

/** A log line that a worker sends to its parent thread. */
export interface WorkerLogLine {
  readonly level: LogLevel;
  readonly event: string;
  readonly message: string;
  readonly fields: LogFields | undefined;
}
