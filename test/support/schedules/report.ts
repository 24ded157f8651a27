import type { Checked } from "./check.ts";
import type { Call, History, Result, Schedule } from "./schedule.ts";

const NAMES = "ABC";

function describeResult({ status, value }: Result): string {
  return status === "ok" ? value || "ok" : `${status}: ${value}`;
}

/** Lists requests and delayed responses in time order, with the reference's result if it differs. */
function timeline(schedule: Schedule, history: History, reference: History): string[] {
  const events: [number, string][] = [];
  if (history.leaderChange !== undefined)
    events.push([history.leaderChange, "-- node 1 becomes the leader"]);
  const outcome = (call: Call) => {
    const other = reference.calls.find(
      (one) => one.transaction === call.transaction && one.index === call.index,
    );
    const own = describeResult(call.result);
    const message = call.result.message === undefined ? "" : ` (${call.result.message})`;
    if (other === undefined || other.step !== call.step) return `${own}${message}`;
    const theirs = `${other.waited && !call.waited ? "waits, then " : ""}${describeResult(other.result)}`;
    return theirs === own ? own : `${own}${message}   [reference: ${theirs}]`;
  };
  for (const call of history.calls) {
    const name = `${NAMES[call.transaction]}@${schedule.transactions[call.transaction]?.node}`;
    const request = `${name} ${call.step.commands === undefined ? "" : "HTTP "}${call.step.text}`;
    events.push([call.sent, `${request} -> ${call.waited ? "waits" : outcome(call)}`]);
    if (call.waited) events.push([call.received, `${name} resumes -> ${outcome(call)}`]);
  }
  return events.sort(([a], [b]) => a - b).map(([, line]) => line);
}

/** In the text, `A@0` is transaction A on node 0, which is the leader at the start. */
export function describeHistory({
  schedule,
  history,
  reference,
}: Pick<Checked, "schedule" | "history" | "reference">): string {
  const finalState = schedule.inspection.map(({ text }, at) => {
    const [own, theirs] = [history, reference].map((one) => one.finalState[at] || "no rows");
    return `final: ${text} -> ${own}${own === theirs ? "" : `   [reference: ${theirs}]`}`;
  });
  const setup = schedule.setup.map(({ text }) => `setup: ${text}`);
  const lines = [...setup, ...timeline(schedule, history, reference), ...finalState];
  return lines.map((line) => `  ${line}`).join("\n");
}

const COLUMNS: Readonly<Record<string, (checked: Checked) => boolean>> = {
  schedules: () => true,
  wrong: ({ outcome }) => outcome === "wrong",
  undecided: ({ outcome }) => outcome === "undecided",
  "with aborts": ({ history }) => history.calls.some(({ result }) => result.status === "aborted"),
  "avoidable aborts": ({ hasAvoidableAbort }) => hasAvoidableAbort,
};

/** One row of counts per group, and the wrong schedules by family. */
export function countsTable(groups: ReadonlyMap<string, readonly Checked[]>): string {
  const width = Math.max(...[...groups.keys()].map((name) => name.length));
  const header = ["".padEnd(width), ...Object.keys(COLUMNS), "wrong by family"];
  const rows = [...groups].map(([name, group]) => {
    const counts = Object.entries(COLUMNS).map(([title, applies]) =>
      String(group.filter(applies).length).padStart(title.length),
    );
    const wrong = group.flatMap((one) => (one.outcome === "wrong" ? [one.schedule.family] : []));
    const families = [...new Set(wrong)]
      .sort()
      .map((family) => `${family} ${wrong.filter((one) => one === family).length}`);
    return [name.padEnd(width), ...counts, families.join(", ")];
  });
  return [header, ...rows].map((row) => row.join("  ").trimEnd()).join("\n");
}
