import { useEffect } from "preact/hooks";

/** Calls back when this tab follows a link to another origin. */
export function useLeavingOrigin(onLeave: () => void): void {
  useEffect(() => {
    /** The user may decline to leave, so a click accounts for only one attempt. */
    let state: "staying" | "clicked" | "leaving" = "staying";
    const listeners = new AbortController();
    const { signal } = listeners;
    const onClick = ({ target, ctrlKey, metaKey, shiftKey, altKey }: MouseEvent) => {
      const opensElsewhere = ctrlKey || metaKey || shiftKey || altKey;
      if (!opensElsewhere && ((target as Element).closest("a")?.origin ?? origin) !== origin)
        state = "clicked";
    };
    const onAttempt = () => {
      state = state === "clicked" ? "leaving" : "staying";
    };
    addEventListener("click", onClick, { signal });
    addEventListener("beforeunload", onAttempt, { signal });
    addEventListener("pagehide", () => state !== "staying" && onLeave(), { signal });
    return () => listeners.abort();
  }, []);
}
