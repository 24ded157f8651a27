import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import { table } from "../../output.ts";

/** A `nornicctl` command, which works on the node's files or calls the running node. */
export interface Step {
  readonly via: "files" | "endpoint";
  readonly args: readonly string[];
}

export const onFiles = (...args: string[]): Step => ({ via: "files", args });
export const online = (...args: string[]): Step => ({ via: "endpoint", args });

export interface Remedy {
  /** Absent if only the operator can act. */
  readonly steps?: readonly Step[] | undefined;
  readonly loses?: string | undefined;
  /** What the operator does after the steps. */
  readonly next?: string | undefined;
}

export interface Plan extends Remedy {
  readonly problem: string;
  /** The range of each copy that was compared, or why it is unknown. */
  readonly copies?: Readonly<Record<string, string>> | undefined;
  /** The state may be intended, so it does not affect the exit code. */
  readonly isOptional?: boolean;
  /** NC-56: where two sides have acknowledged writes, the remedy that keeps each side. */
  readonly sides?: Readonly<Record<string, Remedy>> | undefined;
}

export const NOTHING = "nothing";
export const START = "start the node";

export function refusal(cause: string, next: string): Failure {
  return new Failure(EXIT.failed, "CONFLICT", `nothing was changed: ${cause}`, next);
}

/** Applies the operator's `--keep`. */
export function chooseSide(plan: Plan | undefined, keep: string): Plan {
  const names = Object.keys(plan?.sides ?? {});
  if (plan !== undefined && names.includes(keep))
    return { problem: plan.problem, copies: plan.copies, ...plan.sides?.[keep] };
  throw usageError(
    `nothing was changed: ${sh`--keep ${keep}`} names no side of a conflict on this node`,
    names.length === 0 ? "omit --keep" : `choose among ${formatList(names)}`,
  );
}

export const commandLine = ({ args }: Step): string => sh`nornicctl ${args}`;

export function planText({
  problem,
  copies = {},
  steps = [],
  loses,
  next,
  sides = {},
}: Plan): string {
  const choices = steps.length > 0 ? [] : Object.entries(sides);
  return table([
    ["problem", problem],
    ...Object.entries(copies).map(([name, range]) => ["copy", `${name}: ${range}`]),
    ...steps.map((step, at) => [`step ${at + 1}`, commandLine(step)]),
    ...(loses === undefined ? [] : [["loses", loses]]),
    ...choices.map(([name, side]) => [sh`--keep ${name}`, `loses ${side.loses}`]),
    ...(next === undefined ? [] : [[steps.length > 0 ? "then" : "next", next]]),
  ]);
}
