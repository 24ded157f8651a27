import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { redactPasswords } from "../../pkg/base/redact-passwords.ts";
import { wasStopped } from "../script/outcome.ts";
import type { ScriptRun, Step } from "../script/script-run.ts";
import { Badge } from "../ui/card.tsx";
import { count, number, shorten } from "../ui/format.ts";
import { Icon } from "../ui/icon.tsx";
import { Pager } from "../ui/pager.tsx";
import { changesOf } from "./changes.ts";
import { ResultPanel } from "./result-panel.tsx";

const PAGE_STEPS = 100;

/** Lists the steps of a script above the result of the selected one. */
export function ScriptPanel({ run }: { readonly run: ScriptRun }) {
  const { steps, inputs } = run;
  const [selected, setSelected] = useState(() => initialStep(steps));
  const [first, setFirst] = useState(selected - (selected % PAGE_STEPS));
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => {
    list.current?.querySelector("[aria-current=true]")?.scrollIntoView({ block: "nearest" });
  }, []);
  const step = steps[selected]!;
  const isInScript = inputs.length > 1;
  const result = <ResultPanel key={selected} step={step} steps={steps} />;
  if (!isInScript) return result;
  const page = steps.slice(first, first + PAGE_STEPS);
  const next = first + PAGE_STEPS;
  return (
    <>
      <section class="steps" aria-label="Script">
        <header>
          <h2>Script</h2>
          <span class="muted grow" role="status">
            {outcomeOf(run)}
          </span>
          <Pager
            label={`${number(first + 1)}–${number(first + page.length)} of ${number(steps.length)}`}
            onPrevious={first > 0 ? () => setFirst(first - PAGE_STEPS) : undefined}
            onNext={next < steps.length ? () => setFirst(next) : undefined}
          />
        </header>
        <ol ref={list}>
          {page.map((one, at) => (
            <li key={first + at}>
              <button
                type="button"
                aria-current={one === step}
                onClick={() => setSelected(first + at)}
              >
                <StepLine step={one} />
              </button>
            </li>
          ))}
        </ol>
      </section>
      {result}
    </>
  );
}

/** The step that failed, else the last one with something to show. */
function initialStep(steps: readonly Step[]): number {
  const found = steps.findLastIndex(
    ({ result, output }) =>
      result.problem || result.columns.length > 0 || result.summary?.plan || Array.isArray(output),
  );
  return found < 0 ? steps.length - 1 : found;
}

function outcomeOf({ steps, inputs, isCancelled }: ScriptRun): string {
  const last = steps.at(-1)!;
  const hasFailed = last.result.problem !== undefined;
  const remaining = inputs.length - steps.length;
  if (!hasFailed && remaining === 0) return `${count(inputs.length, "statement")} completed`;
  const [where, { line }] = hasFailed ? ["at", last.input] : ["before", inputs[steps.length]!];
  return [
    `${(hasFailed ? wasStopped(last) : isCancelled) ? "Cancelled" : "Stopped"} ${where} line ${number(line)}`,
    `${number(steps.length - Number(hasFailed))} completed`,
    ...(remaining > 0 ? [`${number(remaining)} not run`] : []),
  ].join(" · ");
}

function failureLabel(step: Step): string {
  if (step.result.problem?.outcome === "unknown") return "outcome unknown";
  return wasStopped(step) ? "cancelled" : "failed";
}

function StepLine({ step }: { readonly step: Step }) {
  const { input, result, transaction } = step;
  const rows = result.columns.length > 0 ? [count(result.rowCount, "row")] : [];
  const state = input.kind === "statement" ? transaction?.outcome : undefined;
  return (
    <>
      <span class={result.problem ? "failed" : "completed"}>
        <Icon name={result.problem ? "warning" : "check"} />
      </span>
      <span class="muted line">{input.line}</span>
      <code class="grow">{redactPasswords(shorten(input.oneLine, 300))}</code>
      <span class="muted">{[...rows, ...changesOf(result.summary)].join(" · ")}</span>
      {result.problem && <Badge tone="bad">{failureLabel(step)}</Badge>}
      {!result.problem && state !== undefined && state !== "committed" && (
        <Badge tone="warn">{state === "open" ? "not committed" : state}</Badge>
      )}
    </>
  );
}
