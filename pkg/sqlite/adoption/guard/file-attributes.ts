/** What a plain file has besides its content, and `nornicctl sqlite leave` gives back. */

import { chmodSync, chownSync, type Stats, statSync } from "node:fs";
import { isInWalMode } from "../../file/file-header.ts";

export const PRIVATE_MODE = 0o600;
export const PERMISSION_BITS = 0o777;

/** Members exchange these, so the fields are a peer format. */
export interface FileAttributes {
  readonly mode: number;
  readonly isWal: boolean;
}

export function attributesOf(file: string): FileAttributes {
  return { mode: statSync(file).mode & PERMISSION_BITS, isWal: isInWalMode(file) };
}

/** Sets what this user and this volume allow. A file that was created private stays so otherwise. */
export function setAccess(
  file: string,
  mode: number,
  owner: Pick<Stats, "uid" | "gid"> | undefined,
): void {
  const changes = [
    () => owner && chownSync(file, -1, owner.gid),
    () => chmodSync(file, mode),
    () => owner && chownSync(file, owner.uid, -1),
  ];
  for (const change of changes) {
    try {
      change();
    } catch {
      // Only root may give a file away, and some volumes have neither owners nor modes.
    }
  }
}
