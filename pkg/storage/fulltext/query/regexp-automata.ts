/**
 * Regular languages, matched with Brzozowski derivatives. Each derivative is a state of a
 * deterministic automaton that is built on demand, so matching never backtracks, and complement and
 * intersection need no special treatment.
 */

import { FULLTEXT_LIMITS } from "../limits.ts";
import { SearchSyntaxError } from "./query.ts";

export interface Language {
  readonly id: number;
  readonly acceptsEmpty: boolean;
  /** The operands of a union or an intersection, so that nested ones can be flattened. */
  readonly operands?: { readonly operator: "|" | "&"; readonly items: readonly Language[] };
  readonly derive: (codePoint: number) => Language;
  readonly derivatives: Map<number, Language>;
}

/** Creates languages, and returns the same object for the same expression. */
export class Automata {
  readonly #known = new Map<string, Language>();
  #size = 0;
  readonly nothing: Language = this.#intern("#", false, () => this.nothing);
  readonly empty: Language = this.#intern("()", true, () => this.nothing);

  accepts(language: Language, term: string): boolean {
    let state = language;
    for (const character of term) {
      state = this.#after(state, character.codePointAt(0) as number);
      if (state === this.nothing) return false;
    }
    return state.acceptsEmpty;
  }

  /** One character in the inclusive range. */
  range(from: number, to: number): Language {
    return this.#intern(`${from}-${to}`, false, (c) =>
      c >= from && c <= to ? this.empty : this.nothing,
    );
  }

  concat(first: Language, rest: Language): Language {
    if (first === this.nothing || rest === this.nothing) return this.nothing;
    if (first === this.empty) return rest;
    if (rest === this.empty) return first;
    return this.#intern(`${first.id}.${rest.id}`, first.acceptsEmpty && rest.acceptsEmpty, (c) => {
      const inFirst = this.concat(this.#after(first, c), rest);
      return first.acceptsEmpty ? this.combine("|", [inFirst, this.#after(rest, c)]) : inFirst;
    });
  }

  /** @param max - may be infinite */
  repeat(body: Language, min: number, max: number): Language {
    if (min > max) return this.nothing;
    if (max === 0) return this.empty;
    return this.#intern(`${body.id}{${min},${max}}`, min === 0 || body.acceptsEmpty, (c) =>
      this.concat(this.#after(body, c), this.repeat(body, Math.max(0, min - 1), max - 1)),
    );
  }

  complement(body: Language): Language {
    return this.#intern(`~${body.id}`, !body.acceptsEmpty, (c) =>
      this.complement(this.#after(body, c)),
    );
  }

  /** The union or the intersection. */
  combine(operator: "|" | "&", languages: readonly Language[]): Language {
    const distinct = new Set(
      languages.flatMap((one) => (one.operands?.operator === operator ? one.operands.items : one)),
    );
    if (distinct.delete(this.nothing) && operator === "&") return this.nothing;
    const items = [...distinct].sort((one, other) => one.id - other.id);
    if (items.length <= 1) return items[0] ?? this.nothing;
    this.#grow(items.length);
    const acceptsEmpty = items[operator === "|" ? "some" : "every"]((one) => one.acceptsEmpty);
    const derive = (c: number): Language =>
      this.combine(
        operator,
        items.map((one) => this.#after(one, c)),
      );
    const key = items.map(({ id }) => id).join(operator);
    return this.#intern(key, acceptsEmpty, derive, { operator, items });
  }

  #after(language: Language, codePoint: number): Language {
    let next = language.derivatives.get(codePoint);
    if (next === undefined) {
      next = language.derive(codePoint);
      language.derivatives.set(codePoint, next);
      this.#grow(1);
    }
    return next;
  }

  #intern(
    key: string,
    acceptsEmpty: boolean,
    derive: Language["derive"],
    operands?: Language["operands"],
  ): Language {
    let language = this.#known.get(key);
    if (language === undefined) {
      this.#grow(10);
      const id = this.#known.size;
      language = {
        id,
        acceptsEmpty,
        derive,
        derivatives: new Map(),
        ...(operands && { operands }),
      };
      this.#known.set(key, language);
    }
    return language;
  }

  #grow(size: number): void {
    this.#size += size;
    if (this.#size > FULLTEXT_LIMITS.regexpSizeMax)
      throw new SearchSyntaxError("its regular expressions are too complex");
  }
}
