import { useMemo, useState } from "preact/hooks";
import type { QueryResult } from "../api/result-reader.js";
import type { Problem, Summary } from "../api/types.js";
import { GraphPanel } from "../graph/graph-panel.js";
import { count, duration, number } from "../ui/format.js";
import { Pager } from "../ui/pager.js";
import { Empty, Failure, Notice, OUTCOMES } from "../ui/states.js";
import { Tabs } from "../ui/tabs.js";
import { entitiesIn } from "../values/entities.js";
import { PlanTree } from "./plan-tree.js";
import { RowsJson, RowsTable } from "./rows.js";
import type { Finished } from "./use-execution.js";

const PAGE_ROWS = 100;
const NOTICES_MAX = 3;

export function ResultPanel({ result, elapsedMs, wasCancelled }: Finished) {
  const { columns, rows, rowCount, summary, problem } = result;
  const graph = useMemo(() => entitiesIn(rows), [rows]);
  const tabs = [
    ...(summary?.plan ? ["Plan"] : []),
    ...(graph.nodes.length > 0 ? ["Graph"] : []),
    ...(rows.length > 0 ? ["Table", "JSON"] : []),
  ];
  const [tab, setTab] = useState(tabs[0]);
  const [first, setFirst] = useState(0);
  const page = rows.slice(first, first + PAGE_ROWS);
  const failure = problem && <QueryFailure problem={problem} wasCancelled={wasCancelled} />;
  if (failure && tab === undefined) return failure;
  return (
    <>
      <header>
        {tab && <Tabs label="Result format" names={tabs} selected={tab} onSelect={setTab} />}
        <span class="muted grow" role="status">
          {[count(rowCount, "row"), ...changesOf(summary), duration(elapsedMs)].join(" · ")}
        </span>
        {(tab === "Table" || tab === "JSON") && (
          <Pager
            label={`${number(first + 1)}–${number(first + page.length)} of ${number(rows.length)}`}
            onPrevious={first > 0 ? () => setFirst(first - PAGE_ROWS) : undefined}
            onNext={first + PAGE_ROWS < rows.length ? () => setFirst(first + PAGE_ROWS) : undefined}
          />
        )}
      </header>
      {failure}
      <Warnings result={result} />
      {graph.nodes.length > 0 && <GraphPanel initial={graph} isHidden={tab !== "Graph"} />}
      {tab === "Table" && <RowsTable key={first} columns={columns} rows={page} first={first} />}
      {tab === "JSON" && <RowsJson key={first} columns={columns} rows={page} />}
      {tab === "Plan" && summary?.plan && <PlanTree plan={summary.plan} />}
      {tab === undefined && (
        <Empty icon="check" title={changesOf(summary).length > 0 ? "Committed" : "No rows"} />
      )}
    </>
  );
}

/** Turns `nodesCreated: 2` into "2 nodes created". */
function changesOf(summary: Summary | undefined): readonly string[] {
  return Object.entries(summary?.counters ?? {})
    .filter(([, value]) => value > 0)
    .map(([name, value]) => {
      const [many = "", verb = ""] = name.split(/(?=[A-Z])/);
      const one = many.replace(/ies$/, "y").replace(/(?<=x)es$|s$/, "");
      return `${count(value, one, many)} ${verb.toLowerCase()}`;
    });
}

function QueryFailure({
  problem,
  wasCancelled,
}: {
  readonly problem: Problem;
  readonly wasCancelled: boolean;
}) {
  if (wasCancelled) {
    return (
      <Notice tone="warn">
        <strong>Cancelled.</strong> {OUTCOMES[problem.outcome]}
      </Notice>
    );
  }
  const title = problem.code === "INVALID" ? "The statement failed" : problem.title;
  return <Failure problem={{ ...problem, title }} isWrite />;
}

function Warnings({ result: { rows, rowCount, summary } }: { readonly result: QueryResult }) {
  const notices = summary?.notices ?? [];
  return (
    <>
      {rowCount > rows.length && (
        <Notice tone="info">
          Showing the first {number(rows.length)} of {number(rowCount)} rows. Use SKIP and LIMIT to
          see the other {number(rowCount - rows.length)}.
        </Notice>
      )}
      {notices.length > 0 && (
        <Notice tone="warn">
          {notices.slice(0, NOTICES_MAX).map(({ description }) => (
            <p key={description}>{description}</p>
          ))}
          {notices.length > NOTICES_MAX && (
            <p>{count(notices.length - NOTICES_MAX, "more warning")}</p>
          )}
        </Notice>
      )}
    </>
  );
}
