import type { Guarantee } from "../harness/guarantee.ts";
import { backup } from "./backup.ts";
import { errors } from "./errors.ts";
import { formatLevel } from "./format-level.ts";
import { join } from "./join.ts";
import { lifecycle } from "./lifecycle.ts";
import { lowDisk } from "./low-disk.ts";
import { offline } from "./offline.ts";
import { options } from "./options.ts";
import { reads } from "./reads.ts";
import { redeployment } from "./redeployment.ts";
import { rejoin } from "./rejoin.ts";
import { requestIds } from "./request-ids.ts";
import { salvage } from "./salvage.ts";
import { secrets } from "./secrets.ts";
import { stall } from "./stall.ts";
import { verification } from "./verification.ts";

/** The guarantees by topic. */
export const GUARANTEES: Readonly<Record<string, readonly Guarantee[]>> = {
  options,
  "request-ids": requestIds,
  reads,
  errors,
  lifecycle,
  "format-level": formatLevel,
  "low-disk": lowDisk,
  stall,
  verification,
  join,
  rejoin,
  salvage,
  backup,
  redeployment,
  secrets,
  offline,
};
