import { useState } from "preact/hooks";
import { readStored, writeStored } from "../app/web-storage.js";

const ENTRIES_MAX = 50;
const CHARS_MAX = 20_000;

/** A user's recent statements in this browser, newest first. Parameters are not kept. */
export function useHistory(user: string) {
  const key = `history.${user}`;
  const read = (): readonly string[] => JSON.parse(readStored("localStorage", key) ?? "[]");
  const [statements, setStatements] = useState(read);
  const write = (next: readonly string[]) => {
    writeStored("localStorage", key, JSON.stringify(next));
    setStatements(next);
  };
  return {
    statements,
    clear: () => write([]),
    add(statement: string): void {
      if (statement.length > CHARS_MAX || /password/i.test(statement)) return;
      write([statement, ...read().filter((old) => old !== statement)].slice(0, ENTRIES_MAX));
    },
  };
}
