import { useMemo, useState } from "preact/hooks";
import { keptRowCount, type QueryResult } from "../api/result-reader.ts";
import { DownloadButtons } from "../download/download-buttons.tsx";
import { GraphPanel } from "../graph/graph-panel.tsx";
import { failureOutcome, wasStopped } from "../script/outcome.ts";
import type { Step } from "../script/script-run.ts";
import { capitalize, count, duration, number } from "../ui/format.ts";
import { Pager } from "../ui/pager.tsx";
import { Empty, Failure, Notice } from "../ui/states.tsx";
import { Tabs } from "../ui/tabs.tsx";
import { entitiesIn } from "../values/entities.ts";
import { changesOf } from "./changes.ts";
import { CommandOutput } from "./command-output.tsx";
import { PlanTree } from "./plan-tree.tsx";
import { RowsJson, RowsTable } from "./rows.tsx";

const PAGE_ROWS = 100;
const NOTICES_MAX = 3;

interface ResultProps {
  readonly step: Step;
  /** All steps of its run. */
  readonly steps: readonly Step[];
}

export function ResultPanel(props: ResultProps) {
  const { result, elapsedMs, output, transaction } = props.step;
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
  const failure = problem && <QueryFailure {...props} />;
  if (output !== undefined) return <CommandOutput output={output} />;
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
        {rows.length > 0 && <DownloadButtons result={result} />}
      </header>
      {failure}
      {props.step.isCancelled && !failure && (
        <Notice tone="warn">The statement completed before Cancel could stop it.</Notice>
      )}
      <Warnings result={result} />
      {graph.nodes.length > 0 && (
        <GraphPanel
          initial={graph}
          bookmark={result.bookmark ?? transaction?.bookmark}
          isCommitted={(transaction?.state ?? "committed") === "committed"}
          isHidden={tab !== "Graph"}
        />
      )}
      {tab === "Table" && <RowsTable key={first} columns={columns} rows={page} first={first} />}
      {tab === "JSON" && <RowsJson key={first} columns={columns} rows={page} />}
      {tab === "Plan" && summary?.plan && <PlanTree plan={summary.plan} />}
      {tab === undefined && <Empty icon="check" title={titleOf(props.step)} />}
    </>
  );
}

function titleOf({ result, transaction }: Step): string {
  if (changesOf(result.summary).length === 0) return result.rowCount > 0 ? "Completed" : "No rows";
  const state = transaction?.outcome ?? "committed";
  return state === "open" ? "Not committed yet" : capitalize(state);
}

function QueryFailure({ step, steps }: ResultProps) {
  const problem = step.result.problem!;
  const outcome = failureOutcome(steps);
  if (wasStopped(step)) {
    return (
      <Notice tone="warn">
        <strong>Cancelled.</strong> {outcome}
        {problem.outcome === "partial" && <p>{problem.detail}</p>}
      </Notice>
    );
  }
  const title = problem.code === "INVALID" ? "The statement failed" : problem.title;
  return <Failure problem={{ ...problem, title }} outcomeText={outcome} isWrite />;
}

function truncationOf(result: QueryResult): string {
  const { rows, rowCount } = result;
  const kept = keptRowCount(result);
  if (kept === 0)
    return "The rows were dropped to make room for later results. Run the statement alone to see them.";
  const shown = `Showing the first ${number(rows.length)} of ${number(rowCount)} rows.`;
  return kept === rowCount
    ? `${shown} A download has all of them.`
    : `${shown} A download has the first ${number(kept)}; nornicctl export --query writes all.`;
}

function Warnings({ result }: { readonly result: QueryResult }) {
  const { rows, rowCount, summary } = result;
  const notices = summary?.notices ?? [];
  return (
    <>
      {rowCount > rows.length && <Notice tone="info">{truncationOf(result)}</Notice>}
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
