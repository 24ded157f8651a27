/** The marker beside an application's file, which records that a cluster has adopted it. */

import * as fs from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../base/message-of.js";
import { invalid } from "./errors.js";

const TEXT = `nornic-replication has adopted the database file beside this marker.
That file is stale: the current data is in the data directories of the cluster.
While this marker exists, a cluster without data does not adopt the file again.
`;

export const markerOf = (file: string): string => `${file}.adopted`;

/** Refuses an adoption whose marker could not be created afterwards. */
export function checkMarkerWritable(file: string): void {
  try {
    fs.rmdirSync(fs.mkdtempSync(markerOf(file)));
  } catch (error) {
    throw invalid(
      `${file} was not adopted, because its marker cannot be created (${messageOf(error)}): make the directory writable for the first start`,
    );
  }
}

/** Writes the marker durably. */
export function writeMarker(file: string): void {
  const marker = markerOf(file);
  try {
    fs.writeFileSync(marker, TEXT, { flush: true });
    if (process.platform === "win32") return;
    const directory = fs.openSync(dirname(marker), "r");
    try {
      fs.fsyncSync(directory);
    } finally {
      fs.closeSync(directory);
    }
  } catch (error) {
    throw invalid(
      `${file} is adopted, but without its marker a cluster that loses its disks would adopt the stale file again (${messageOf(error)}): create ${marker}, or move the file away`,
    );
  }
}
