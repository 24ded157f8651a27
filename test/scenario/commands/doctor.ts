import { run } from "../../support/nornicctl.ts";
import type { Command } from "../command.ts";

export const doctor: Command = {
  usage: "doctor NODE [lost=NAME]: executes the recovery plan of a stopped node",
  async run(context, args) {
    const { settings } = context.member(args.word(0, "the node"));
    const lost = args.text("lost");
    const flags = lost === undefined ? [] : ["--lost", lost];
    const env = { ...settings, NORNICDB_CLUSTER_THREADS: "single" };
    // A proxy that accepts a connection and closes it would pass for a running node, also
    // when the recovered node starts.
    context.links.hidesStoppedNodes = true;
    const { exit, out, err } = await run(["doctor", ...flags, "--yes"], env);
    context.links.hidesStoppedNodes = lost !== undefined;
    return exit === 0 ? "executed" : `exit ${exit}: ${out}${err}`;
  },
};
