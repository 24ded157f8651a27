/** What is wrong at an application's path, with the commands that keep either side. */

import { sh } from "../../../base/shell.ts";
import type { Guard } from "./guard-file.ts";

export function guardDeleted(file: string): string {
  return `the guard ${file} was deleted, which does not reset the replicated database: restart the node to keep that database, or replace its content with nornicctl sqlite import`;
}

export function guardReplaced(file: string): string {
  return `${file} is not the replicated database, which lacks its content: a program has written or replaced it without the preload. Run ${sh`mv ${file} ${file}.new`}, with its -wal file, and restart the node. That keeps the replicated database; to keep the file instead, then run ${sh`nornicctl sqlite import ${file}.new`}`;
}

export function guardEntered(file: string, stray: string): string {
  return `${stray} is not part of the replicated database: a program has copied or moved it onto ${file}, which is a guard directory. Run ${sh`mv ${stray} ${file}.new`}. That keeps the replicated database; to keep the file instead, then run ${sh`nornicctl sqlite import ${file}.new`}`;
}

export function notAdopted(file: string): string {
  return `a program has written ${file} without the preload, and the replicated database is empty: run the application with the preload and a driver that it replaces, whose next open adopts the file`;
}

export function createdPastPreload(file: string): string {
  return `${file} was adopted, but the command has written it without the preload. If that step runs at every start, as a migration tool with its own SQLite does, every later start fails, because the tool cannot open the guard`;
}

export const EXPORT_RECIPE =
  "remove such a step from the command, and run it on an export: nornicctl sqlite export copy.db, then the tool on copy.db, then nornicctl sqlite import copy.db --if-unchanged-since POSITION. A step that only copies a template to a missing file needs no change";

export function noBackup(file: string): string {
  return `no backup is configured, and an archive of ${file} saves no data, because it is a guard`;
}

export function trialDiffers(file: string): string {
  return `${file} differs from the database of this trial: to try it again with that file, delete the launcher's data directory`;
}

export function guardIsForeign(file: string, { dataDir }: Guard, ownDataDir: string): string {
  return `${file} belongs to the database in ${dataDir}, but ${ownDataDir} holds another one: correct NORNICDB_DATA_DIR. To use this one regardless, run ${sh`rm -r ${file}`}, and restart`;
}
