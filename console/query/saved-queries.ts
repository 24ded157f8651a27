import { useEffect, useState } from "preact/hooks";
import { quotesPassword } from "../../pkg/base/redact-passwords.ts";
import { rejection } from "../api/client.ts";
import { readStoredList, writeStored } from "../app/web-storage.ts";
import { mayContainPassword } from "../script/passwords.ts";

export interface SavedQuery {
  readonly name: string;
  readonly text: string;
}

const isSavedQuery = (value: unknown): value is SavedQuery =>
  typeof Object(value).name === "string" && typeof Object(value).text === "string";

const notSaved = (detail: string, hint: string) =>
  rejection("The query was not saved", detail, hint);

/** A user's named queries in this browser, sorted by name. */
export function useSavedQueries(user: string) {
  const key = `saved.${user}`;
  const read = () => readStoredList(key).filter(isSavedQuery);
  const [queries, setQueries] = useState<readonly SavedQuery[]>(read);
  useEffect(() => {
    const followOtherTabs = () => setQueries(read());
    addEventListener("storage", followOtherTabs);
    return () => removeEventListener("storage", followOtherTabs);
  }, [key]);
  /** Reads again, because another tab may have saved a query. */
  const others = (name: string) => read().filter((one) => one.name !== name);
  const write = (next: readonly SavedQuery[]) => {
    const isWritten = writeStored("localStorage", key, JSON.stringify(next));
    setQueries(read());
    return isWritten;
  };
  return {
    queries,
    remove: (name: string): void => void write(others(name)),
    /**
     * Replaces a query of the same name.
     * @throws ApiError
     */
    save(query: SavedQuery): void {
      if (mayContainPassword(query.text) || quotesPassword(query.name)) {
        throw notSaved(
          "It may contain a password, and the browser's storage is not encrypted.",
          "Write $password instead, and set it under Parameters.",
        );
      }
      if (write([...others(query.name), query].sort((a, b) => a.name.localeCompare(b.name))))
        return;
      throw notSaved(
        "The browser's local storage is full or blocked.",
        "Delete saved queries or clear the history, or allow this site to store data.",
      );
    },
  };
}
