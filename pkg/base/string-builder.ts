const PARTS_MAX = 1_024;

/** Builds a string from many short parts. `+=` would keep a node of 32 bytes for each of them. */
export class StringBuilder {
  length = 0;
  #text = "";
  #parts: string[] = [];

  add(part: string): void {
    this.length += part.length;
    if (this.#parts.push(part) < PARTS_MAX) return;
    this.#text += this.#parts.join("");
    this.#parts = [];
  }

  build(): string {
    return this.#text + this.#parts.join("");
  }
}
