/**
 * The file through which a node permits other processes to read its replica. It has three 32-bit
 * cells: the `LeaseMirror`, the number of the permit, and whether a read at `ONE` may proceed.
 *
 * The node never waits for these readers. It revokes the permit before it replaces the replica. A
 * read that began earlier continues on the old file and its WAL file, which no process changes again.
 */

import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { mirroredGrant, READ_STATUS_FILE } from "../../replication/driver/lease-mirror.ts";
import { GRANT_MS, type LentGrant } from "../../replication/driver/read-lease.ts";
import type { NodeView } from "./local-reads.ts";

const GRANT = 0;
const PERMIT = 4;
const HAS_APPLIED = 8;
const STATUS_BYTES = 12;
const REVOKED = 0;
const PERMITS_MAX = 2 ** 31;

/** The node's side. Open it before the node starts. */
export class ReadStatus {
  readonly #descriptor: number;
  readonly #cells = Buffer.alloc(STATUS_BYTES);
  #lastPermit: number;
  #isClosed = false;

  /** @param firstPermit - random, so that no connection outlives a restart of the node */
  constructor(dataDir: string, firstPermit: number) {
    // The readers of the previous node may still have this file open.
    const flags = constants.O_RDWR | constants.O_CREAT;
    this.#descriptor = openSync(join(dataDir, READ_STATUS_FILE), flags, 0o600);
    this.#lastPermit = firstPermit;
    writeSync(this.#descriptor, this.#cells, 0, STATUS_BYTES, 0);
  }

  issue(): void {
    if (this.#cells.readUInt32LE(PERMIT) === REVOKED)
      this.#lastPermit = (this.#lastPermit % PERMITS_MAX) + 1;
    this.#publish(PERMIT, this.#lastPermit);
  }

  revoke(): void {
    this.#publish(PERMIT, REVOKED);
  }

  publishApplied(hasApplied: boolean): void {
    this.#publish(HAS_APPLIED, Number(hasApplied));
  }

  close(): void {
    if (this.#isClosed) return;
    try {
      this.revoke();
    } finally {
      this.#isClosed = true;
      closeSync(this.#descriptor);
    }
  }

  #publish(cell: number, value: number): void {
    if (this.#isClosed || this.#cells.readUInt32LE(cell) === value) return;
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32LE(value);
    writeSync(this.#descriptor, bytes, 0, bytes.length, cell);
    bytes.copy(this.#cells, cell);
  }
}

/** A reader's side. Each check is one system call. */
export class StatusView implements NodeView {
  readonly #descriptor: number;
  readonly #cells = Buffer.alloc(STATUS_BYTES);
  /** The cells were read for the read that is about to acquire the permit. */
  #isFresh = false;
  #grant: number | undefined;
  #leaseUntilMs = 0;
  /** A node that has died leaves the file as it was, so every answer expires. */
  #aliveUntilMs = 0;

  constructor(dataDir: string) {
    this.#descriptor = openSync(join(dataDir, READ_STATUS_FILE), "r");
  }

  accept(lent: LentGrant | undefined, sentMs: number): void {
    this.#aliveUntilMs = sentMs + GRANT_MS;
    if (!lent?.grant.isLeader) return;
    this.#grant = mirroredGrant(lent.grant.revocations);
    this.#leaseUntilMs = sentMs + lent.leftMs;
  }

  hasLease(nowMs: number): boolean {
    this.#isFresh = nowMs < this.#leaseUntilMs && this.#read(GRANT) === this.#grant;
    return this.#isFresh;
  }

  hasAppliedWrites(nowMs: number): boolean {
    this.#isFresh = nowMs < this.#aliveUntilMs && this.#read(HAS_APPLIED) === 1;
    return this.#isFresh;
  }

  acquire(): bigint | undefined {
    const permit = this.#isFresh ? this.#cells.readUInt32LE(PERMIT) : this.#read(PERMIT);
    this.#isFresh = false;
    return permit === REVOKED ? undefined : BigInt(permit);
  }

  isValid(permit: bigint): boolean {
    return BigInt(this.#read(PERMIT)) === permit;
  }

  release(): void {}

  close(): void {
    closeSync(this.#descriptor);
  }

  #read(cell: number): number {
    if (readSync(this.#descriptor, this.#cells, 0, STATUS_BYTES, 0) < STATUS_BYTES)
      this.#cells.fill(0);
    return this.#cells.readUInt32LE(cell);
  }
}
