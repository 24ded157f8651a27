import { formatList } from "../../../../pkg/base/index.ts";
import {
  copiesOf,
  type Inventory,
  unreadableBeyond,
} from "../../../../pkg/wiring/copies/inventory.ts";
import {
  type Chain,
  endOf,
  type Loss,
  type Selection,
} from "../../../../pkg/wiring/copies/select-chain.ts";
import { rangeText, timeText } from "../../output.ts";

/** The operands of `nornicctl rebuild`. */
export const operandsOf = (chain: Chain): string[] =>
  chain.map(({ name, history }) => `${name}:${history.last}`);

export function lossText({ holder, first, last }: Loss): string {
  const count = last - first + 1;
  return `the writes in ${count} ${count === 1 ? "entry" : "entries"} of ${holder} (${rangeText(first, last)})`;
}

/** What a recovery loses: the counted entries, and whatever the unknown copies have beyond them. */
export function lossesText(inventory: Inventory, selection: Selection): string {
  const { node, peers } = inventory;
  const holders = [
    ...(node.isEmpty ? ["a lost disk"] : []),
    ...node.unknown.filter(({ remedy }) => remedy === undefined).map(({ name }) => `the ${name}`),
    ...unreadableBeyond(inventory, selection).map(({ name }) => `the ${name}`),
    ...peers.filter(({ copies }) => copies.length === 0).map(({ id }) => id),
  ];
  const end = endOf(selection.chain).last;
  // The backup is asynchronous, so a disk that was rolled back may have had more than it.
  const isRolledBack = selection.copies.every(
    ({ place, history }) => place === "backup" || history.last < selection.target.last,
  );
  if (holders.length === 0 && isRolledBack) holders.push("a newer disk");
  const parts = selection.losses.map(lossText);
  if (holders.length > 0)
    parts.push(
      `the writes that only ${formatList(holders)} had, if any; the data then ends at entry ${end}`,
    );
  return parts.join("; ") || "nothing";
}

/** The range of each copy, or why it is unknown, by name. */
export function copiesText(inventory: Inventory): Record<string, string> {
  const { copies, unknown } = copiesOf(inventory);
  const { backup } = inventory;
  const texts: Record<string, string> = {};
  const add = (name: string, text: string): void => {
    texts[name] = Object.hasOwn(texts, name) ? `${texts[name]}; ${text}` : text;
  };
  for (const { name, place, kind, after, history } of copies) {
    const term = history.timelines.at(-1)?.term ?? 0;
    if (kind === "state") texts[name] = `the state at entry ${history.last}`;
    else if (kind === "entries")
      add(name, `entries ${rangeText(after + 1, history.last)}, last term ${term}`);
    else if (place === "backup" && "endTimeMs" in backup)
      add(name, `ends at entry ${history.last}, ${timeText(backup.endTimeMs ?? 0)}`);
  }
  for (const { id, state } of inventory.peers) if (state === "empty") add(id, "empty");
  for (const { name, reason } of unknown) add(name, `unknown: ${reason}`);
  return texts;
}
