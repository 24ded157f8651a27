/**
 * Drops the second click of a double click, and the repeats of a held Enter key. They would repeat an
 * action, or hit the button that has appeared in its place. Paging and zooming may repeat.
 */
export function ignoreRepeatedActivation(): void {
  const guard = (event: MouseEvent | KeyboardEvent) => {
    const target = event.target as Element;
    const isAction = target.closest("button:not(.square)") !== null;
    const submits = isAction || target.matches("input");
    const isRepeated =
      "key" in event
        ? event.repeat && event.key === "Enter" && (submits || event.ctrlKey || event.metaKey)
        : isAction && event.detail > 1;
    if (!isRepeated) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener("click", guard, true);
  addEventListener("keydown", guard, true);
}
