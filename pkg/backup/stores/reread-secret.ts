import { readFileSync, statSync } from "node:fs";

/** @returns undefined if the file is unreadable: some deployments remove it after the start */
export function rereadSecret(file: string | null | undefined): string | undefined {
  try {
    // A pipe can be read only once.
    return file && statSync(file).isFile() ? readFileSync(file, "utf8").trim() : undefined;
  } catch {
    return undefined;
  }
}
