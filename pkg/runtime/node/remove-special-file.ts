import { unlinkSync } from "node:fs";
import { hasCode } from "./system-error.ts";

/**
 * Removes a pipe or a socket, if it exists. `rmSync` would call `lstat` on it, after which the next
 * `require` of the thread does not resolve symbolic links: `realpathSync` consults the last result.
 */
export function removeSpecialFile(file: string): void {
  try {
    unlinkSync(file);
  } catch (error) {
    if (!hasCode(error, "ENOENT")) throw error;
  }
}
