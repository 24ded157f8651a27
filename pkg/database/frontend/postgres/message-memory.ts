import {
  checkWorkerHeap,
  executionBytes,
  MEMORY_LIMITS,
  type RequestMemory,
  Reservation,
} from "../../service/index.ts";

/** The syntax tree of a value in SQL text, or a row or field of COPY data or of an array. */
const SQL_VALUE_BYTES = 1_000;
const DATA_VALUE_BYTES = 200;
/** The least that a worker needs for a parsed value, and in addition for a row, array or object. */
const VALUE_BYTES_MIN = 150;
const CONTAINER_BYTES_MIN = 200;

/** The memory of one connection's large messages, on a node with a memory budget. */
export class MessageMemory {
  #arriving: Reservation;
  /** Of the last large message, until the next one or the end of the request. */
  #running: Reservation;
  /** The limit of the COPY whose data is arriving, if any. */
  #copyBytesMax: number | undefined;
  #copyBytes = 0;

  constructor(memory: RequestMemory) {
    this.#arriving = new Reservation(memory);
    this.#running = new Reservation(memory);
  }

  /** Call before the rest of a message is read. */
  receive(bytes: number): Promise<void> | undefined {
    if (bytes <= MEMORY_LIMITS.smallBytes) return undefined;
    // A request that waits for input memory must hold none that the queue's holders wait for.
    this.#running.release();
    return this.#arriving.receive(this.#copyBytes + bytes, this.#copyBytesMax ?? bytes);
  }

  onCopyProgress(bytes: number, bytesMax: number): Promise<void> | undefined {
    this.#copyBytes = bytes;
    this.#copyBytesMax = bytesMax;
    return this.#arriving.receive(bytes, bytesMax);
  }

  /** @throws ReplicationError `TOO_LARGE` or `OVERLOADED` */
  admit(content: Buffer, isSql: boolean): Promise<void> {
    this.#running.release();
    [this.#running, this.#arriving] = [this.#arriving, this.#running];
    this.#endCopy();
    const bytes = executionBytes({ bytes: content.length });
    const valueBytes = isSql ? SQL_VALUE_BYTES : DATA_VALUE_BYTES;
    return this.#running.execute(bytes, bytes + valueBytes * separatorsIn(content));
  }

  /** Call at the end of a request, and of the connection. */
  release(): void {
    this.#running.release();
    this.#arriving.release();
    this.#endCopy();
  }

  #endCopy(): void {
    this.#copyBytes = 0;
    this.#copyBytesMax = undefined;
  }
}

/**
 * Rejects a message whose rows, arrays or JSON no worker could parse. The types of its strings are not
 * known yet, but prose and binary data have too few separators to be rejected.
 * @throws ReplicationError `TOO_LARGE`
 */
export function checkValues(content: Buffer, memory: RequestMemory | undefined): void {
  let containers = 0;
  for (let at = 0; at < content.length; at += 1) {
    const byte = content[at];
    if (byte === 0x5b || byte === 0x7b || byte === 0x0a) containers += 1;
  }
  checkWorkerHeap(
    VALUE_BYTES_MIN * separatorsIn(content) + CONTAINER_BYTES_MIN * containers,
    memory?.plan,
  );
}

/** Counts commas, tabs and line feeds, also inside of strings. */
function separatorsIn(content: Buffer): number {
  let count = 0;
  for (let at = 0; at < content.length; at += 1) {
    const byte = content[at];
    if (byte === 0x2c || byte === 0x09 || byte === 0x0a) count += 1;
  }
  return count;
}
