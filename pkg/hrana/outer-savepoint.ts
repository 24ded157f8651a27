import type { Control } from "../sqlite/session/control.ts";
import type { SavedTransaction } from "./baton-format.ts";

/** Maximum number of inner savepoints in a baton, which may be part of a URL. */
const SAVED_NAMES_MAX = 100;

/** Finds the RELEASE that commits a transaction which a SAVEPOINT began. */
export class OuterSavepoint {
  readonly #name: string | undefined;
  readonly #shadowing: string[];

  constructor(saved?: SavedTransaction) {
    this.#name = saved?.savepoint;
    this.#shadowing = [...(saved?.shadowing ?? [])];
  }

  save(): SavedTransaction {
    return { savepoint: this.#name, shadowing: this.#shadowing.slice(-SAVED_NAMES_MAX) };
  }

  /** Call for each statement after the first. @returns true if it releases the outer savepoint */
  track(control: Control | undefined): boolean {
    if (control === undefined || !("name" in control)) return false;
    const { kind, name } = control;
    const shadowing = this.#shadowing;
    if (kind === "savepoint") {
      if (name === this.#name || shadowing.length > 0) shadowing.push(name);
      return false;
    }
    const at = shadowing.lastIndexOf(name);
    shadowing.length = kind === "release" ? Math.max(at, 0) : at + 1;
    return kind === "release" && name === this.#name && at < 0;
  }
}
