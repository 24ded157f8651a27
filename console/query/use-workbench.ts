import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { JsonMap } from "../api/types.js";
import { useResource } from "../api/use-resource.js";
import { useSession } from "../app/session.js";
import { isMap, plainKey } from "../values/entities.js";
import { parseExactJson } from "../values/exact-json.js";
import { Editor, type EditorHost } from "./editor.js";
import { useHistory } from "./history.js";
import { OVERVIEW, SAMPLE_GRAPH } from "./sample-graph.js";
import { loadSchema } from "./schema.js";
import { useExecution } from "./use-execution.js";

/** @returns the parameters, or the reason why the text is not valid */
function parseParameters(text: string): JsonMap | string {
  try {
    const value = text.trim() === "" ? {} : parseExactJson(text);
    return isMap(value) ? value : 'Parameters must be a JSON object, such as {"name": "Ada"}';
  } catch (error) {
    return (error as Error).message;
  }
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
    });
    editor.current = created;
    created.focus();
    return () => created.destroy();
  }, []);
  return { element, editor: () => editor.current! };
}

export type Workbench = ReturnType<typeof useWorkbench>;

/** The state and commands of the Query view. */
export function useWorkbench() {
  const { api, identity } = useSession();
  const schema = useResource("schema", () => loadSchema(api));
  const history = useHistory(identity.name);
  const execution = useExecution(api);
  const [parameterText, setParameterText] = useState("");
  const [showsParameters, setShowsParameters] = useState(false);
  const parameters = parseParameters(parameterText);
  const names = typeof parameters === "string" ? [] : Object.keys(parameters).map(plainKey);
  const { element, editor } = useEditor({
    run: () => void run(),
    vocabulary: () => ({ ...schema.data, parameters: names }),
  });

  async function run(prefix = ""): Promise<void> {
    const { text } = editor();
    if (text.trim() === "") return editor().focus();
    if (typeof parameters === "string") return setShowsParameters(true);
    const added = /^\s*(EXPLAIN|PROFILE)\b/i.test(text) ? "" : prefix;
    history.add(text);
    const result = await execution.execute({ statement: added + text, parameters, mode: "write" });
    const offset = result?.problem?.position?.offset;
    if (offset !== undefined && editor().text === text) editor().markError(offset - added.length);
    const mayHaveWritten = result?.problem
      ? result.problem.outcome !== "not_applied"
      : Object.values(result?.summary?.counters ?? {}).some(Boolean);
    if (mayHaveWritten || schema.problem) schema.reload();
  }

  const recall = (statement: string) => {
    editor().text = statement;
    editor().focus();
  };
  /** Runs a statement that the console composed. It may contain names from the data, so it cannot write. */
  const browse = (statement: string) => {
    recall(statement);
    void execution.execute({ statement, parameters: {}, mode: "read" });
  };
  const loadSample = async () => {
    const result = await execution.execute({
      statement: SAMPLE_GRAPH,
      parameters: {},
      mode: "write",
    });
    schema.reload();
    if (result?.summary !== undefined) browse(OVERVIEW);
  };
  return {
    schema,
    history,
    execution,
    element,
    run,
    recall,
    browse,
    loadSample,
    parameters: {
      text: parameterText,
      setText: setParameterText,
      isShown: showsParameters,
      toggle: () => setShowsParameters(!showsParameters),
      count: names.length,
      error: typeof parameters === "string" ? parameters : undefined,
    },
  };
}
