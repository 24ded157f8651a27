import { unlessUnreadable } from "../errors.ts";
import { WRITER_NAME } from "../names.ts";
import type { Repository } from "../repository.ts";

/** @returns an empty string if the record is missing or corrupt */
export async function readWriter(repository: Repository): Promise<string> {
  const metadata = await unlessUnreadable(repository.readPlain(WRITER_NAME));
  return String(metadata?.writer ?? "");
}

export function writeWriter(repository: Repository, writer: string): Promise<void> {
  return repository.writePlain(WRITER_NAME, { writer });
}
