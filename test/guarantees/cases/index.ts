import type { Guarantee } from "../harness/guarantee.js";
import { backup } from "./backup.js";
import { errors } from "./errors.js";
import { formatLevel } from "./format-level.js";
import { join } from "./join.js";
import { lifecycle } from "./lifecycle.js";
import { lowDisk } from "./low-disk.js";
import { offline } from "./offline.js";
import { options } from "./options.js";
import { reads } from "./reads.js";
import { redeployment } from "./redeployment.js";
import { rejoin } from "./rejoin.js";
import { requestIds } from "./request-ids.js";
import { salvage } from "./salvage.js";
import { secrets } from "./secrets.js";
import { stall } from "./stall.js";
import { verification } from "./verification.js";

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
