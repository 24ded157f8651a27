import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { JsonMap } from "../api/types.ts";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import { inputsOf } from "../script/inputs.ts";
import type { Step } from "../script/script-run.ts";
import { isMap, plainKey } from "../values/entities.ts";
import { exactJsonText, parseExactJson } from "../values/exact-json.ts";
import { changesOf } from "./changes.ts";
import { Editor, type EditorHost } from "./editor.ts";
import { statementOfHash } from "./entity-hash.ts";
import { useHistory } from "./history.ts";
import { OVERVIEW, SAMPLE_GRAPH } from "./sample-graph.ts";
import { useSavedQueries } from "./saved-queries.ts";
import { loadSchema } from "./schema.ts";
import { useDraft } from "./use-draft.ts";
import { useExecution } from "./use-execution.ts";

/** @returns the parameters, or the reason why the text is not valid */
function parseParameters(text: string): JsonMap | string {
  try {
    const value = text.trim() === "" ? {} : parseExactJson(text);
    return isMap(value) ? value : 'Parameters must be a JSON object, such as {"name": "Ada"}';
  } catch (error) {
    return (error as Error).message;
  }
}

function formatParameters(parameters: JsonMap): string {
  const members = Object.entries(parameters).map(
    ([key, value]) => `${JSON.stringify(key)}: ${exactJsonText(value)}`,
  );
  return members.length === 0 ? "" : `{${members.join(", ")}}`;
}

function useParameters() {
  const [text, setText] = useState("");
  const [isShown, setShown] = useState(false);
  const parsed = parseParameters(text);
  const [values, error] = typeof parsed === "string" ? [undefined, parsed] : [parsed, undefined];
  return {
    text,
    setText,
    values,
    error,
    names: Object.keys(values ?? {}).map(plainKey),
    isShown,
    show: () => setShown(true),
    toggle: () => setShown(!isShown),
  };
}

function mayHaveWritten({ input, result, transaction }: Step): boolean {
  if (result.problem !== undefined) return result.problem.outcome !== "not_applied";
  if (transaction === undefined) return changesOf(result.summary).length > 0;
  return input.kind === "command" && transaction.state === "committed";
}

function useEditor(host: EditorHost) {
  const element = useRef<HTMLDivElement>(null);
  const editor = useRef<Editor>(null);
  const latest = useRef(host);
  latest.current = host;
  useLayoutEffect(() => {
    const created = new Editor(element.current!, {
      run: () => latest.current.run(),
      vocabulary: () => latest.current.vocabulary(),
      history: () => latest.current.history(),
    });
    editor.current = created;
    created.focus();
    return () => created.destroy();
  }, []);
  return { element, editor: () => editor.current! };
}

/** Shows the entity that the URL names, once. */
function useEntityLinks(browse: (statement: string) => void): void {
  const latest = useRef(browse);
  latest.current = browse;
  useEffect(() => {
    const follow = () => {
      const statement = statementOfHash(location.hash);
      if (statement === undefined) return;
      history.replaceState(null, "", "#query");
      latest.current(statement);
    };
    follow();
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
}

export type Workbench = ReturnType<typeof useWorkbench>;

/** The state and commands of the Query view. */
export function useWorkbench() {
  const { api, identity } = useSession();
  const schema = useResource("schema", () => loadSchema(api));
  const history = useHistory(identity.name);
  const saved = useSavedQueries(identity.name);
  const execution = useExecution(api);
  const parameters = useParameters();
  const { element, editor } = useEditor({
    run: () => void run(),
    vocabulary: () => ({ ...schema.data, parameters: parameters.names }),
    history: () => history.statements,
  });
  useDraft(identity.name, editor);

  async function runScript(text: string, mode: "write" | "explain", given: JsonMap) {
    const onParameters = (values: JsonMap) => parameters.setText(formatParameters(values));
    const inputs = inputsOf(text);
    const readProcedures = schema.data?.readProcedures;
    const script = { inputs, parameters: given, mode, readProcedures, onParameters };
    const done = await execution.execute(script);
    if (done?.steps.some(mayHaveWritten) || schema.problem) schema.reload();
    return done?.steps.at(-1);
  }

  async function run(mode: "write" | "explain" = "write"): Promise<void> {
    if (execution.isBusy()) return;
    const { text } = editor();
    if (inputsOf(text).length === 0) return editor().focus();
    if (parameters.values === undefined) return parameters.show();
    history.add(text);
    const last = await runScript(text, mode, parameters.values);
    const offset =
      last?.input.kind === "statement" ? last.result.problem?.position?.offset : undefined;
    if (offset !== undefined && editor().text === text) editor().markError(offset);
  }

  const recall = (statement: string) => {
    editor().text = statement;
    editor().focus();
  };
  /** Runs a statement that the console composed. It may contain names from the data, so it cannot write. */
  const browse = (statement: string) => {
    if (execution.isBusy()) return;
    recall(statement);
    void execution.execute({ inputs: inputsOf(statement), parameters: {}, mode: "read" });
  };
  useEntityLinks(browse);
  const loadSample = async () => {
    if ((await runScript(SAMPLE_GRAPH, "write", {}))?.result.summary) browse(OVERVIEW);
  };
  return {
    schema,
    history,
    saved,
    execution,
    element,
    editor,
    run,
    endTransaction: (command: ":commit" | ":rollback") => runScript(command, "write", {}),
    recall,
    browse,
    loadSample,
    parameters,
  };
}
