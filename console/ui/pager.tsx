import { useState } from "preact/hooks";
import { IconButton } from "./icon.tsx";

interface PagerProps {
  readonly label: string;
  readonly onPrevious: (() => void) | undefined;
  readonly onNext: (() => void) | undefined;
}

export function Pager({ label, onPrevious, onNext }: PagerProps) {
  if (onPrevious === undefined && onNext === undefined) return null;
  return (
    <div class="pager">
      <span class="muted">{label}</span>
      <IconButton
        icon="left"
        label="Previous page"
        isDisabled={!onPrevious}
        onClick={() => onPrevious?.()}
      />
      <IconButton icon="right" label="Next page" isDisabled={!onNext} onClick={() => onNext?.()} />
    </div>
  );
}

/** Pages through a route whose response has the cursor `after`. */
export function useCursor() {
  const [cursors, setCursors] = useState<readonly (string | number)[]>([]);
  const current = cursors.at(-1);
  return {
    /** The query parameter to append; empty on the first page. */
    parameter: current === undefined ? "" : `&after=${encodeURIComponent(current)}`,
    pager: (next: string | number | null | undefined): PagerProps => ({
      label: `Page ${cursors.length + 1}`,
      onPrevious: current === undefined ? undefined : () => setCursors(cursors.slice(0, -1)),
      onNext:
        next === undefined || next === null ? undefined : () => setCursors([...cursors, next]),
    }),
  };
}
