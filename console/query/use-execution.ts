import { useEffect, useRef, useState } from "preact/hooks";
import type { Api } from "../api/client.ts";
import type { ExplicitTransaction } from "../api/transaction.ts";
import { useResource } from "../api/use-resource.ts";
import { type Script, ScriptRun } from "../script/script-run.ts";

const TRANSACTION_POLL_MS = 2_000;

export interface Execution {
  readonly isRunning: boolean;
  readonly startedMs: number;
  /** Updated in place, so that a fast stream does not render once per chunk. */
  readonly run: ScriptRun;
}

/** The script that is running, or the last one, and the open transaction. One runs at a time. */
export function useExecution(api: Api) {
  const [state, setState] = useState<Execution>();
  const active = useRef<ScriptRun | undefined>(undefined);
  const transaction = useRef<ExplicitTransaction | undefined>(undefined);
  const cancel = () => active.current?.cancel();
  useEffect(() => {
    const open = () => active.current?.transaction ?? transaction.current;
    const ask = (event: Event) => {
      if (active.current?.mayWrite || open()?.outcome === "open") event.preventDefault();
    };
    // A transaction that is left open would hold its locks until its idle timeout.
    const abandon = () => {
      cancel();
      void open()?.abandon();
    };
    addEventListener("beforeunload", ask);
    addEventListener("pagehide", abandon);
    return () => {
      removeEventListener("beforeunload", ask);
      removeEventListener("pagehide", abandon);
      abandon();
    };
  }, []);

  /** @returns undefined if another script is running */
  const execute = async (script: Script): Promise<ScriptRun | undefined> => {
    if (active.current !== undefined) return undefined;
    // The open transaction may write, and any error would roll it back.
    const isOutside = script.mode !== "write";
    const run = new ScriptRun(api, {
      ...script,
      transaction: isOutside ? undefined : transaction.current,
    });
    const startedMs = performance.now();
    active.current = run;
    setState({ isRunning: true, startedMs, run });
    await run.execute();
    active.current = undefined;
    if (!isOutside) transaction.current = run.transaction;
    setState({ isRunning: false, startedMs, run });
    return run;
  };
  const open = transaction.current?.state === "open" ? transaction.current : undefined;
  useResource(open?.tag ?? "", async () => open?.check(), open && TRANSACTION_POLL_MS);
  const isBusy = () => active.current !== undefined;
  return { state, execute, cancel, isBusy, transaction: open };
}
