/** The read level of the commands that copy a running node's data. */

import { Option } from "commander";

export interface ReadLevelOptions {
  readonly consistency?: string | undefined;
}

export const readLevelOption = (): Option =>
  new Option("--consistency <level>", "read level; the default is the node's").choices([
    "ONE",
    "LEADER",
    "QUORUM",
    "ALL",
  ]);

export const snapshotUrl = ({ consistency }: ReadLevelOptions): string =>
  `/admin/snapshot${consistency === undefined ? "" : `?consistency=${consistency}`}`;
