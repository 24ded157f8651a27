import type { Cell } from "../types/arrays.ts";
import type { Sql } from "./tree.ts";
import { quoteText } from "./typed.ts";

/** Prints a finished statement for SQLite. */
export function printSql(node: Sql): string {
  switch (node.kind) {
    case "literal":
      return printLiteral(node.value);
    case "column":
    case "verbatim":
      return node.value;
    case "call":
      return `${node.value}(${printAll(node.children, ", ")})`;
    case "operator":
      return `(${printAll(node.children, ` ${node.value} `)})`;
    case "list":
      return printAll(node.children, node.value);
    case "syntax":
      return node.children.reduce(
        (text, child, at) => text + printSql(child) + node.value[at + 1],
        node.value[0] as string,
      );
    default:
      return printAll(node.children, "");
  }
}

const printAll = (nodes: readonly Sql[], separator: string): string =>
  nodes.map(printSql).join(separator);

function printLiteral(cell: Cell): string {
  if (cell === null) return "NULL";
  if (typeof cell === "string") return quoteText(cell);
  if (typeof cell === "bigint") return String(cell);
  if (typeof cell !== "number") return `x'${Buffer.from(cell).toString("hex")}'`;
  if (!Number.isFinite(cell)) return cell > 0 ? "9e999" : "-9e999";
  if (Object.is(cell, -0)) return "-0.0";
  return Number.isInteger(cell) && !String(cell).includes("e") ? `${cell}.0` : String(cell);
}
