import { isReady, type NodeStatus, stateOf, tableOf } from "./node-status.ts";

/**
 * The launcher's output. A terminal keeps a table of the nodes below the scrolling lines. A pipe or
 * file gets a line whenever the role, term or state of a node changes.
 */
export class Display {
  readonly #shown = new Map<string, string>();
  #table: readonly string[] = [];

  print(line: string): void {
    this.#draw([line], this.#table);
  }

  /** @param isStarting - omits the lines of running nodes that are not ready yet */
  update(nodes: readonly NodeStatus[], isStarting: boolean): void {
    if (process.stdout.isTTY) {
      this.#draw([], ["", ...tableOf(nodes)]);
      return;
    }
    for (const node of nodes) {
      const { id, health, exit } = node;
      if (isStarting && exit === undefined && !isReady(node)) continue;
      const role = health?.role === undefined ? "" : ` ${health.role} term ${health.term}`;
      const line = `${id}${role} ${stateOf(node)}`;
      if (line !== this.#shown.get(id)) this.print(line);
      this.#shown.set(id, line);
    }
  }

  removeTable(): void {
    this.#draw([], []);
  }

  #draw(lines: readonly string[], table: readonly string[]): void {
    const width = process.stdout.columns || Infinity;
    const rows = this.#table.reduce((sum, { length }) => sum + (Math.ceil(length / width) || 1), 0);
    const erase = rows === 0 ? "" : `\x1b[${rows}F\x1b[J`;
    process.stdout.write(erase + [...lines, ...table].map((line) => `${line}\n`).join(""));
    this.#table = table;
  }
}
