import { clearStartFailure } from "../../../pkg/data-dir/start-failure.ts";
import { EXIT } from "../../exit-codes.ts";
import { toFailure } from "../failure.ts";
import type { Io } from "../io.ts";
import { type CommandResult, table } from "../output.ts";
import { directoriesOf } from "../settings.ts";
import { runChecks } from "./checks.ts";
import { isRunning } from "./data.ts";
import type { Finding } from "./finding.ts";
import { checkLastStart, checkOwner } from "./last-start.ts";
import { checkLauncher } from "./launcher.ts";
import { withServerName } from "./own-node.ts";
import type { Context, DoctorOptions } from "./recovery/context.ts";
import { type Assessment, diagnose } from "./recovery/diagnose.ts";
import { execute, type RunCommand } from "./recovery/execute.ts";
import { type Plan, planText, refusal } from "./recovery/plan.ts";
import { examineWitness } from "./witness.ts";

const NOTHING_EXAMINED: Finding = {
  name: "node",
  status: "unknown",
  detail: "only this machine was checked: no node runs here, and there is no data",
  next: "name the node with --config, --data-dir or --endpoint. Before a node's first start, this is expected",
};

/** Checks a node and its machine, and plans its recovery. With `yes`, executes the plan. */
export async function doctor(
  options: DoctorOptions,
  io: Io,
  run: RunCommand,
): Promise<CommandResult> {
  const { findings, loaded } = await runChecks(options, io);
  if (loaded === undefined) return report(findings);
  const { config } = loaded;
  if (options.endpoint === undefined && !isRunning(config)) {
    const ofLauncher = checkLauncher(loaded);
    if (ofLauncher.length > 0) return report([...findings, ...ofLauncher]);
    const ofOwner = checkOwner(config);
    findings.push(...checkLastStart(config), ...ofOwner);
    // A plan would create files that the node cannot open.
    if (ofOwner.some(({ status }) => status === "fail")) return report(findings);
  }
  const ofWitness = await examineWitness(config, options.endpoint);
  if (ofWitness === undefined)
    return recover({ options: withServerName(options, config), loaded, io }, findings, run);
  if ((options.lost ?? options.keep) !== undefined)
    throw refusal("--lost and --keep do not apply to a witness", "run doctor on a member");
  return report([...findings, ...ofWitness]);
}

/** Adds the diagnosis to the findings, and prints or executes its plan. */
async function recover(
  context: Context,
  findings: Finding[],
  run: RunCommand,
): Promise<CommandResult> {
  const { options, loaded } = context;
  const isAskedToAct = (options.yes ?? options.lost ?? options.keep) !== undefined;
  let assessment: Assessment;
  try {
    assessment = await diagnose(context);
  } catch (error) {
    if (isAskedToAct) throw error;
    // The checks are useful without a diagnosis, which may need an administrator's token.
    const { message, next } = toFailure(error);
    return report([...findings, { name: "diagnosis", status: "unknown", detail: message, next }]);
  }
  const { plan, hasData } = assessment;
  findings.push(...assessment.findings);
  if (plan === undefined) {
    // With --yes, the caller only wants any recovery that is needed to be done.
    const isBlind = !hasData && assessment.findings.length === 0 && !options.yes;
    const checked = report(isBlind ? [...findings, NOTHING_EXAMINED] : findings);
    const verdict = checked.exit === EXIT.ok ? "\nno recovery is needed\n" : "";
    const noData = `\nno data was examined: ${directoriesOf(loaded).dataDir} holds none\n`;
    return { ...checked, text: checked.text + (hasData ? verdict : noData) };
  }
  if (!options.yes || plan.steps === undefined)
    return report(findings, isAskedToAct ? { ...plan, isOptional: false } : plan);
  const results = await execute(context, plan.steps, run);
  const exit = results.at(-1)?.exit ?? EXIT.ok;
  if (exit === EXIT.ok) clearStartFailure(loaded.config.dataDir);
  return {
    exit,
    json: { ok: exit === EXIT.ok, findings, plan, results: results.map(({ json }) => json) },
    text: planText(plan) + results.map(({ text }) => text).join(""),
  };
}

function report(findings: readonly Finding[], plan?: Plan): CommandResult {
  const ok =
    findings.every(({ status }) => status === "ok" || status === "warn") &&
    (plan === undefined || plan.isOptional === true);
  const rows = findings.flatMap(({ status, name, detail, next }) => [
    [status, name, detail],
    ...(next === undefined ? [] : [["", "", `next: ${next}`]]),
  ]);
  return {
    exit: ok ? EXIT.ok : EXIT.problemFound,
    json: { ok, findings, plan: plan ?? null },
    text: table(rows) + (plan === undefined ? "" : `\n${planText(plan)}${invitation(plan)}\n`),
  };
}

function invitation({ steps, sides }: Plan): string {
  if (steps !== undefined) return "nothing was changed; to run the steps, add --yes";
  return `nothing was changed${sides === undefined ? "" : "; choose a side with --keep"}`;
}
