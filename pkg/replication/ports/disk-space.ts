/** DR-30: every task that writes a large file obtains its disk space here first. */

import { StateMachineError } from "./state-machine.ts";

const MIB = 1024 * 1024;

/** The part of `FileSystem` that describes volumes. */
interface Volumes {
  freeBytes(path: string): number;
  volumeOf?(path: string): number;
}

export interface SpaceRequest {
  /** The subject of the error message, such as "the restore". */
  readonly task: string;
  readonly directory: string;
  readonly bytes: number;
  /** Free space that must remain afterwards. */
  readonly reserveBytes?: number | undefined;
}

export interface Reservation {
  /** Reports bytes that have been written, and that the volume's free space now reflects. */
  use(bytes: number): void;
  /** Returns the rest. Idempotent. */
  release(): void;
}

interface Claim {
  readonly volume: number | undefined;
  bytes: number;
}

/** The components of a node share one `FileSystem` in each thread, and through it their claims. */
const claims = new WeakMap<Volumes, Set<Claim>>();

/** The free space that no running task has reserved. */
export function unreservedBytes(volumes: Volumes, directory: string): number {
  let free = volumes.freeBytes(directory);
  for (const { volume, bytes } of claims.get(volumes) ?? [])
    if (volume === volumes.volumeOf?.(directory)) free -= bytes;
  return Math.max(0, free);
}

/** @returns a message that names the needed and the free space; undefined if the request fits */
export function spaceShortage(volumes: Volumes, request: SpaceRequest): string | undefined {
  const { task, directory, bytes, reserveBytes = 0 } = request;
  const needed = bytes + reserveBytes;
  const free = unreservedBytes(volumes, directory);
  if (needed <= free) return undefined;
  return `${task} needs ${Math.ceil(needed / MIB)} MiB of free disk space, and ${Math.floor(free / MIB)} MiB are free in ${directory}`;
}

/**
 * The check for a task beside which nothing else writes.
 * @throws StateMachineError `STORAGE_FULL`
 */
export function requireSpace(volumes: Volumes, request: SpaceRequest): void {
  const shortage = spaceShortage(volumes, request);
  if (shortage !== undefined)
    throw new StateMachineError("STORAGE_FULL", `${shortage}; the data is unchanged`);
}

/**
 * Withholds space from other tasks and from client writes.
 * @throws StateMachineError `STORAGE_FULL`
 */
export function reserveSpace(volumes: Volumes, request: SpaceRequest): Reservation {
  requireSpace(volumes, request);
  const claim = { volume: volumes.volumeOf?.(request.directory), bytes: request.bytes };
  const all = claims.get(volumes) ?? new Set();
  claims.set(volumes, all.add(claim));
  return {
    use(bytes) {
      claim.bytes = Math.max(0, claim.bytes - bytes);
    },
    release: () => void all.delete(claim),
  };
}
