import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface ScratchFile {
  readonly descriptor: number;
  close(): void;
}

/** Opens a temporary file and unlinks it at once, so that a killed process leaves nothing behind. */
export function openScratchFile(): ScratchFile {
  const directory = mkdtempSync(join(tmpdir(), "nornic-transfer-"));
  const descriptor = openSync(join(directory, "scratch"), "w+", 0o600);
  const remove = () => rmSync(directory, { recursive: true, force: true });
  // Windows cannot remove the directory while the file is open.
  if (process.platform !== "win32") remove();
  return {
    descriptor,
    close: () => {
      closeSync(descriptor);
      remove();
    },
  };
}
