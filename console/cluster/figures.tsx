import type { ComponentChildren } from "preact";
import type { ClusterDiagnostics } from "../api/types.ts";
import type { NodeState } from "../app/use-node.ts";
import { count, duration, number } from "../ui/format.ts";
import { isHealthKnown } from "./knowledge.ts";
import { recentMinutes } from "./latency.ts";

export interface ClusterProps {
  readonly node: NodeState;
  readonly diagnostics: ClusterDiagnostics | undefined;
}

export function Figures({ node: { status, rate, atMs }, diagnostics = {} }: ClusterProps) {
  const healthy = status.members.filter((member) => member.healthy).length;
  const unknown = status.members.filter((member) => !isHealthKnown(status, member)).length;
  const problems = status.problems.filter(({ severity }) => severity !== "warning").length;
  // The browser's clock may differ from the members'.
  const nowMs = Object.values(diagnostics).find(({ at }) => at !== undefined)?.at ?? atMs;
  const latency = (title: string, kind: "write" | "sync") => {
    const means = recentMinutes(diagnostics, kind, nowMs).map(({ meanMs }) => meanMs);
    const latest = means.findLast((mean) => mean !== undefined);
    return (
      <Figure
        title={title}
        value={latest === undefined ? "–" : duration(latest)}
        note="mean per minute"
      >
        <Bars values={means} />
      </Figure>
    );
  };
  return (
    <div class="figures">
      <Figure
        title="Leader"
        value={status.leader?.id ?? "Unknown"}
        note={status.leader ? `term ${number(status.term)}` : "writes are blocked on this member"}
        isBad={status.leader === null}
      >
        <p class="muted">
          {healthy} of {status.members.length} healthy{unknown > 0 && `, ${unknown} unknown`} ·{" "}
          {problems > 0 ? count(problems, "problem") : `index ${number(status.commit_index)}`}
        </p>
      </Figure>
      <Figure
        title="Throughput"
        value={rate === undefined ? "–" : number(rate)}
        note="log entries per second"
      >
        <Bars
          values={recentMinutes(diagnostics, "write", nowMs).map(
            ({ operations }) => operations || undefined,
          )}
        />
      </Figure>
      {latency("Write latency", "write")}
      {latency("Log sync latency", "sync")}
    </div>
  );
}

interface FigureProps {
  readonly title: string;
  readonly value: string;
  readonly note: string;
  readonly isBad?: boolean;
  readonly children: ComponentChildren;
}

function Figure({ title, value, note, isBad, children }: FigureProps) {
  return (
    <section class="card figure" aria-label={title}>
      <h3>{title}</h3>
      <p>
        <strong class={isBad ? "bad" : undefined}>{value}</strong> <span class="muted">{note}</span>
      </p>
      {children}
    </section>
  );
}

function Bars({ values }: { readonly values: readonly (number | undefined)[] }) {
  const highest = Math.max(...values.map((value) => value ?? 0)) || 1;
  return (
    <div class="bars" aria-hidden="true">
      {values.map((value, at) => (
        <span
          key={at}
          class={value === undefined ? "none" : undefined}
          style={{ height: `${(100 * (value ?? 0)) / highest}%` }}
        />
      ))}
    </div>
  );
}
