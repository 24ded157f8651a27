import type { Command } from "../command.ts";
import { apply } from "./apply.ts";
import { awaits } from "./await.ts";
import { begin } from "./begin.ts";
import { cluster } from "./cluster.ts";
import { compacted } from "./compacted.ts";
import { config } from "./config.ts";
import { conflicts } from "./conflicts.ts";
import { cut } from "./cut.ts";
import { doctor } from "./doctor.ts";
import { end } from "./end.ts";
import { equal } from "./equal.ts";
import { heal } from "./heal.ts";
import { holds } from "./holds.ts";
import { http } from "./http.ts";
import { lead } from "./lead.ts";
import { link } from "./link.ts";
import { logged } from "./logged.ts";
import { mark } from "./mark.ts";
import { metric } from "./metric.ts";
import { open } from "./open.ts";
import { order } from "./order.ts";
import { pair } from "./pair.ts";
import { position } from "./position.ts";
import { regions } from "./regions.ts";
import { remote } from "./remote.ts";
import { resolve } from "./resolve.ts";
import { same } from "./same.ts";
import { sees } from "./sees.ts";
import { show } from "./show.ts";
import { start } from "./start.ts";
import { stop } from "./stop.ts";
import { successor } from "./successor.ts";
import { unmoved } from "./unmoved.ts";
import { wipe } from "./wipe.ts";
import { witness } from "./witness.ts";
import { write } from "./write.ts";

export const COMMANDS: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    apply,
    await: awaits,
    begin,
    cluster,
    compacted,
    config,
    conflicts,
    cut,
    doctor,
    end,
    equal,
    heal,
    holds,
    http,
    lead,
    link,
    logged,
    mark,
    metric,
    open,
    order,
    pair,
    position,
    regions,
    remote,
    resolve,
    same,
    sees,
    show,
    start,
    stop,
    successor,
    unmoved,
    wipe,
    witness,
    write,
  }),
);
