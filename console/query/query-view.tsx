import { useEffect, useMemo, useState } from "preact/hooks";
import { hasRole, useSession } from "../app/session.ts";
import { Badge } from "../ui/card.tsx";
import { count, duration, number } from "../ui/format.ts";
import { Icon } from "../ui/icon.tsx";
import { Empty, Loading } from "../ui/states.tsx";
import { OpenTransaction } from "./open-transaction.tsx";
import { OVERVIEW } from "./sample-graph.ts";
import { SaveButton } from "./save-button.tsx";
import { ScriptPanel } from "./script-panel.tsx";
import { Sidebar } from "./sidebar.tsx";
import type { Execution } from "./use-execution.ts";
import { useWorkbench, type Workbench } from "./use-workbench.ts";

const RUN_KEYS = /Mac|iP/.test(navigator.userAgent) ? "⌘ Enter" : "Ctrl+Enter";
const PROGRESS_MS = 200;

export function QueryView() {
  const workbench = useWorkbench();
  const { state, transaction } = workbench.execution;
  // Typing parameters must not render a large result again.
  const result = useMemo(
    () => state?.isRunning === false && <ScriptPanel key={state.startedMs} run={state.run} />,
    [state, transaction?.outcome],
  );
  return (
    <div class="workbench">
      <div class="work">
        <section class="card editor" aria-label="Editor">
          <div ref={workbench.element} />
          {workbench.parameters.isShown && <Parameters {...workbench.parameters} />}
          <Toolbar workbench={workbench} />
        </section>
        {transaction && <OpenTransaction transaction={transaction} workbench={workbench} />}
        <section class="card result" aria-label="Result">
          {state === undefined && <Welcome workbench={workbench} />}
          {state?.isRunning && <Progress {...state} />}
          {result}
        </section>
      </div>
      <Sidebar workbench={workbench} />
    </div>
  );
}

function Parameters({ text, setText, error }: Workbench["parameters"]) {
  return (
    <div class="parameters">
      <textarea
        aria-label="Parameters as JSON"
        aria-invalid={error !== undefined}
        placeholder='{"name": "Odin", "limit": 10}'
        rows={2}
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {error && <p role="status">{error}</p>}
    </div>
  );
}

function Toolbar({ workbench }: { readonly workbench: Workbench }) {
  const { execution, parameters, run } = workbench;
  const isRunning = execution.state?.isRunning === true;
  const canWrite = hasRole(useSession().identity, "write");
  return (
    <footer>
      <button type="button" class="primary" aria-disabled={isRunning} onClick={() => run()}>
        <Icon name="play" />
        Run
      </button>
      <button type="button" aria-disabled={isRunning} onClick={() => run("explain")}>
        Explain
      </button>
      <button type="button" aria-disabled={!isRunning} onClick={execution.cancel}>
        <Icon name="stop" />
        Cancel
      </button>
      <button
        type="button"
        class="quiet"
        aria-expanded={parameters.isShown}
        onClick={parameters.toggle}
      >
        Parameters
        {parameters.names.length > 0 && <Badge tone="accent">{parameters.names.length}</Badge>}
      </button>
      <SaveButton workbench={workbench} />
      <span class="grow" />
      {!canWrite && <Badge>read-only</Badge>}
      <span class="muted keys">
        <kbd>{RUN_KEYS}</kbd> runs <kbd>Ctrl+Space</kbd> completes
      </span>
    </footer>
  );
}

function Welcome({ workbench: { schema, browse, loadSample } }: { readonly workbench: Workbench }) {
  const canWrite = hasRole(useSession().identity, "write");
  if (schema.data === undefined && schema.problem === undefined) return <Loading />;
  if (schema.data?.nodes !== 0) {
    return (
      <Empty icon="graph" title="Run a statement to see its result">
        <p>
          Nodes and relationships appear as a graph, other values as a table. Separate statements
          with semicolons; <code>:help</code> lists the commands.
        </p>
        <button type="button" onClick={() => browse(OVERVIEW)}>
          Show part of the graph
        </button>
      </Empty>
    );
  }
  return (
    <Empty icon="graph" title="The graph is empty">
      <p>
        {canWrite
          ? "Create nodes with Cypher, or start with 15 figures and places from Norse mythology."
          : "A user with the role write can load a sample graph here."}
      </p>
      {canWrite && (
        <button type="button" class="primary" onClick={loadSample}>
          Load sample graph
        </button>
      )}
    </Empty>
  );
}

function Progress({ startedMs, run }: Execution) {
  const [nowMs, setNowMs] = useState(startedMs);
  useEffect(() => {
    const timer = setInterval(() => setNowMs(performance.now()), PROGRESS_MS);
    return () => clearInterval(timer);
  }, []);
  return (
    <div class="empty">
      <span class="spinner" />
      <strong role="status">{run.isCancelled ? "Cancelling" : "Running"}</strong>
      <p>
        {duration(nowMs - startedMs)}
        {run.inputs.length > 1 &&
          ` · ${number(run.steps.length)} of ${count(run.inputs.length, "statement")} completed`}
        {run.rowCount > 0 && ` · ${count(run.rowCount, "row")} received`}
      </p>
    </div>
  );
}
