import {
  executionBytes,
  isLargeRequest,
  type RequestMemory,
  Reservation,
} from "../../service/index.ts";
import { messageSize } from "./message-size.ts";

/** The memory of one connection's large messages, on a node with a memory budget. */
export class MessageMemory {
  readonly #memory: RequestMemory;
  /** Of the message that is arriving. */
  #arriving: Reservation;
  readonly #queued = new Map<Buffer, Reservation>();
  /** Of the last large message that was handled. */
  #running: Reservation | undefined;
  #isWaiting = false;

  constructor(memory: RequestMemory) {
    this.#memory = memory;
    this.#arriving = new Reservation(memory);
  }

  /** Whether the connection must not read. */
  get isBlocked(): boolean {
    return this.#isWaiting || this.#queued.size > 0;
  }

  /**
   * @param bytes - the size of the incomplete message
   * @param onReady - called after a wait
   */
  onProgress(bytes: number, bytesMax: number, onReady: () => void): void {
    const reserving = this.#isWaiting ? undefined : this.#arriving.receive(bytes, bytesMax);
    if (reserving === undefined) return;
    this.#isWaiting = true;
    const end = (): void => {
      this.#isWaiting = false;
      onReady();
    };
    reserving.then(end, end);
  }

  /** @param message - undefined if it was dropped */
  onComplete(message: Buffer | undefined): void {
    if (message === undefined) this.#arriving.release();
    if (message === undefined || !isLargeRequest(message, messageSize)) return;
    this.#queued.set(message, this.#arriving);
    this.#arriving = new Reservation(this.#memory);
  }

  /**
   * Call before a message is handled or ignored.
   * @returns its reservation if it is large, which lasts until the next one or `onIdle`
   */
  dequeue(message: Buffer): Reservation | undefined {
    const reservation = this.#queued.get(message);
    if (reservation === undefined) return undefined;
    this.#queued.delete(message);
    this.#running?.release();
    this.#running = reservation;
    return reservation;
  }

  onIdle(): void {
    this.#running?.release();
    this.#running = undefined;
  }

  close(): void {
    this.onIdle();
    this.#arriving.release();
    for (const reservation of this.#queued.values()) reservation.release();
  }
}

/** @throws ReplicationError `TOO_LARGE` or `OVERLOADED` */
export function admitMessage(reservation: Reservation, message: Buffer): Promise<void> {
  return reservation.execute(executionBytes(messageSize(message)));
}
