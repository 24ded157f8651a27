import type { Session } from "./handshake.ts";

const DISPLACED_MAX = 16;

/** The connection methods needed to track a peer's current connection and close a replaced one. */
export interface SlotLink {
  whenClosed(run: () => void): void;
  close(reason: string): void;
}

interface Slot {
  readonly link: SlotLink;
  readonly instance: string;
  /**
   * The instance ids (random, one per process start) of earlier peer processes that used the same
   * node id. A connection from one of those may not replace the current connection.
   */
  readonly displaced: readonly string[];
}

type Claim = Omit<Session, "ciphers">;

/**
 * Tracks the newest connection per peer and lane. If two processes use the same node id, the
 * displaced one is rejected while the newer one is connected, so that they do not keep evicting
 * each other.
 */
export class ConnectionSlots {
  readonly #slots = new Map<string, Slot>();

  /**
   * Registers a connection and closes the previous one for the same peer and lane.
   * @returns false, without registering it, if the connection comes from a process that a newer one
   * with the same node id has displaced
   */
  claim({ peer, cluster, lane, instance }: Claim, link: SlotLink): boolean {
    const key = `${cluster}/${peer}/${lane}`;
    const before = this.#slots.get(key);
    const displaced = before === undefined ? [] : [...before.displaced];
    if (displaced.includes(instance)) return false;
    if (before !== undefined && before.instance !== instance) displaced.push(before.instance);
    this.#slots.set(key, { link, instance, displaced: displaced.slice(-DISPLACED_MAX) });
    link.whenClosed(() => {
      if (this.#slots.get(key)?.link === link) this.#slots.delete(key);
    });
    before?.link.close("replaced by a newer connection");
    return true;
  }
}
