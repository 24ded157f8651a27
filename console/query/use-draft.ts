import { useLayoutEffect } from "preact/hooks";
import { readStored, writeStored } from "../app/web-storage.ts";
import { mayContainPassword } from "../script/passwords.ts";
import type { Editor } from "./editor.ts";

/** Keeps the editor's text across a reload of this tab, and asks first if it cannot be kept. */
export function useDraft(user: string, editor: () => Editor): void {
  useLayoutEffect(() => {
    const key = `draft.${user}`;
    editor().text = readStored("sessionStorage", key) ?? "";
    const keep = (): boolean => {
      const { text } = editor();
      writeStored("sessionStorage", key, undefined);
      return text === "" || (!mayContainPassword(text) && writeStored("sessionStorage", key, text));
    };
    const ask = (event: Event) => {
      if (!keep()) event.preventDefault();
    };
    addEventListener("beforeunload", ask);
    addEventListener("pagehide", keep);
    return () => {
      removeEventListener("beforeunload", ask);
      removeEventListener("pagehide", keep);
      keep();
    };
  }, []);
}
