import { options } from "preact";
import { printableText } from "../../pkg/base/printable.ts";

/**
 * Escapes control characters in every text node and tooltip, so that a stored value cannot reorder
 * the text around it. Form fields keep their values, because those are sent back.
 */
export function escapeRenderedText(): void {
  const previous = options.vnode;
  options.vnode = (vnode) => {
    const node: { props: unknown } = vnode;
    const { title } = Object(node.props);
    if (typeof node.props === "string") node.props = printableText(node.props);
    else if (typeof title === "string") Object(node.props).title = printableText(title);
    previous?.(vnode);
  };
}
