import { hash } from "node:crypto";
import { TransferError } from "../errors.ts";

/**
 * How far an import of a script or table has come. It is stored in the database, by the
 * transactions that it counts.
 */
export interface Checkpoint {
  /** The number of statements and rows. */
  readonly done: number;
  /** Their CRC-32. The rest of the input may be corrected before the import resumes. */
  readonly checksum: number;
}

export const START: Checkpoint = { done: 0, checksum: 0 };

/** Identifies an import by the names of its files and its target, not by their content. */
export const importKey = (...names: readonly string[]): string =>
  hash("sha256", names.join("\0"), "hex").slice(0, 12);

export const changedInputError = (file: string, { done }: Checkpoint) =>
  new TransferError(
    "CONFLICT",
    `an import of ${file} was interrupted after ${done} statements or rows, which differ from those of this file`,
    "resume it with the original file, or pass --restart to import this file from its start",
  );

export const undoneImportError = (file: string, { done }: Checkpoint, place: string) =>
  new TransferError(
    "CONFLICT",
    `an import of ${file} was interrupted after ${done} statements or rows, but what they wrote is missing from ${place}`,
    "pass --restart to import the file from its start, or --resume to continue after them",
  );

export const concurrentImportError = (file: string) =>
  new TransferError(
    "CONFLICT",
    `another process is importing ${file}, or a failover has lost part of this import`,
    "wait until no other import runs, then run this one again",
  );

export const resumeWarning = ({ done }: Checkpoint): string =>
  `resumed an interrupted import after ${done} statements or rows, which are skipped; --restart imports the file from its start`;
