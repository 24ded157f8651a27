import { useState } from "preact/hooks";
import { readStoredList, writeStored } from "../app/web-storage.ts";
import { historyAfter, mayContainPassword } from "../script/passwords.ts";

const ENTRIES_MAX = 50;
const CHARS_MAX = 20_000;

/** A user's recent statements in this browser, newest first, without passwords. */
export function useHistory(user: string) {
  const key = `history.${user}`;
  const read = () => readStoredList(key).filter((one) => typeof one === "string");
  const store = (next: readonly string[]) => {
    writeStored("localStorage", key, JSON.stringify(next));
    return next;
  };
  // Earlier versions recognized fewer passwords, so their entries are checked again.
  const [statements, setStatements] = useState(() =>
    store(read().filter((old) => !mayContainPassword(old))),
  );
  return {
    statements,
    clear: () => setStatements(store([])),
    add(script: string): void {
      const entries = historyAfter(script, read()).filter(({ length }) => length <= CHARS_MAX);
      setStatements(store(entries.slice(0, ENTRIES_MAX)));
    },
  };
}
