import path from "node:path";

/** Read at import, before the application can change it. */
export const START_DIRECTORY: string = process.env.NORNIC_START_DIR ?? process.cwd();

/** Resolves a relative setting against the directory in which the first preloaded process started. */
export function fromStartDirectory(file: string): string {
  return path.resolve(START_DIRECTORY, file);
}

/** Makes a child in another directory recognize the same file, and lock the same data directory. */
export function exportStartDirectory(): void {
  process.env.NORNIC_START_DIR = START_DIRECTORY;
}
